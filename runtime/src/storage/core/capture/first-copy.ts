/**
 * Finds the events that a consumer does not need if it starts empty: the `clear` of a bucket's first copy, and the changes
 * of rows that the copy has yet to read. Without them, each row is inserted once, and is updated or deleted only afterwards.
 *
 * The copy only moves forward. So an event is judged rightly at any time before the copy next moves, and is marked then.
 */
import { kindOf } from '../memory/tuples/kind-of.ts';
import { compareParts, locateField } from '../memory/tuples/raw-values.ts';
import type { IndexPart } from '../spaces/space-definition.ts';
import { type Cursor, type EventTuple, OPERATION } from './stream-spaces.ts';

/** `keyOf` returns the parts of a space's primary key, in whose order the rows of a bucket are copied. */
export function isAheadOfCopy(
  { isFirstCopy, copySpaces, copyAfter }: Cursor,
  [, , , , operation, space, before, after]: EventTuple,
  keyOf: (space: string) => readonly IndexPart[],
): boolean {
  if (!isFirstCopy || operation === OPERATION.snapshot || !copySpaces.includes(space)) return false;
  if (space !== copySpaces[0] || copyAfter === null) return true;
  const row = after ?? before;
  return row !== null && compareRows(keyOf(space), row, copyAfter) > 0;
}

export function asRedundant(event: EventTuple): EventTuple {
  return [...event.slice(0, 8), true] as unknown as EventTuple;
}

function compareRows(parts: readonly IndexPart[], a: Uint8Array, b: Uint8Array): number {
  for (const part of parts) {
    const left = { bytes: a, at: locateField(a, 0, part.field) };
    const right = { bytes: b, at: locateField(b, 0, part.field) };
    const side = compareParts({ kind: kindOf(part), collation: part.collation }, left, right);
    if (side !== 0) return side;
  }
  return 0;
}
