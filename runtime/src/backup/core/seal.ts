/**
 * Decides whether an archive is sealed. A *seal* is a named record, in the head of each replica set's archived WAL, of
 * the position after which a read-only cluster wrote none of the application's data.
 *
 * A restore is compared with those positions, and not only with a time. So neither a wrong clock nor a cut that was
 * moved back for a bucket transfer can drop a write unnoticed.
 */
import type { SetSeal } from './layout.ts';

/** For this long after sealing, a leader uploads at the shorter interval below. */
const HURRY_MS = 30_000;
const HURRIED_INTERVAL_MS = 500;

export interface SealedSet {
  readonly name: string;
  readonly seal: SetSeal | undefined;
  /** The last WAL row that the restore applies, or undefined if it leaves the replica set out. */
  readonly until: number | undefined;
}

/** Returns why a restore to `atMs` might lack writes of the sealed cluster, or undefined if it has them all. */
export function whyNotSealed(
  wanted: string,
  atMs: number,
  sets: readonly SealedSet[],
): string | undefined {
  const restored = sets.filter(({ until }) => until !== undefined);
  if (restored.length === 0) return 'The archive has no replica set with data.';
  for (const { name, seal, until = 0 } of restored) {
    if (seal?.name !== wanted) return `Replica set ${name} has not sealed its WAL.`;
    if (until < seal.position.sequence || atMs < seal.atMs) {
      return `The archive cannot be restored up to the last write of replica set ${name}.`;
    }
  }
  return undefined;
}

/**
 * Returns the pause between two uploads. A restore reaches only a time that all replica sets have archived. So after
 * sealing, each leader keeps uploading quickly for a while, to get past the moment at which the slowest one sealed.
 */
export function uploadIntervalMs(
  usualMs: number,
  nowMs: number,
  seal: SetSeal | undefined,
): number {
  const isHurried = seal !== undefined && nowMs - seal.atMs < HURRY_MS;
  return isHurried ? Math.min(usualMs, HURRIED_INTERVAL_MS) : usualMs;
}
