/**
 * Decides whether an in-sync member still has the writes that it acknowledged. A member reports a power cut itself, with
 * a new `logIncarnation`. It cannot know that its volume went back to an older copy, because all its files went back
 * together. The leader therefore stores the acknowledged position outside the volumes, in its lease.
 */
import type { Candidate, PromiseReport } from '../../config/core/topology/candidate.ts';
import type { Position } from '../../contract/instance-status.ts';
import type { Lease, Seat } from '../../contract/provider-records.ts';
import { comparePositions } from '../../replication/core/in-sync-entries.ts';

type Reports = ReadonlyMap<string, PromiseReport>;

export function isBehind(position: Position, acknowledged: Position | undefined): boolean {
  return acknowledged !== undefined && comparePositions(position, acknowledged) < 0;
}

/** Returns whether the member of an in-sync set entry has responded, and has lost no acknowledged write. */
export function isIntact(
  entry: Seat,
  reports: Reports | undefined,
  lease: Lease | undefined,
): boolean {
  const report = reports?.get(entry.uuid);
  return (
    report?.logIncarnation === entry.incarnation && !isBehind(report.position, lease?.acknowledged)
  );
}

/**
 * Returns the members that must respond before the longest WAL may lead, when no in-sync member is intact.
 *
 * Those are the former in-sync members, or all members if the former ones were expelled. If the former ones have all
 * responded and acknowledged writes are still missing, any other enabled member may have more of them.
 */
export function neededMembers(
  { members, lease }: { readonly members: readonly Candidate[]; readonly lease: Lease | undefined },
  inSync: readonly Pick<Seat, 'uuid'>[],
  reports: Reports = new Map(),
): readonly Candidate[] {
  const former = members.filter(({ uuid }) => inSync.some((entry) => entry.uuid === uuid));
  if (former.length === 0) return members;
  const areAllBehind =
    former.every(({ uuid }) => reports.has(uuid)) &&
    [...reports.values()].every(({ position }) => isBehind(position, lease?.acknowledged));
  return areAllBehind ? members.filter(({ disabled }) => !disabled) : former;
}
