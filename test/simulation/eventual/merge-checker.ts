/**
 * The workload of the `merge` scenario, and its checks. Each transaction inserts an entry with its own id, and appends
 * that id to some shared lists. A list therefore shows which transactions its row contains, and how often.
 */
import { decode } from '../../../runtime/src/net/core/msgpack/decode.ts';
import {
  conflictKeys,
  readConflict,
} from '../../../runtime/src/replication/merge/core/merge-spaces.ts';
import type { Reader, Transaction } from '../../../runtime/src/storage/core/engine.ts';
import type { RunRecord } from '../run-record.ts';

type Row = readonly [id: number, numbers: readonly number[]];

export function createSpaces(transaction: Transaction): void {
  for (const name of ['entries', 'lists']) {
    const format = [
      { name: 'id', type: 'unsigned' },
      { name: 'numbers', type: 'array' },
    ] as const;
    transaction.createSpace(name, { format });
    transaction.createIndex(name, { name: 'primary', parts: ['id'] });
  }
}

export function writeEntry(transaction: Transaction, id: number, keys: readonly number[]): void {
  transaction.insert('entries', [id, [...new Set(keys)]]);
  for (const key of new Set(keys)) {
    const list = transaction.get('lists', [key]) as Row | undefined;
    transaction.replace('lists', [key, [...(list?.[1] ?? []), id]]);
  }
}

export function contentOf(reader: Reader): string {
  return JSON.stringify(reader.spaces().map(({ name }) => reader.select(name, [])));
}

export function checkMerged(
  reader: Reader,
  acknowledged: ReadonlySet<number>,
  record: RunRecord,
): void {
  const { violate, count } = record;
  const entries = new Map(reader.select('entries', []) as readonly Row[]);
  const lists = new Map(reader.select('lists', []) as readonly Row[]);
  const listed = listedIds(reader, record);
  count('done', acknowledged.size);
  for (const id of acknowledged) {
    if (!entries.has(id) && !listed.has(id)) violate(`write ${id} is neither applied nor listed`);
  }
  for (const [id, keys] of entries) {
    if (listed.has(id)) violate(`write ${id} is both applied and listed`);
    const wrong = keys.find((key) => lists.get(key)?.filter((one) => one === id).length !== 1);
    if (wrong !== undefined) violate(`list ${wrong} does not have write ${id} exactly once`);
  }
  for (const [key, ids] of lists) {
    const stray = ids.find((id) => !entries.has(id));
    if (stray !== undefined) violate(`list ${key} has a part of write ${stray}`);
  }
}

function listedIds(reader: Reader, { count }: RunRecord): ReadonlySet<number> {
  const ids = new Set<number>();
  for (const key of conflictKeys(reader, undefined, Number.POSITIVE_INFINITY)) {
    const { reason, changes } = readConflict(reader, key)!;
    count(`conflicts: ${reason}`);
    for (const { space, bytes } of changes)
      if (space === 'entries') ids.add((decode(bytes) as Row)[0]);
  }
  return ids;
}
