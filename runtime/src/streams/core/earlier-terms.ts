/** Decides from a replica set's terms whether a stream can go on where an earlier leader left it. */
import type { Sections } from '../../contract/cluster-config.ts';
import { setRestoreRecordsOf } from '../../contract/recovery/replica-set-restore.ts';
import type { TermRun } from '../../storage/wal/core/term-history.ts';

/**
 * A leader with streams records its term in each of them before it serves calls. `captured` is the first row of the last
 * term that was recorded, so any term between that one and the current one had a leader that may not have captured.
 * It also counts if its leader merely died before it could record the term, which costs a copy and loses nothing.
 */
export function hasUncapturedTerm(
  terms: readonly TermRun[],
  captured: number,
  sections: Sections,
): boolean {
  // The restore of a replica set writes a term of its own, which changes only the bucket table.
  const ofRestores = setRestoreRecordsOf(sections).map(({ term }) => term);
  // The first row of a term only marks its beginning.
  return terms
    .slice(0, -1)
    .some(
      ({ term, first, last }) => first > captured && last > first && !ofRestores.includes(term),
    );
}

/**
 * Whether rows may have been lost since the term that begins at the row `captured`. A consumer may have got their
 * events, whose numbers will now be used again. `lossyTerm` is the last term that may have begun with such a loss.
 */
export function followsLoss(
  terms: readonly TermRun[],
  captured: number,
  lossyTerm: number,
): boolean {
  return (terms.findLast(({ first }) => first <= captured)?.term ?? 0) < lossyTerm;
}
