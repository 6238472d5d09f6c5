/**
 * Checks the outcome of a stale leader round, in which a leader is frozen or cut off and may be replaced.
 *
 * The old leader must not apply a row after the next term has started. The test does not know when a row was applied,
 * but in two cases it must have been too late:
 * - The row was sent after the test had seen the next term.
 * - The row was sent while the old leader was frozen, and the test saw the next term before the freeze ended.
 *
 * The rows that the old leader applied are read from its WAL and from the rows truncated from that WAL.
 */
import type { Leadership } from '../support/workloads/leader-watch.ts';
import type { StaleWrite } from './stale-writers.ts';

/** A period during which the leader definitely executed nothing. */
export interface Silence {
  readonly fromMs: number;
  readonly untilMs: number;
}

export interface StaleRound {
  readonly old: string;
  /** The term that the old leader led. */
  readonly term: number;
  readonly silence: Silence | undefined;
  /** The first instance that was seen to be writable in a later term. */
  readonly begun: Pick<Leadership, 'name' | 'term' | 'answeredMs'> | undefined;
  readonly writes: readonly StaleWrite[];
  /** Each instance's rows from this round, read once all are in sync again. */
  readonly found: readonly { readonly name: string; readonly rows: ReadonlySet<string> }[];
  /** Returns all rows that the old leader applied in its term. */
  readonly applied: () => readonly (readonly unknown[])[];
}

export interface StaleVerdict {
  readonly violations: readonly string[];
  readonly acknowledged: readonly string[];
  readonly counts: Readonly<Record<string, number>>;
}

const SHOWN = 5;

export function judgeStaleRound(round: StaleRound): StaleVerdict {
  const { writes, found, silence, begun } = round;
  const ofOutcome = (outcome: StaleWrite['outcome']): readonly StaleWrite[] =>
    writes.filter((write) => write.outcome === outcome);
  const acknowledged = ofOutcome('acknowledged').map(({ row }) => row.join('-'));
  const refused = ofOutcome('refused').map(({ row }) => row.join('-'));
  const violations = found.flatMap(({ name, rows }) => [
    ...complain(
      `acknowledged and missing on ${name}`,
      acknowledged.filter((id) => !rows.has(id)),
    ),
    ...complain(
      `refused and there on ${name}`,
      refused.filter((id) => rows.has(id)),
    ),
  ]);
  const sizes = new Set(found.map(({ rows }) => rows.size));
  if (sizes.size > 1) violations.push(`instances have ${[...sizes].join(', ')} rows of it`);
  violations.push(...appliedLate(round));
  const late = silence !== undefined && begun !== undefined && begun.answeredMs < silence.untilMs;
  const isLate = ({ sentMs, answeredMs = 0 }: StaleWrite): boolean =>
    late && sentMs < silence.fromMs && answeredMs > silence.untilMs;
  const counts = {
    acknowledged: acknowledged.length,
    refused: refused.length,
    open: ofOutcome('open').length,
    'acknowledged late': ofOutcome('acknowledged').filter(isLate).length,
  };
  return { violations, acknowledged, counts };
}

function appliedLate({
  old,
  term,
  silence,
  begun,
  writes,
  applied,
}: StaleRound): readonly string[] {
  if (begun === undefined) return [];
  const isOver = silence !== undefined && begun.answeredMs < silence.untilMs;
  const fromMs = isOver ? silence.fromMs : begun.answeredMs;
  const late = new Set(
    writes.filter(({ sentMs }) => sentMs > fromMs).map(({ row }) => row.join('-')),
  );
  const wrong = applied()
    .map((tuple) => tuple.join('-'))
    .filter((id) => late.has(id));
  return complain(
    `${old} has applied in term ${term} after ${begun.name} had begun term ${begun.term}`,
    wrong,
  );
}

function complain(what: string, ids: readonly string[]): readonly string[] {
  if (ids.length === 0) return [];
  return [`${what}: ${ids.length} rows, ${ids.slice(0, SHOWN).join(', ')}`];
}
