/** Defines the rows that clients of the replication scenario write, and how the checker reads them. */
import { isDeepStrictEqual } from 'node:util';
import { ClusterError } from '../../../runtime/src/foundation/errors.ts';
import type { Reader, Transaction } from '../../../runtime/src/storage/core/engine.ts';
import type { SpaceEngine } from '../../../runtime/src/storage/core/spaces/space-definition.ts';

/** Space IDs follow from the order in which the spaces are created. */
export const ROWS_ID = 512;
export const LOCAL_ID = 514;

export interface WrittenRow {
  readonly id: number;
  readonly isSync: boolean;
  readonly isRefused?: boolean;
  /** The engine of the spaces that all in-sync members acknowledge. Default: memory. */
  readonly engine?: SpaceEngine;
}

export function addRow(transaction: Transaction, row: WrittenRow): void {
  const { id, isRefused } = row;
  makeSpaces(transaction, row);
  // Keys are scattered, so that inserts land both before and after the cursor of a running snapshot.
  transaction.insert('rows', [(id * 7919) % 100_003, id]);
  if (transaction.update('counter', [0], [['+', 'count', 1]]) === undefined) {
    transaction.insert('counter', [0, 1]);
  }
  if (isRefused === true) throw new ClusterError('REQUEST_INVALID');
}

/** Inserts a row that only the leader has to acknowledge. */
export function addLocalRow(transaction: Transaction, row: WrittenRow): void {
  // A transaction waits for the followers if it has read a space that they must acknowledge. `makeSpaces` looks up such
  // spaces, which counts as reading them. It is therefore called only in the first transaction.
  if (transaction.space('local') === undefined) {
    makeSpaces(transaction, row);
    const format = [{ name: 'id', type: 'unsigned' }] as const;
    transaction.createSpace('local', { format, ack: 'local' });
    transaction.createIndex('local', { name: 'primary', parts: ['id'] });
  }
  transaction.insert('local', [row.id]);
}

/** Returns the row IDs, the counter that should equal their number, and the IDs of the local rows. */
export function contentOf(reader: Reader): readonly [readonly number[], number, readonly number[]] {
  const count = reader.space('counter') && reader.get('counter', [0])?.[1];
  const local = reader.space('local') === undefined ? [] : reader.select('local', []);
  return [idsOf(reader), Number(count ?? 0), local.map((tuple) => Number(tuple[0]))];
}

function makeSpaces(transaction: Transaction, { isSync, engine }: WrittenRow): void {
  const number = { type: 'unsigned' } as const;
  const columns = [
    { name: 'place', ...number },
    { name: 'id', ...number },
  ];
  const kind = engine === undefined ? {} : { engine };
  transaction.createSpace('rows', { format: columns, isSync, ...kind, ifNotExists: true });
  transaction.createIndex('rows', { name: 'primary', parts: ['place'], ifNotExists: true });
  if (engine === 'disk') {
    transaction.createIndex('rows', { name: 'id', parts: ['id'], ifNotExists: true });
  }
  const format = [
    { name: 'key', ...number },
    { name: 'count', ...number },
  ];
  transaction.createSpace('counter', { format, ...kind, ifNotExists: true });
  transaction.createIndex('counter', { name: 'primary', parts: ['key'], ifNotExists: true });
}

function idsOf(reader: Reader): readonly number[] {
  if (reader.space('rows') === undefined) return [];
  const ids = reader
    .select('rows', [])
    .map((tuple) => Number(tuple[1]))
    .toSorted((a, b) => a - b);
  const hasIndex = reader.space('rows')?.indexes.some(({ name }) => name === 'id') === true;
  if (!hasIndex) return ids;
  const inIndex = reader.select('rows', [], { index: 'id' }).map((tuple) => Number(tuple[1]));
  // If the two indexes disagree, the data is corrupt. Returning no rows makes the checker report a violation.
  return isDeepStrictEqual(ids, inIndex) ? ids : [];
}
