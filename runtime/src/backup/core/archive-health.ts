/**
 * Judges whether the backup archive could restore a running cluster to the present, and if not, whether a new backup
 * would fix that.
 */
import type { Evidence } from './evidence.ts';
import { describeGap, type Gap } from './gap.ts';
import { judge, type Timeline } from './timeline.ts';

export interface Health {
  readonly state: 'restorable' | 'checking' | 'no-backup' | 'gap' | 'behind';
  readonly message: string;
  readonly needsBackup: boolean;
  /**
   * The UUID of a replica set that stores no buckets, such as a router, and whose archived WAL is behind, if there is
   * one. Its pod may have been replaced and have started without data. Its archived WAL would then never catch up. So
   * the caller should ask whether that replica set is empty, and take a new backup if it is.
   */
  readonly mayBeEmpty?: string;
}

const MARGIN_MS = 15_000;

/** Returns by how much the archive may lag before it counts as behind. */
export function lateAfterMs(intervalMs: number): number {
  return 2 * intervalMs + MARGIN_MS;
}

export const NO_BACKUP: Health = {
  state: 'no-backup',
  message: 'The destination has no backup of this cluster, so its WAL cannot be restored.',
  needsBackup: true,
};

/** The archive may well be restorable meanwhile, so this is trouble only once the backup has failed. */
export function otherKey(keyId: string | undefined, hasFailed: boolean): Health {
  const message =
    keyId === undefined
      ? 'The newest backup is from before encryption was turned off.'
      : `No backup is encrypted with the key ${keyId} yet.`;
  return { state: hasFailed ? 'no-backup' : 'checking', message, needsBackup: true };
}

export function damagedBackup(damage: string): Health {
  return { state: 'gap', message: `The newest backup is damaged: ${damage}`, needsBackup: true };
}

/** For each replica set, until when its first upload may take, on the monotonic clock. */
export type FirstUploads = ReadonlyMap<string, number>;

/**
 * A backup, or another leader's upload of the config, can name a replica set before that has archived anything. Such a set
 * gets as long as any upload may take. A set that has had objects gets no time, because they have been deleted.
 */
export function awaitFirstUploads(
  known: FirstUploads,
  { sets }: Evidence,
  monotonicMs: number,
  intervalMs: number,
): FirstUploads {
  const dueMs = monotonicMs + lateAfterMs(intervalMs);
  return new Map(
    sets.map(({ set: { uuid }, hasObjects }) => [
      uuid,
      hasObjects ? Number.NEGATIVE_INFINITY : (known.get(uuid) ?? dueMs),
    ]),
  );
}

/**
 * Judges whether the archive can restore the present. `nowMs` must have been taken before the archive was read.
 * Otherwise the time spent reading would count as the archive's lag. `isStarting` tells whether a replica set's first
 * upload is still awaited.
 */
export function healthOf(
  timeline: Timeline,
  nowMs: number,
  intervalMs: number,
  isStarting: (uuid: string) => boolean = () => false,
): Health {
  if (timeline.unusable !== undefined) return damagedBackup(timeline.unusable.message);
  const isAwaited = ({ kind, set }: Gap): boolean =>
    kind === 'damaged' && set !== undefined && isStarting(set.uuid);
  const gaps = timeline.gaps.map((gap): Gap => (isAwaited(gap) ? { ...gap, kind: 'behind' } : gap));
  const verdict = judge({ ...timeline, gaps });
  if (verdict.kind === 'gap') {
    return { state: 'gap', message: describeGap(verdict.gap), needsBackup: true };
  }
  const starting = timeline.gaps.find(isAwaited)?.set;
  if (starting !== undefined) {
    const message = `Replica set ${starting.name} has not finished its first upload.`;
    return { state: 'checking', message, needsBackup: false };
  }
  return healthOfEnd(timeline, verdict.atMs, nowMs - lateAfterMs(intervalMs));
}

function healthOfEnd(timeline: Timeline, endMs: number, expectedMs: number): Health {
  const cause = timeline.gaps.find(({ toMs }) => toMs > endMs);
  if (endMs >= expectedMs || cause === undefined || timeline.evidence.sets.length === 0) {
    const message = 'The archive has a backup and the WAL of every replica set since then.';
    return { state: 'restorable', message, needsBackup: false };
  }
  const { message, set } = cause;
  return {
    state: 'behind',
    message,
    needsBackup: false,
    ...(set?.isStorage === false && { mayBeEmpty: set.uuid }),
  };
}
