/** Makes the rows of a key equal to saved ones. It writes only those that differ, so streams see ordinary changes. */
import type { KeyRestore } from '../../../contract/admin/keys.ts';
import { primaryOf } from '../../../crud/core/crud-space.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { isSameBytes, textOfBytes } from '../../../foundation/node/native-bytes.ts';
import { decodeAs, exactKeys, exactTuple } from '../../../net/core/msgpack/decode-exact.ts';
import { encodeWith } from '../../../net/core/msgpack/encode.ts';
import { checkedEnd, isArrayAt } from '../../../net/core/msgpack/skip.ts';
import type { Tuple } from '../../../net/core/values/values.ts';
import type { Transaction } from '../../../storage/core/engine.ts';
import { writeKeyOf } from '../../../storage/core/memory/tuples/write-key-of.ts';
import { damagedCopy, type SpaceRows } from './key-rows.ts';
import { type KeyedSpace, matches } from './keyed-space.ts';

export interface SpaceRestore {
  readonly space: KeyedSpace;
  readonly present: SpaceRows;
  readonly saved: SpaceRows;
}

export function restoreRows(
  transaction: Transaction,
  { space, present, saved }: SpaceRestore,
): KeyRestore['spaces'][number] {
  const { name } = space;
  const [now, then] = [byPrimaryKey(space, present), byPrimaryKey(space, saved)];
  const remove = (row: Uint8Array): unknown =>
    transaction.delete(name, decodeAs(exactKeys, primaryKeyOf(space, row)) as Tuple);
  const conflictOf = (how: 'insert' | 'replace', row: Uint8Array): string | undefined => {
    try {
      transaction[how](name, decodeAs(exactTuple, row) as Tuple);
      return undefined;
    } catch (error) {
      if (error instanceof ClusterError && error.code === 'DUPLICATE_KEY') return error.message;
      throw error;
    }
  };
  const deleted = rowsWhere(now, (id) => !then.has(id));
  const inserted = rowsWhere(then, (id) => !now.has(id));
  const changed = rowsWhere(then, (id, row) => !isSameBytes(now.get(id) ?? row, row));
  deleted.forEach(remove);
  // Two rows of the key may have swapped a unique value. Once those are deleted, only another key's row can conflict.
  const blocked = changed.filter((row) => conflictOf('replace', row) !== undefined);
  blocked.forEach(remove);
  for (const row of [...blocked, ...inserted]) {
    const conflict = conflictOf('insert', row);
    if (conflict === undefined) continue;
    throw new ClusterError('DUPLICATE_KEY', {
      message: `Nothing was restored, because another key's row now has a unique value of a saved row, or the index is newer than the rows. ${conflict}`,
    });
  }
  return { name, inserted: inserted.length, changed: changed.length, deleted: deleted.length };
}

function rowsWhere(
  rows: ReadonlyMap<string, Uint8Array>,
  isWanted: (id: string, row: Uint8Array) => boolean,
): Uint8Array[] {
  const wanted: Uint8Array[] = [];
  for (const [id, row] of rows) if (isWanted(id, row)) wanted.push(row);
  return wanted;
}

function byPrimaryKey(
  space: KeyedSpace,
  { tuples, rows: count }: SpaceRows,
): Map<string, Uint8Array> {
  const rows = new Map<string, Uint8Array>();
  for (let at = 0; at < tuples.length && rows.size <= count;) {
    const end = checkedEnd(tuples, at, tuples.length);
    if (end < 0 || !isArrayAt(tuples, at) || !matches(space.pattern, tuples, at))
      throw damagedCopy(`a row of "${space.name}" does not have this key and its bucket`);
    const row = tuples.subarray(at, end);
    rows.set(textOfBytes(primaryKeyOf(space, row)), row);
    at = end;
  }
  if (rows.size === count) return rows;
  throw damagedCopy(`"${space.name}" must have ${count} rows with different primary keys`);
}

function primaryKeyOf(space: KeyedSpace, row: Uint8Array): Uint8Array {
  return encodeWith((writer) => writeKeyOf(primaryOf(space), row, 0, writer));
}
