import type { Position } from '../../contract/instance-status.ts';
import type { Seat } from '../../contract/provider-records.ts';

export function sameInSyncEntry(a: Seat, b: Seat): boolean {
  return a.uuid === b.uuid && a.incarnation === b.incarnation;
}

/** Returns whether both lists have the same members, in any order. */
export function sameInSyncSet(a: readonly Seat[], b: readonly Seat[]): boolean {
  return (
    a.length === b.length && a.every((entry) => b.some((other) => sameInSyncEntry(entry, other)))
  );
}

/** Returns the distinct members of all the lists, in order of appearance. */
export function unionOfInSyncSets(...lists: readonly (readonly Seat[])[]): readonly Seat[] {
  const union: Seat[] = [];
  for (const entry of lists.flat()) {
    if (!union.some((other) => sameInSyncEntry(entry, other))) union.push(entry);
  }
  return union;
}

/** Returns a negative number if `a` comes before `b`, comparing the term first. */
export function comparePositions(a: Position, b: Position): number {
  return a.term - b.term || a.sequence - b.sequence;
}

/**
 * Returns whether `position` is at or past `goal`. The terms must be equal, because only then are both positions in the
 * same leader's WAL. A follower can be past its own leader's position, which counts only the rows that are synced.
 */
export function isReached(position: Position, goal: Position): boolean {
  return position.term === goal.term && position.sequence >= goal.sequence;
}
