/** What `tonearm backup list` and the Web UI show: the backups of a destination, the restorable times and the gaps. */
import type { BackupOverview, ListedBackup } from '../contract/recovery/backup.ts';
import type { ClusterError } from '../foundation/errors.ts';
import type { Archive } from './archive.ts';
import { type BackupName, Catalog, type FoundBackup, isFinished, timeOf } from './catalog.ts';
import { awaitsUpload } from './core/awaited-gaps.ts';
import { disputeWarning } from './core/disputed-rows.ts';
import { isKeyMissing } from './core/failure.ts';
import { describeGap, type Gap, joined, type Span } from './core/gap.ts';
import { isoTime, startOfBackup, totalOf } from './core/layout.ts';
import type { Members } from './core/members.ts';
import type { Timeline } from './core/timeline.ts';
import { inParallel } from './in-parallel.ts';
import { readTimeline } from './read-evidence.ts';

/** One backup, with the times that can and cannot be restored from it. The period lasts until the next backup. */
export interface Period {
  readonly found: FoundBackup;
  readonly ranges: readonly Span[];
  readonly gaps: readonly Gap[];
  /** Set if some times are in neither list, because they only wait for the next upload. */
  readonly isPending?: boolean;
  /** Why the backup itself cannot be restored, such as the name of a missing or corrupt object. */
  readonly damage: string | undefined;
  /** Warnings that do not prevent a restore, such as a config version that may be missing. */
  readonly doubts: readonly string[];
  /** Set if nothing more is known about the period, because it needs a key that the reader lacks. */
  readonly locked?: ClusterError | undefined;
  /** Set if the backup can be read, but the WAL after it cannot. `ranges` then has only the time of the backup. */
  readonly lockedWal?: ClusterError | undefined;
}

/**
 * A cache of the periods that are no longer current, because a later backup exists. Each is keyed by the IDs of its own
 * backup and the next one. The caller is responsible for clearing the cache.
 */
export type ClosedPeriods = Map<string, Period>;

/**
 * The number of a cluster's newest backups whose periods are always read from the destination, and never from the
 * `ClosedPeriods` cache.
 */
const FRESH_BACKUPS = 2;

export interface Listing {
  /** The present time. Without it, the times that only wait for the next upload count as gaps too. */
  readonly nowMs?: number | undefined;
  readonly closed?: ClosedPeriods;
  /** Limits the backups to those of one cluster, among several with the same UUID. */
  readonly members?: Members;
}

export async function overviewOf(
  archive: Archive,
  { clusterUuid, ...listing }: Listing & { readonly clusterUuid?: string } = {},
): Promise<BackupOverview> {
  const catalog = await Catalog.open(archive, clusterUuid);
  const periods = await readPeriods(catalog, listing);
  const oldestFirst = periods.toReversed();
  const rangesOf = new Map(periods.map(({ found, ranges }) => [found, ranges]));
  const clusters = await catalog.byCluster(oldestFirst.map(({ found }) => found));
  const recoverable = clusters.flatMap((own) =>
    joined(own.flatMap((found) => rangesOf.get(found) ?? [])).map(({ fromMs, toMs }) => ({
      clusterUuid: own[0]?.clusterUuid ?? '',
      from: isoTime(fromMs),
      to: isoTime(toMs),
    })),
  );
  const gaps = oldestFirst.flatMap((period) => (period.damage === undefined ? period.gaps : []));
  const locked = periods.flatMap(describeLocked);
  const unread = oldestFirst.flatMap(describeLockedWal);
  return {
    destination: archive.name,
    backups: periods.filter((period) => period.locked === undefined).map(describeBackup),
    ...(locked.length > 0 && { locked }),
    recoverable,
    gaps: [...new Set([...gaps.map(describeGap), ...unread])],
  };
}

/** Returns each backup with the times that can be restored from it, newest first. */
export async function readPeriods(
  catalog: Catalog,
  { nowMs, closed, members }: Listing,
): Promise<readonly Period[]> {
  const { names } = catalog;
  const keyOf = ({ clusterUuid, id }: (typeof names)[number]): string | undefined => {
    const later = names.filter((name) => name.clusterUuid === clusterUuid && name.id > id);
    return later.length < FRESH_BACKUPS ? undefined : `${id} ${later.at(-1)?.id ?? ''}`;
  };
  const known = names.map((name) => {
    const key = closed && keyOf(name);
    return { name, key, period: key === undefined ? undefined : closed?.get(key) };
  });
  const listed = await inParallel(known, async ({ name, key, period }) => {
    if (period !== undefined) return { key, period, found: period.found };
    try {
      return { key, period, found: await catalog.read(name) };
    } catch (error) {
      const locked = lockedPeriod(name, error);
      return { key, period: locked, found: locked.found };
    }
  });
  const isOwn = await inParallel(
    listed,
    async ({ found }) => members === undefined || catalog.mayBelongTo(found, members),
  );
  const all = listed
    .filter((_one, at) => isOwn[at])
    .sort((a, b) => timeOf(b.found) - timeOf(a.found));
  const clusters = await catalog.byCluster(all.map(({ found }) => found));
  const clusterOf = new Map(clusters.flatMap((own) => own.map((found) => [found, own] as const)));
  return inParallel([...all.entries()], async ([index, { key, found, period }]) => {
    if (period !== undefined) return period;
    const next = all
      .slice(0, index)
      .filter((one) => clusterOf.get(one.found) === clusterOf.get(found))
      .findLast((one) => isFinished(one.found) || one.period?.locked !== undefined);
    try {
      const read = await readPeriod(catalog.archive, found, nowMs, next && timeOf(next.found));
      const isClosed = next !== undefined && isFinished(next.found) && isFinished(found);
      const isFinal = isClosed && read.lockedWal === undefined && read.isPending !== true;
      if (key !== undefined && isFinal) closed?.set(key, read);
      return read;
    } catch (error) {
      return lockedPeriod(found, error);
    }
  });
}

