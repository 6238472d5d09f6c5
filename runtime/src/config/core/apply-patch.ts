/**
 * Applies a patch to the cluster config. The config consists of named sections, which a patch sets or removes.
 *
 * A section is either plain text or a structured value. A structured section `X` is stored in the file `X.yml`, so a
 * patch may also call it `X.yml`. A string that is given under the name `X.yml` is parsed as YAML, and one under `X` is
 * plain text. A user who forgets the `.yml` could thus turn a structured section into text by accident. Such a patch is
 * therefore rejected, unless it also removes `X.yml`.
 *
 * A patch names the config version on which it is based, and is rejected if that version is no longer current, so that
 * no concurrent update is lost.
 */
import type { ClusterConfig, ConfigVersion, Sections } from '../../contract/cluster-config.ts';
import { NO_CONFIG, SYSTEM_SECTIONS, sectionNameSchema } from '../../contract/cluster-config.ts';
import type { Json } from '../../contract/json.ts';
import {
  hasMoreLevels,
  SECTION_LEVELS_MAX,
  tooManyLevels,
} from '../../contract/parsing/section-levels.ts';
import { loadYaml, YamlError } from '../../contract/parsing/yaml.ts';
import type { Change, ConfigPatch, Refusal } from '../../contract/two-phase.ts';
import { hashJson, sameJson } from './canonical-json.ts';

export type PatchedSections =
  | { readonly kind: 'patched'; readonly sections: Sections }
  | { readonly kind: 'refused'; readonly refusal: Refusal };

export type AppliedPatch =
  | { readonly kind: 'applied'; readonly config: ClusterConfig }
  | { readonly kind: 'refused'; readonly refusal: Refusal };

/** The fields of a `Change` that identify the change, the config on which it is based, and its author. */
export type PatchMeta = Pick<
  Change,
  'base' | 'changeId' | 'clusterUuid' | 'author' | 'message' | 'time'
>;

const RESERVED = 'meta';
const YAML_SUFFIX = '.yml';

export function checksumSections(sections: Sections): string {
  return hashJson(sections);
}

export function versionOf(config: ClusterConfig | undefined): ConfigVersion {
  if (config === undefined) return NO_CONFIG;
  return { version: config.meta.version, checksum: config.meta.checksum };
}

export function sameVersion(a: ConfigVersion, b: ConfigVersion): boolean {
  return a.version === b.version && a.checksum === b.checksum;
}

/** Applies a patch and returns the new config, or a refusal. An undefined `config` counts as version 0. */
export function applyPatch(
  config: ClusterConfig | undefined,
  patch: ConfigPatch,
  meta: PatchMeta,
): AppliedPatch {
  const has = versionOf(config);
  if (!sameVersion(has, meta.base)) return { kind: 'refused', refusal: staleBase(has, meta.base) };
  const patched = patchSections(config?.sections ?? {}, patch);
  if (patched.kind === 'refused') return patched;
  return { kind: 'applied', config: buildConfig(patched.sections, meta) };
}

/** Builds the config that results from a change. Every instance builds an identical one. */
export function buildConfig(sections: Sections, meta: PatchMeta): ClusterConfig {
  return {
    meta: {
      version: meta.base.version + 1,
      checksum: checksumSections(sections),
      changeId: meta.changeId,
      clusterUuid: meta.clusterUuid,
      author: meta.author,
      message: meta.message,
      time: meta.time,
    },
    sections,
  };
}

export function staleBase(has: ConfigVersion, base: ConfigVersion): Refusal {
  return {
    code: 'CONFIG_STALE_BASE',
    message:
      `The change is based on config version ${base.version} (${shortChecksum(base)}), but the current one is ` +
      `version ${has.version} (${shortChecksum(has)}). Read the current config and make the change again.`,
    field: 'base',
  };
}

export function patchSections(sections: Sections, patch: ConfigPatch): PatchedSections {
  const next = new Map(Object.entries(sections));
  const names = Object.keys(patch).toSorted();
  for (const name of names) {
    const refusal = refuseName(name) ?? refuseTwin(name, patch, sections);
    if (refusal !== undefined) return { kind: 'refused', refusal };
  }
  // Removals are applied first, because one patch may remove the YAML section `X.yml` and add a text section `X` in its
  // place.
  for (const name of names) if (patch[name] === null) next.delete(plainName(name));
  for (const name of names) {
    const value = patch[name];
    if (value === null || value === undefined) continue;
    const read = readSection(name, value);
    if (read.kind === 'refused') return read;
    next.set(plainName(name), read.value);
  }
  const sorted = [...next].toSorted(([a], [b]) => (a < b ? -1 : 1));
  return { kind: 'patched', sections: Object.fromEntries(sorted) };
}

