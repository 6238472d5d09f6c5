/**
 * An ordered map of bytes in one SQLite file, which only this object uses.
 *
 * A transaction is atomic if the process is killed, but nothing is ever synced. Every error of the library goes through
 * `explain`, and an error of the caller's own callback is passed on unchanged.
 *
 * A table without rowids has whole rows in its inner pages too, and gives a row above a quarter of a page an overflow
 * page of its own. A long value therefore goes to the table `long_values`, and its entry has the rowid instead.
 *
 * Node allocates a buffer for each blob that it returns, which costs more than finding it. A walk therefore has SQLite
 * join a batch of entries into one blob.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { assert } from '../../foundation/assert.ts';
import { compareKeys, joinKeys } from '../core/disk/index-keys.ts';
import type { OrderedRange, OrderedStore, StoreSize } from '../core/disk/ordered-store.ts';

/** Released data has keys of this size, so the limit must not shrink. */
export const KEY_BYTES_MAX = 1978;
const PAGE_BYTES = 4096;
const SHORT_BYTES_MAX = 200;
/** The kernel caches the file too, so this only has to hold the inner pages. */
const CACHE_KIB = 8 * 1024;
/**
 * A transaction keeps this much in memory before it writes pages early. If it changes such a page again, its commit has
 * to read and patch every later page in the WAL. This fits a batch of about 1,000 rows with two secondary indexes.
 */
const SPILL_KIB = 16 * 1024;
/** After about this many changed pages, SQLite's own WAL is copied to the file, which blocks for some milliseconds. */
const CHECKPOINT_PAGES = 1500;

// With an exclusive lock, SQLite keeps the index of its WAL on the heap, and makes no system call to begin a read.
// An automatic checkpoint ignores its errors, and the WAL would then grow without a limit.
// The spill size is in KiB, because SQLite takes a count of pages that is a multiple of 256 to mean "never".
const SETUP = `
  PRAGMA locking_mode = EXCLUSIVE;
  PRAGMA synchronous = OFF;
  PRAGMA page_size = ${PAGE_BYTES};
  PRAGMA journal_mode = WAL;
  PRAGMA wal_autocheckpoint = 0;
  PRAGMA journal_size_limit = ${2 * CHECKPOINT_PAGES * PAGE_BYTES};
  PRAGMA cache_size = -${CACHE_KIB};
  PRAGMA cache_spill = -${SPILL_KIB};
  PRAGMA temp_store = MEMORY;
  PRAGMA cell_size_check = ON;
  CREATE TABLE IF NOT EXISTS entries (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS long_values (id INTEGER PRIMARY KEY, bytes BLOB);
`;
const IS_SHORT = "typeof(value) = 'blob'";
const VALUE = `iif(${IS_SHORT}, value, (SELECT bytes FROM long_values WHERE id = value))`;
const LONG_ID = '(SELECT value FROM entries WHERE key = ?)';

/** A walk often stops early, so its batches start small and grow. */
const BATCH = { first: 16, growth: 4, most: 256 } as const;
/** A longer value is left out of its batch, and is read when the walk reaches it. */
const BATCHED_BYTES_MAX = 4096;
/** The lengths of a batch are characters. This one marks a value that is left out, and higher ones count from 0 bytes. */
const LEFT_OUT = 1;
const NO_BYTES = LEFT_OUT + 1;

/**
 * Returns the lengths of a batch's keys and values, and their bytes. An aggregate keeps the order of a subquery that has
 * a limit. If the limit were a bare parameter, SQLite would compile the statement again for each run.
 */
function batchSql(order: 'ASC' | 'DESC'): string {
  const long = `SELECT bytes FROM long_values WHERE id = value AND length(bytes) <= ${BATCHED_BYTES_MAX}`;
  return `
    SELECT
      group_concat(char(octet_length(key) + ${NO_BYTES}, ifnull(octet_length(bytes) + ${NO_BYTES}, ${LEFT_OUT})), ''),
      CAST(group_concat(key || ifnull(bytes, ''), '') AS BLOB)
    FROM (
      SELECT key, iif(${IS_SHORT}, value, (${long})) AS bytes FROM entries
      WHERE key >= ? AND key < ? ORDER BY key ${order} LIMIT CAST(? AS INTEGER)
    )`;
}