/** Throws the error again unless it is about a missing key. */
function lockedPeriod(backup: BackupName | FoundBackup, error: unknown): Period {
  if (!isKeyMissing(error)) throw error;
  const found = { manifest: undefined, damage: undefined, ...backup };
  return { found, ranges: [], gaps: [], damage: undefined, doubts: [], locked: error };
}

async function readPeriod(
  archive: Archive,
  found: FoundBackup,
  nowMs: number | undefined,
  nextMs = Number.POSITIVE_INFINITY,
): Promise<Period> {
  const { manifest, damage } = found;
  if (manifest === undefined) return { found, ranges: [], gaps: [], damage, doubts: [] };
  let timeline: Timeline;
  try {
    timeline = await readTimeline(archive, manifest, { untilMs: nextMs - 1, isCondensed: true });
  } catch (error) {
    if (!isKeyMissing(error)) throw error;
    // The heads of the WAL have the newest key. A restore of the backup alone reads none of them.
    const { ranges, unusable } = await readTimeline(archive, manifest, { untilMs: 0 });
    return { found, ranges, gaps: [], damage: unusable?.message, doubts: [], lockedWal: error };
  }
  const { ranges, unusable, epochs, evidence } = timeline;
  // A gap of kind `behind` is the time after the archived WAL ends. That is normal after the newest backup, and between
  // backups without WAL archiving. It is therefore reported only if archiving was on and a later backup exists.
  const isClosed = Number.isFinite(nextMs) && manifest.archivesWal === true;
  const all = timeline.gaps
    .filter(({ kind }) => kind !== 'behind' || isClosed)
    .map((gap) => ({ ...gap, toMs: Math.min(gap.toMs, evidence.untilMs) }));
  const gaps = all.filter((gap) => nowMs === undefined || !awaitsUpload(evidence, gap, nowMs));
  const doubts = epochs.flatMap(({ doubt, fromMs, nextMs: end }) =>
    ranges.some((range) => range.toMs >= fromMs && range.fromMs < end) ? (doubt ?? []) : [],
  );
  const isPending = gaps.length < all.length;
  return { found, ranges, gaps, isPending, damage: unusable?.message, doubts };
}

function describeLocked(period: Period): NonNullable<BackupOverview['locked']> {
  const { found, locked } = period;
  if (locked === undefined) return [];
  const keyId = found.manifest === undefined ? locked.details?.['keyId'] : undefined;
  const key = typeof keyId === 'string' && { keyId };
  return [{ ...describeBackup(period), state: 'locked', error: locked.message, ...key }];
}

function describeLockedWal({ lockedWal }: Period): readonly string[] {
  if (lockedWal === undefined) return [];
  return [
    `The times after a backup are not listed if its WAL cannot be read. ${lockedWal.message}`,
  ];
}

function describeBackup({ found: { clusterUuid, id, manifest }, damage }: Period): ListedBackup {
  const error = damage ?? null;
  if (manifest === undefined) {
    const unknown = { cluster: '', finishedAt: null, bytes: 0, rows: 0, error };
    const state = damage === undefined ? 'incomplete' : 'damaged';
    return { id, clusterUuid, state, startedAt: isoTime(startOfBackup(id)), ...unknown };
  }
  const { cluster, startedMs, finishedMs, restoredFrom, keyId } = manifest;
  return {
    ...{ id, clusterUuid, cluster, error },
    state: damage === undefined ? 'complete' : 'damaged',
    startedAt: isoTime(startedMs),
    finishedAt: isoTime(finishedMs),
    bytes: totalOf(manifest, 'bytes'),
    rows: totalOf(manifest, 'rows'),
    ...(restoredFrom && { restoredFrom }),
    ...(keyId !== undefined && { keyId }),
    ...disputeWarning(manifest),
  };
}
