/**
 * Gives every bucket one owner in a restore. This is needed because the archived WALs of a vshard group's replica sets
 * end at slightly different moments, and a bucket may have moved between those moments.
 *
 * Such a bucket may be in several replica sets. The copy with the highest generation (transfer count) then wins.
 *
 * The bucket may also be in no replica set: the sender's WAL ends after it gave the bucket up, and the receiver's WAL
 * ends before the bucket arrived. The bucket's newest `_bucket` row is then undone, by restoring the replica set that
 * wrote it only to just before that row. This is repeated until a complete copy of the bucket exists again.
 *
 * The row at which a replica set's restore stops is called its *cut*. Every bucket had an owner when the earliest WAL
 * ended, so no cut moves back beyond that moment.
 */
import type { BucketFix } from '../../contract/recovery/backup.ts';
import type { BucketStatus } from '../../contract/sharding.ts';
import { type BucketState, fromRuns } from './bucket-changes.ts';
import type { BucketChange, BucketRuns } from './layout.ts';

export interface SetHistory {
  /** The bucket table at row `floor` or earlier. `changes` has all later changes. */
  readonly runs: BucketRuns;
  readonly changes: readonly BucketChange[];
  /** The lowest sequence number that the replica set can be restored to. */
  readonly floor: number;
  readonly until: number;
}

export interface SettledSet {
  readonly until: number;
  readonly buckets: BucketFix[];
}

export interface Settled {
  readonly sets: readonly SettledSet[];
  /**
   * The buckets that appear in some replica set's bucket table, but whose data no replica set has in a usable state.
   */
  readonly lost: readonly number[];
  /** The buckets that were writable in two replica sets at once, so that choosing either copy would drop rows. */
  readonly doubled: readonly number[];
}

interface CutRow extends BucketState {
  /**
   * The WAL sequence number to which the replica set must be restored to undo this change of the bucket's state, or
   * undefined if the change cannot be undone.
   */
  readonly undo: number | undefined;
}

interface Copy extends CutRow {
  readonly set: number;
}

/**
 * Ranks the copies of a bucket by status, for choosing among copies that have the same generation (transfer count). The
 * copy with the higher rank is preferred.
 */
const RANK: Readonly<Record<BucketStatus, number>> = {
  active: 3,
  pinned: 3,
  sending: 3,
  sent: 2,
  received: 2,
  garbage: 1,
  gone: 1,
  receiving: 0,
};

/** Neighbouring buckets that no run separates have the same history, so each such span is settled as one bucket. */
export function settleBuckets(histories: readonly SetHistory[]): Settled {
  const all = histories.flatMap(({ runs, changes }) => [runs, ...changes.map(([, , own]) => own)]);
  const edges = new Set(all.flat().flatMap(([first, last]) => [first, last + 1]));
  const starts = [...edges].sort((a, b) => a - b);
  const spans = new Map(starts.map((id, span) => [id, span]));
  const spanAt = (id: number): number => spans.get(id) as number;
  const startOf = (span: number): number => starts[span] as number;
  const toSpans = (runs: BucketRuns): BucketRuns =>
    runs.map(([first, last, ...state]) => [spanAt(first), spanAt(last + 1) - 1, ...state]);
  const idsOf = (span: number): number[] =>
    Array.from({ length: startOf(span + 1) - startOf(span) }, (_, at) => startOf(span) + at);
  const { sets, lost, doubled } = settleEach(
    histories.map((history) => ({
      ...history,
      runs: toSpans(history.runs),
      changes: history.changes.map(([before, last, runs]) => [before, last, toSpans(runs)]),
    })),
  );
  return {
    sets: sets.map(({ until, buckets }) => ({
      until,
      buckets: buckets.map(([first, last, fix]) => [startOf(first), startOf(last + 1) - 1, fix]),
    })),
    lost: lost.flatMap(idsOf),
    doubled: doubled.flatMap(idsOf),
  };
}

function settleEach(histories: readonly SetHistory[]): Settled {
  const cuts = histories.map(({ until }) => until);
  for (;;) {
    const tables = histories.map((history, set) => tableAt(history, cuts[set] ?? 0));
    const owners = new Map<number, number>();
    const lost: number[] = [];
    const doubled: number[] = [];
    let isCutAgain = false;
    for (const [id, copies] of copiesOf(tables)) {
      const [newest] = copies.sort(newestFirst);
      const owner = copies.find((copy) => isCurrent(copy, newest));
      if (owner !== undefined && hasTwin(owner, copies)) doubled.push(id);
      if (owner !== undefined) owners.set(id, owner.set);
      else if (newest?.undo === undefined) lost.push(id);
      else {
        cuts[newest.set] = Math.min(cuts[newest.set] ?? 0, newest.undo);
        isCutAgain = true;
      }
    }
    if (isCutAgain) continue;
    const sets = tables.map((table, set) => ({
      until: cuts[set] ?? 0,
      buckets: fixesOf(table, (id) => owners.get(id) === set),
    }));
    return { sets, lost: lost.sort((a, b) => a - b), doubled: doubled.sort((a, b) => a - b) };
  }
}

/**
 * Returns whether a replica set's copy of a bucket has the bucket's latest rows. The owner's copy (rank 3) always does.
 * A copy from a transfer in progress (rank 2) does only if it has the newest generation, which shows that the bucket
 * has not moved again.
 */
function isCurrent({ status, generation }: Copy, newest: Copy | undefined): boolean {
  return RANK[status] === 3 || (RANK[status] === 2 && generation === newest?.generation);
}

function hasTwin({ generation }: Copy, copies: readonly Copy[]): boolean {
  const isWritable = ({ status }: Copy): boolean => status === 'active' || status === 'pinned';
  return copies.filter((copy) => copy.generation === generation && isWritable(copy)).length > 1;
}

function newestFirst(a: Copy, b: Copy): number {
  const byUndo = Number(b.undo !== undefined) - Number(a.undo !== undefined);
  return b.generation - a.generation || RANK[b.status] - RANK[a.status] || byUndo;
}

function tableAt({ runs, changes, floor }: SetHistory, cut: number): Map<number, CutRow> {
  const table = new Map<number, CutRow>();
  for (const [id, state] of fromRuns(runs)) table.set(id, { ...state, undo: undefined });
  for (const [before, last, changed] of changes) {
    if (last > cut) break;
    const undo = before >= floor ? before : undefined;
    for (const [id, state] of fromRuns(changed)) table.set(id, { ...state, undo });
  }
  return table;
}

function copiesOf(tables: readonly ReadonlyMap<number, CutRow>[]): Map<number, Copy[]> {
  const copies = new Map<number, Copy[]>();
  for (const [set, table] of tables.entries()) {
    for (const [id, row] of table) {
      const known = copies.get(id);
      if (known === undefined) copies.set(id, [{ ...row, set }]);
      else known.push({ ...row, set });
    }
  }
  return copies;
}

function fixesOf(table: ReadonlyMap<number, CutRow>, owns: (id: number) => boolean): BucketFix[] {
  const fixes: BucketFix[] = [];
  for (const [id, { status }] of [...table].sort(([a], [b]) => a - b)) {
    const kept = status === 'pinned' ? 'pinned' : 'active';
    const dropped = status === 'gone' ? 'none' : 'garbage';
    const fix = owns(id) ? kept : dropped;
    const last = fixes.at(-1);
    if (last?.[1] === id - 1 && last[2] === fix) last[1] = id;
    else fixes.push([id, id, fix]);
  }
  return fixes;
}
