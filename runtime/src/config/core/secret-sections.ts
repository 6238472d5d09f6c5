/**
 * Masks the cluster config's secret sections: those that the operator copies from Kubernetes Secrets, and the backup
 * credentials. The keys in such a section stay visible, but every value is replaced with `******`.
 */

import { PAUSED_SECTION } from '../../contract/admin/jobs.ts';
import { ORIGINS_SECTION, type Sections, SOURCES_SECTION } from '../../contract/cluster-config.ts';
import type { Json } from '../../contract/json.ts';
import { BACKUP_CREDENTIALS_SECTION, RESTORED_SECTION } from '../../contract/recovery/backup.ts';
import type { ConfigPatch } from '../../contract/two-phase.ts';

export const MASK = '******';

/** The shortest secret value that is masked in messages. Shorter ones, such as `1` or `on`, would match everywhere. */
const SCRUBBED_LENGTH_MIN = 4;

/** Returns the members of a map or a list, and an empty map for anything else. */
export function membersOf(value: Json | undefined): ReadonlyMap<string, Json> {
  return new Map(typeof value === 'object' && value !== null ? Object.entries(value) : []);
}

/** Applies `change` to each member of a map or a list. Returns `value` itself if no member changes. */
export function mapMembers(value: Json, change: (member: Json, key: string) => Json): Json {
  const members = membersOf(value);
  const changed = [...members].map(([key, member]) => [key, change(member, key)] as const);
  if (changed.every(([key, member]) => member === members.get(key))) return value;
  return Array.isArray(value) ? changed.map(([, member]) => member) : Object.fromEntries(changed);
}

/**
 * Maps the name of each section that the operator manages to the Kubernetes object that it comes from, such as a
 * Secret.
 */
export function originsOf(sections: Sections): ReadonlyMap<string, string> {
  const origins = [...membersOf(sections[ORIGINS_SECTION])];
  return new Map(
    origins.filter((entry): entry is [string, string] => typeof entry[1] === 'string'),
  );
}

/**
 * Returns the names of the sections that survive when a user uploads a whole config that lacks them. They are the
 * sections that the operator manages, the record of a restore from backup, and the record of paused jobs and streams.
 */
export function keptWhenOmitted(sections: Sections): ReadonlySet<string> {
  return new Set([...originsOf(sections).keys(), RESTORED_SECTION, PAUSED_SECTION]);
}

/** Returns the names of the sections that come from a Secret in any of the configs, or hold backup credentials. */
export function secretNames(...configs: readonly Sections[]): ReadonlySet<string> {
  const origins = configs.flatMap((sections) => [...originsOf(sections)]);
  const names = origins.filter(([, from]) => from.startsWith('Secret ')).map(([name]) => name);
  const hasCredentials = configs.some((sections) => BACKUP_CREDENTIALS_SECTION in sections);
  return new Set(hasCredentials ? [...names, BACKUP_CREDENTIALS_SECTION] : names);
}

export function maskSections(sections: Sections, names = secretNames(sections)): Sections {
  if (names.size === 0) return sections;
  const mask = (value: Json, name: string): Json => {
    if (name !== SOURCES_SECTION) return names.has(name) ? masked(value) : value;
    return Object.fromEntries([...membersOf(value)].filter(([of]) => !names.has(of)));
  };
  return Object.fromEntries(
    Object.entries(sections).map(([name, value]) => [name, mask(value, name)]),
  );
}

function masked(value: Json): Json {
  return typeof value === 'object' && value !== null ? mapMembers(value, masked) : MASK;
}

/**
 * Replaces each `******` in a patch with the stored value at the same path, so that a user can send back a config that
 * was shown with its secrets masked.
 */
export function unmaskSections(patch: ConfigPatch, sections: Sections): ConfigPatch {
  const names = secretNames(sections);
  const unmask = (value: Json, name: string): Json =>
    names.has(name) ? unmasked(value, sections[name]) : value;
  return mapMembers(patch, unmask) as ConfigPatch;
}

function unmasked(value: Json, stored: Json | undefined): Json {
  if (value === MASK && stored !== undefined) return stored;
  const members = membersOf(stored);
  return mapMembers(value, (member, key) => unmasked(member, members.get(key)));
}

/** Masks secret values in a message from application code, which may quote the config. */
export function scrubSecrets(text: string, ...configs: readonly Sections[]): string {
  const names = [...secretNames(...configs)];
  const values = configs
    .flatMap((sections) => names.flatMap((name) => scalarsOf(sections[name])))
    .flatMap((value) => [value, JSON.stringify(value).slice(1, -1)])
    .filter((value) => value.length >= SCRUBBED_LENGTH_MIN)
    .toSorted((a, b) => b.length - a.length);
  return values.reduce((scrubbed, value) => scrubbed.replaceAll(value, MASK), text);
}

/**
 * Masks secret values in an error. If the config has secrets, only the masked message and stack are kept, because the
 * error's other properties may hold secrets too.
 */
export function scrubError(error: unknown, sections: Sections): unknown {
  if (secretNames(sections).size === 0) return error;
  if (!(error instanceof Error)) return scrubSecrets(String(error), sections);
  const stack = scrubSecrets(error.stack ?? '', sections);
  return Object.assign(new Error(scrubSecrets(error.message, sections)), { stack });
}

function scalarsOf(value: Json | undefined): string[] {
  if (typeof value === 'string' || typeof value === 'number') return [String(value).trim()];
  return [...membersOf(value).values()].flatMap(scalarsOf);
}
