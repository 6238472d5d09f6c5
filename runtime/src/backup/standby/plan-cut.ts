/** Chooses the steps of one round of a standby. Their end has whole bucket transfers and whole mutation jobs. */
import type { BucketChange } from '../core/layout.ts';
import { DATING_ERROR_MS } from '../core/ownership.ts';
import { settleCauses } from '../core/settle-causes.ts';
import { inParallel } from '../in-parallel.ts';
import { chunkAcross, cutTime, positionOf, rowAt } from './core/choose-cut.ts';
import { type PendingSet, planSteps, type Steps } from './core/plan-steps.ts';
import type { ReadWal, SourceArchive } from './source-archive.ts';
import type { AppliedSet } from './standby-sets.ts';

export interface Unapplied {
  readonly applied: AppliedSet;
  readonly wal: ReadWal;
  readonly changes: readonly BucketChange[];
}

/** With this many chunks waiting, the standby stops looking for a cut between transfers, as there may be none. */
const PATIENCE_CHUNKS = 10;

export async function planCut(
  source: SourceArchive,
  pending: readonly Unapplied[],
  recordsCauses: boolean,
): Promise<Steps> {
  const atMs = cutTime(pending.map(({ wal }) => wal));
  await source.readHeaders(pending.flatMap(({ wal }) => chunkAcross(wal.chunks, atMs) ?? []));
  const sets = pending.map(({ applied: { set, position, table }, wal, changes }) => ({
    ...{ group: set.group, applied: position.sequence, table, changes },
    until: Math.max(position.sequence, rowAt(wal, atMs)),
  }));
  // As in a restore, moving a cut back for a job can split a transfer, and the reverse.
  const settle = async (given: readonly PendingSet[], isServing: boolean): Promise<Steps> => {
    const plan = planSteps(given, isServing);
    const ends = recordsCauses ? await withCauses(source, pending, plan.ends) : plan.ends;
    if (ends.every((end, at) => end === plan.ends[at])) return plan;
    return settle(
      given.map((set, at) => ({ ...set, until: ends[at] ?? 0 })),
      isServing,
    );
  };
  const plan = await settle(sets, true);
  const isOverdue = pending.some(
    ({ wal }) => wal.chunks.filter((chunk) => chunk.atMs <= atMs).length > PATIENCE_CHUNKS,
  );
  return plan.steps.length === 0 && isOverdue ? settle(sets, false) : plan;
}

/** Moves the ends back until every step of a mutation job has its cause. Only steps after the earliest end can lack it. */
async function withCauses(
  source: SourceArchive,
  pending: readonly Unapplied[],
  ends: readonly number[],
): Promise<readonly number[]> {
  const cuts = pending.map((one, at) => ({ ...one, until: ends[at] ?? 0 }));
  const reached = cuts.map(({ applied, wal, until }) => {
    const whole = wal.chunks.filter(({ to }) => to.sequence <= until);
    return whole.length === wal.chunks.length
      ? wal.untilMs
      : (whole.at(-1)?.atMs ?? applied.untilMs);
  });
  const sinceMs = Math.min(...reached) - DATING_ERROR_MS;
  const caused = await inParallel(cuts, async ({ applied: { set, position }, wal, until }) => {
    const recent = wal.chunks.filter(({ from, atMs }) => atMs >= sinceMs && from.sequence < until);
    const steps = await source.steps(until > position.sequence ? recent : []);
    const termAt = (sequence: number): number => positionOf(wal.chunks, position, sequence).term;
    return { uuid: set.uuid, floor: position.sequence, until, termAt, steps };
  });
  return settleCauses(caused).map(({ until }) => until);
}