/** Returns the patch that turns `before` into `after`. */
export function patchTo(before: Sections, after: Sections): ConfigPatch {
  const held = new Map(Object.entries(before));
  const patch = new Map<string, ConfigPatch[string]>();
  for (const name of held.keys()) if (!Object.hasOwn(after, name)) patch.set(name, null);
  for (const [name, value] of Object.entries(after)) {
    if (sameJson(held.get(name), value)) continue;
    patch.set(name, value);
    const replacesValue = held.has(name) && typeof held.get(name) !== 'string';
    if (typeof value === 'string' && replacesValue) patch.set(`${name}${YAML_SUFFIX}`, null);
  }
  return Object.fromEntries(patch);
}

function readSection(
  name: string,
  value: Json,
): { kind: 'read'; value: Json } | { kind: 'refused'; refusal: Refusal } {
  if (typeof value !== 'string') return { kind: 'read', value };
  if (name.endsWith(YAML_SUFFIX)) return readYamlSection(name, value);
  if (!SYSTEM_SECTIONS.includes(name)) return { kind: 'read', value };
  return { kind: 'refused', refusal: invalid(name, 'is a system section and cannot be a string') };
}

function readYamlSection(name: string, text: string): ReturnType<typeof readSection> {
  const parsed = parseYamlSection(text);
  if (parsed.kind === 'invalid') return { kind: 'refused', refusal: invalid(name, parsed.reason) };
  // The YAML must not be null or a plain string. A string would be stored as a text section, and a text section must be
  // given under its name without `.yml`.
  if (parsed.value === null || typeof parsed.value === 'string') {
    return {
      kind: 'refused',
      refusal: invalid(name, 'must hold a map, a list, a number or a boolean'),
    };
  }
  return { kind: 'read', value: parsed.value };
}

/**
 * Parses a YAML section that a user wrote. On failure, `reason` is a phrase to follow the section's name in an error
 * message. It never quotes the section's content, which may be secret.
 */
export function parseYamlSection(
  input: string | Uint8Array,
): { kind: 'parsed'; value: Json } | { kind: 'invalid'; reason: string } {
  try {
    const value = loadYaml(input) ?? null;
    if (hasMoreLevels(value, SECTION_LEVELS_MAX)) {
      return { kind: 'invalid', reason: `is not valid YAML: ${tooManyLevels('it')}` };
    }
    if (isJson(value)) return { kind: 'parsed', value };
    return { kind: 'invalid', reason: 'contains a value that JSON cannot represent' };
  } catch (error) {
    if (!(error instanceof YamlError)) throw error;
    return { kind: 'invalid', reason: error.message };
  }
}

function refuseName(name: string): Refusal | undefined {
  if (plainName(name) === RESERVED) {
    return invalid(name, 'is reserved for the config version and checksum');
  }
  const checked = sectionNameSchema.safeParse(plainName(name));
  if (checked.success) return undefined;
  return invalid(name, `is not a section name: ${checked.error.issues[0]?.message ?? ''}`);
}

/**
 * Rejects a patch that sets both `X` and `X.yml`, which are the same section, or that would silently replace a
 * structured value with text.
 */
function refuseTwin(name: string, patch: ConfigPatch, sections: Sections): Refusal | undefined {
  const plain = plainName(name);
  const twin = `${plain}${YAML_SUFFIX}`;
  if (name !== plain) return undefined;
  const value = patch[name];
  const twinValue = patch[twin];
  if (value !== null && twinValue !== undefined && twinValue !== null) {
    return invalid(name, `is given twice, as "${plain}" and as "${twin}": leave one out`);
  }
  const held = Object.hasOwn(sections, plain) ? sections[plain] : undefined;
  const replacesValue =
    typeof value === 'string' &&
    held !== undefined &&
    typeof held !== 'string' &&
    twinValue !== null;
  if (!replacesValue) return undefined;
  return invalid(
    name,
    `exists as "${twin}": remove that in the same patch to store a string there`,
  );
}

export function plainName(name: string): string {
  return name.endsWith(YAML_SUFFIX) ? name.slice(0, -YAML_SUFFIX.length) : name;
}

function invalid(name: string, message: string): Refusal {
  return {
    code: 'CONFIG_INVALID',
    message: `Section "${name}" ${message}.`,
    field: `sections.${name}`,
  };
}

function shortChecksum(version: ConfigVersion): string {
  return version.version === 0 ? 'none' : version.checksum.slice(0, 8);
}

/** Returns whether parsed YAML is a valid JSON value. YAML also allows infinities and NaN, which JSON does not. */
export function isJson(value: unknown): value is Json {
  if (typeof value === 'number') return Number.isFinite(value);
  if (value === null || typeof value !== 'object') return value !== undefined;
  return Object.values(value).every(isJson);
}
