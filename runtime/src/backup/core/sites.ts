/**
 * The objects through which two sites learn about each other. They are all below `sites/` and the source's UUID.
 *
 * A *claim* decides between a takeover and the breaking of a seal, and between two takeovers, without a conditional
 * write, which not every S3 server has. Each side writes its claim and then lists the others. Of two rivals, at least the
 * later one sees the other, and it withdraws. Nobody removes the claim of another attempt, so the winner's claim stays.
 */

import { z } from 'zod';
import type { StandbySection, Takeover } from '../../contract/recovery/site.ts';
import type { BucketStatus } from '../../contract/sharding.ts';
import { isoTime, type Manifest } from './layout.ts';

export const siteKeys = {
  all: 'sites/',
  of: (source: string): string => `sites/${source}/`,
  standbys: (source: string): string => `sites/${source}/standbys/`,
  standby: (source: string, standby: string): string => `sites/${source}/standbys/${standby}`,
  /** Says that a replica set had no data when the source was sealed, and so has no WAL that could carry the seal. */
  empty: (source: string, set: string, seal: number): string =>
    `sites/${source}/empty/${set}.${seal}`,
  /** The folder for the takeover with this number, and for the claims that decide it. */
  contest: (source: string, number: number): string => `sites/${source}/${number}/`,
  takeover: (source: string, number: number): string => `sites/${source}/${number}/takeover`,
};

export function isTakeoverKey(key: string): boolean {
  return /^sites\/[0-9a-f-]{36}\/\d+\/takeover$/.test(key);
}

export interface Claim {
  readonly kind: 'take' | 'break';
  /** The cluster that makes the claim. */
  readonly cluster: string;
  /** The config version of the seal that the claim is about, or 0 for a takeover without a seal. */
  readonly seal: number;
}

export function claimKey(folder: string, { kind, cluster, seal }: Claim, attempt: string): string {
  return `${folder}${kind}.${cluster}.${seal}.${attempt}`;
}

/** Returns a listed claim that rules this one out, if there is one. */
export function findRival(own: Claim, listed: readonly string[]): Claim | undefined {
  const claims = listed.flatMap((key): Claim[] => {
    const [, kind, cluster = '', seal] = /\/(take|break)\.([^./]+)\.(\d+)\.[^./]+$/.exec(key) ?? [];
    return kind === 'take' || kind === 'break' ? [{ kind, cluster, seal: Number(seal) }] : [];
  });
  return claims.find(
    ({ kind, cluster, seal }) => cluster !== own.cluster && (kind === 'take' || seal === own.seal),
  );
}

/** A standby's note of how far it has come. The source's retention keeps what follows. */
export const standbyNoteSchema = z.object({
  cluster: z.string(),
  untilMs: z.int(),
  configVersion: z.int(),
});
export type StandbyNote = z.infer<typeof standbyNoteSchema>;

const HOUR_MS = 3_600_000;
const KEPT_DAYS = 7;

/** Whether retention has given the standby up, so that an abandoned one does not fill the destination. */
export function isAbandoned({ untilMs }: StandbyNote, nowMs: number): boolean {
  return nowMs - untilMs > KEPT_DAYS * 24 * HOUR_MS;
}

/** Returns a warning if the standby has not advanced for an hour. `object` is the note's path or URL. */
export function describeStale(
  note: StandbyNote,
  object: string,
  nowMs: number,
): string | undefined {
  if (nowMs - note.untilMs < HOUR_MS) return undefined;
  const retention = isAbandoned(note, nowMs)
    ? 'Retention no longer keeps the WAL for it.'
    : `Retention keeps the WAL for it, for at most ${KEPT_DAYS} days.`;
  return `The standby ${note.cluster} has not advanced since ${isoTime(note.untilMs)}. ${retention} If it no longer exists, delete ${object}.`;
}

/**
 * Returns a warning if the source did not know of any standby at `untilMs`, although it should have by `dueMs`. The
 * time that the standby has reached is used instead of the present, so that a lagging standby raises no false alarm.
 */
export function describeUnnoticed(
  source: Pick<StandbySection['source'], 'name' | 'has_standby'>,
  untilMs: number,
  dueMs: number,
): string | undefined {
  if (source.has_standby !== false || untilMs <= dueMs) return undefined;
  return `The source ${source.name} has not noticed this standby, so it may miss a takeover and go on accepting writes. Check that both sites use the same bucket, and not replicas of it, and that all instances of the source are up.`;
}

/** Returns the takeover that last concerned a cluster, whether it made the cluster writable or replaced it. */
export function lastTakeoverOf(takeovers: readonly Takeover[], uuid: string): Takeover | undefined {
  return takeovers
    .filter((one) => one.source_uuid === uuid || one.cluster_uuid === uuid)
    .toSorted((a, b) => a.number - b.number)
    .at(-1);
}

/** Returns how many takeovers had happened when the cluster of this backup last became writable. */
export function takeoversOf(manifest: Manifest | undefined): number {
  return manifest?.restoredFrom?.takeovers ?? 0;
}

const OPEN = ['sending', 'sent', 'receiving', 'received'] as const;

/** A sealed replica set may still end the bucket transfers and the locks that it has begun, and is sealed only after that. */
export function hasOpenWork(buckets: {
  readonly locks: { readonly count: number };
  countOf(status: BucketStatus): number;
}): boolean {
  return buckets.locks.count > 0 || OPEN.some((status) => buckets.countOf(status) > 0);
}