/** Node may bind an empty array as NULL. */
const BYTES = "ifnull(?, x'')";

const SQL = {
  begin: 'BEGIN',
  commit: 'COMMIT',
  checkpoint: 'PRAGMA wal_checkpoint',
  get: `SELECT ${VALUE} FROM entries WHERE key = ?`,
  upward: batchSql('ASC'),
  downward: batchSql('DESC'),
  putShort: `INSERT INTO entries VALUES (?, ${BYTES}) ON CONFLICT DO UPDATE SET value = excluded.value WHERE ${IS_SHORT}`,
  removeShort: `DELETE FROM entries WHERE key = ? AND ${IS_SHORT}`,
  updateLong: `UPDATE long_values SET bytes = ? WHERE id = ${LONG_ID}`,
  insertLong: 'INSERT INTO long_values (bytes) VALUES (?)',
  linkLong: 'REPLACE INTO entries VALUES (?, last_insert_rowid())',
  removeLong: `DELETE FROM long_values WHERE id = ${LONG_ID}`,
  unlinkLong: 'DELETE FROM entries WHERE key = ?',
  pages: 'PRAGMA page_count',
  freePages: 'PRAGMA freelist_count',
} as const;

type Name = keyof typeof SQL;
type Row = readonly unknown[];
type Visitor = (key: Uint8Array, value: Uint8Array) => boolean;

interface Batch {
  readonly lengths: string;
  readonly bytes: Uint8Array;
}

export class SqliteEntries implements OrderedStore {
  readonly keyBytesMax = KEY_BYTES_MAX;
  readonly #database: DatabaseSync;
  readonly #explain: (error: unknown) => unknown;
  readonly #statements: Readonly<Record<Name, StatementSync>>;
  /** An estimate of the pages that have changed since the last checkpoint. */
  #changedPages = 0;

  constructor(file: string, explain: (error: unknown) => unknown) {
    this.#explain = explain;
    let database: DatabaseSync | undefined;
    try {
      database = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(file);
      this.#database = database;
      database.exec(SETUP);
      const statements = Object.entries(SQL).map(([name, sql]) => [name, this.#prepare(sql)]);
      this.#statements = Object.fromEntries(statements) as Record<Name, StatementSync>;
    } catch (error) {
      database?.close();
      throw explain(error);
    }
  }

  /** Copies SQLite's WAL to the file. If that fails, the WAL stays, and is read by the next user of the file. */
  close(): void {
    this.#database.close();
  }

  measure(): StoreSize {
    const [pages, freePages] = [this.#count('pages'), this.#count('freePages')];
    return { fileBytes: pages * PAGE_BYTES, liveBytes: (pages - freePages) * PAGE_BYTES };
  }

  get(key: Uint8Array): Uint8Array | undefined {
    try {
      const row = this.#statements.get.get(key) as Row | undefined;
      return row && bytesOf(row[0]);
    } catch (error) {
      throw this.#explain(error);
    }
  }

  walk(range: OrderedRange, visit: Visitor): void {
    let { from, to, expected = 0 } = range;
    let last: Uint8Array | undefined;
    for (let most: number = BATCH.first; ; most = Math.min(BATCH.growth * most, BATCH.most)) {
      const count = expected > 0 ? Math.min(expected, most) : most;
      const size = last === undefined ? count : count + 1;
      const batch = this.#batch(range.isDownward === true ? 'downward' : 'upward', from, to, size);
      last = this.#visitBatch(batch, last, visit);
      if (last === undefined || batch.lengths.length < 2 * size) return;
      expected -= count;
      if (range.isDownward === true) to = joinKeys(last, Uint8Array.of(0));
      else from = last;
    }
  }

  /**
   * Returns the last key, or undefined if the walk has ended. A later batch begins with the last entry of the one before,
   * `repeated`. If it does not, damage has misled its search.
   */
  #visitBatch(
    { lengths, bytes }: Batch,
    repeated: Uint8Array | undefined,
    visit: Visitor,
  ): Uint8Array | undefined {
    if (repeated !== undefined) {
      const first = bytes.subarray(0, lengths.charCodeAt(0) - NO_BYTES);
      if (compareKeys(first, repeated) !== 0) throw this.#explain(malformed());
    }
    let key: Uint8Array | undefined;
    for (let at = 0, end = 0; at < lengths.length; at += 2) {
      const valueAt = end + lengths.charCodeAt(at) - NO_BYTES;
      const length = lengths.charCodeAt(at + 1) - NO_BYTES;
      key = bytes.subarray(end, valueAt);
      end = valueAt + Math.max(0, length);
      if (at === 0 && repeated !== undefined) continue;
      const value = length < 0 ? this.get(key) : bytes.subarray(valueAt, end);
      if (value === undefined) throw this.#explain(malformed());
      if (!visit(key, value)) return undefined;
    }
    return key;
  }

  #batch(
    name: 'upward' | 'downward',
    ...parameters: readonly [from: Uint8Array, to: Uint8Array, size: number]
  ): Batch {
    try {
      const [lengths, bytes] = this.#statements[name].get(...parameters) as unknown as Row;
      if (typeof lengths === 'string') return { lengths, bytes: bytesOf(bytes) };
      return { lengths: '', bytes: new Uint8Array() };
    } catch (error) {
      throw this.#explain(error);
    }
  }

  change(work: () => void): void {
    this.#run('begin');
    try {
      work();
      this.#run('commit');
    } catch (error) {
      this.#rollBack();
      throw error;
    }
    if (this.#changedPages < CHECKPOINT_PAGES) return;
    this.#changedPages = 0;
    this.#run('checkpoint');
  }

  put(key: Uint8Array, value: Uint8Array): void {
    assert(key.length <= KEY_BYTES_MAX, 'a key must fit the store');
    this.#changedPages += 1 + value.length / PAGE_BYTES;
    if (value.length > SHORT_BYTES_MAX) {
      if (this.#run('updateLong', value, key)) return;
      this.#run('insertLong', value);
      this.#run('linkLong', key);
    } else if (!this.#run('putShort', key, value)) {
      this.#removeLong(key);
      this.#run('putShort', key, value);
    }
  }

  remove(key: Uint8Array): void {
    assert(key.length <= KEY_BYTES_MAX, 'a key must fit the store');
    this.#changedPages += 1;
    if (!this.#run('removeShort', key)) this.#removeLong(key);
  }

  #removeLong(key: Uint8Array): void {
    this.#run('removeLong', key);
    this.#run('unlinkLong', key);
  }

  /** Returns whether the statement has changed a row. */
  #run(name: Name, ...parameters: readonly Uint8Array[]): boolean {
    try {
      return this.#statements[name].run(...parameters).changes !== 0;
    } catch (error) {
      throw this.#explain(error);
    }
  }

  #count(name: Name): number {
    try {
      return Number((this.#statements[name].get() as unknown as Row)[0]);
    } catch (error) {
      throw this.#explain(error);
    }
  }

  #rollBack(): void {
    try {
      // After some errors, such as a full disk, SQLite has already rolled back.
      if (this.#database.isTransaction) this.#database.exec('ROLLBACK');
    } catch (error) {
      throw this.#explain(error);
    }
  }

  #prepare(sql: string): StatementSync {
    const statement = this.#database.prepare(sql);
    statement.setReturnArrays(true);
    return statement;
  }
}

function bytesOf(column: unknown): Uint8Array {
  if (column instanceof Uint8Array) return column;
  throw malformed();
}

function malformed(): Error {
  return new Error('an entry is malformed');
}
