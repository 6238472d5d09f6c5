/**
 * Tracks the rows that migrations insert ("seeded rows") when they run in a new replica set.
 *
 * In a new replica set, the schema or a role creates each space in its latest format, so migration steps normally skip
 * the space. A row that an old migration inserts is different: later migrations must still convert it, as they did in
 * the older replica sets. The keys of such rows are therefore kept in `_migration_rows` until all migrations are done.
 */
import { decodeAs, exactKeys, plainValue } from '../../net/core/msgpack/decode-exact.ts';
import { decodeRemembering } from '../../net/core/msgpack/decode-remembering.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { exactPart } from '../../net/core/values/remembered.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import type { RemakeRow } from '../../roles/api/define-migration.ts';
import type { SpaceRow } from '../../roles/api/role-context.ts';
import {
  isOfBefore,
  type MigrationRecord,
  readRecords,
} from '../../sharding/core/migration-record.ts';
import {
  requireSpace,
  TransactionRows,
  toRow,
  toTuple,
} from '../../sharding/spaces/atomic-rows.ts';
import { refuseShardingWrite } from '../../storage/core/buckets/sharding-metadata.ts';
import type { Reader, Transaction, TupleDecoder } from '../../storage/core/engine.ts';
import { isOwnSpace, type OwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { findShape, readHistory, writeHistory } from '../spaces/core/space-history.ts';
import { createShape, storedShape } from '../spaces/core/space-shape.ts';
import { dropSpace } from './core/space-names.ts';
import { keepUnchanged } from './keep-unchanged.ts';

const SEEDED_SPACE = '_migration_rows' satisfies OwnSpace;

/**
 * A migration's access to the rows of a transaction. Migration steps skip a space that was created in its latest
 * format, but later migrations must still convert the rows that this migration inserts there. This class records their
 * keys.
 */
export class SeedingRows extends TransactionRows {
  readonly #transaction: Transaction;
  readonly #migration: string;
  /** Whether each space is newer than this migration, so that its steps skip the space. */
  readonly #isNewer = new Map<string, boolean>();

  constructor(transaction: Transaction, migration: string) {
    super(transaction);
    this.#transaction = transaction;
    this.#migration = migration;
  }

  override insert(space: string, row: SpaceRow): void {
    this.#put('insert', space, row);
  }

  override replace(space: string, row: SpaceRow): void {
    this.#put('replace', space, row);
  }

  #put(change: 'insert' | 'replace', name: string, row: SpaceRow): void {
    refuseShardingWrite(name);
    const transaction = this.#transaction;
    const isNewer = this.#isNewer.get(name) ?? this.#open(name);
    this.#isNewer.set(name, isNewer);
    const space = requireSpace(transaction, name);
    const tuple = transaction[change](name, toTuple(space, row));
    if (isNewer) markSeeded(transaction, space, tuple);
  }

  #open(name: string): boolean {
    const [transaction, migration] = [this.#transaction, this.#migration];
    const records = readRecords(transaction);
    const record = records.find((each) => each.name === migration);
    if (record === undefined || isOwnSpace(name)) return false;
    const space = requireSpace(transaction, name);
    if (findShape(transaction, 'seeded', name, migration) === undefined)
      writeHistory(transaction, {
        kind: 'seeded',
        migration,
        shape: storedShape(transaction, space),
      });
    return !isOfBefore(space, record, records);
  }
}

/**
 * Prepares a new replica set to run an old migration that inserts rows.
 *
 * Suppose that migration 1 inserts rows into a space, and migration 2 rebuilds that space in another format. A new
 * replica set starts with the final format, which the rows of migration 1 may not fit. So before migration 1 runs, the
 * space is recreated with the definition that it had back then. The space is recorded as created by migration 1, so
 * that migration 2 does not skip it, and converts it as it did in the other replica sets.
 */
export function restoreSeeded(transaction: Transaction, record: MigrationRecord): MigrationRecord {
  const steps = { ...record.steps };
  for (const { kind, migration, shape } of readHistory(transaction)) {
    if (kind !== 'replayed' || migration !== record.name) continue;
    const space = transaction.space(shape.name);
    if (space !== undefined) {
      if (isOfBefore(space, record, readRecords(transaction)) || transaction.count(shape.name) > 0)
        continue;
      dropSpace(transaction, shape.name);
    }
    createShape(transaction, shape);
    steps[`restore ${JSON.stringify(shape.name)}`] = {
      created: requireSpace(transaction, shape.name).id,
    };
  }
  return { ...record, steps };
}

function keyOf({ id, indexes: [primary] }: SpaceDefinition, tuple: Tuple): readonly unknown[] {
  const key = primary?.parts.map(({ field, type }) => {
    const value = tuple[field] ?? null;
    const plain = plainValue(value);
    const isExact = typeof plain === 'string' && type !== 'uuid';
    return isExact ? exactPart(tuple, field, value) : plain;
  });
  return [id, encode(key ?? [])];
}

function markSeeded(transaction: Transaction, space: SpaceDefinition, tuple: Tuple): void {
  if (transaction.space(SEEDED_SPACE) === undefined) {
    const format = [
      { name: 'space', type: 'unsigned' },
      { name: 'key', type: 'varbinary' },
    ] as const;
    transaction.createSpace(SEEDED_SPACE, { format });
    transaction.createIndex(SEEDED_SPACE, { name: 'primary', parts: ['space', 'key'] });
  }
  transaction.replace(SEEDED_SPACE, keyOf(space, tuple));
}

/** Returns the space if it contains seeded rows: rows that one migration inserted and later ones must still change. */
export function seededSpace(reader: Reader, name: string): SpaceDefinition | undefined {
  const space = reader.space(name);
  if (space === undefined || reader.space(SEEDED_SPACE) === undefined) return undefined;
  return reader.select(SEEDED_SPACE, [space.id], { limit: 1 }).length > 0 ? space : undefined;
}

export function isSeeded(reader: Reader, space: SpaceDefinition, tuple: Tuple): boolean {
  return reader.get(SEEDED_SPACE, keyOf(space, tuple)) !== undefined;
}

/**
 * Implements `remakeSpace` for a space that already has the current definition, by converting only the rows that
 * earlier migrations inserted into it.
 */
export function remakeSeeded(transaction: Transaction, name: string, remake: RemakeRow): void {
  const space = seededSpace(transaction, name);
  if (space === undefined) return;
  const tuples = transaction.select(SEEDED_SPACE, [space.id]).flatMap(([id, key]) => {
    transaction.delete(SEEDED_SPACE, [id, key]);
    return [
      transaction.delete(
        name,
        decodeAs(exactKeys, key as Uint8Array) as Tuple,
        decodeRemembering as TupleDecoder,
      ),
    ].filter((tuple) => tuple !== undefined);
  });
  for (const row of tuples.map((tuple) => toRow(space, tuple))) {
    const remade = remake(row);
    if (remade !== null)
      markSeeded(
        transaction,
        space,
        transaction.insert(name, toTuple(space, keepUnchanged(row, remade))),
      );
  }
}

/**
 * Drops the list of rows that migrations inserted, once all migrations are done. A migration that is added later does
 * not need the list, because it changes all rows of every space that exists by then.
 */
export function forgetSeeded(transaction: Transaction): void {
  if (transaction.space(SEEDED_SPACE) !== undefined) transaction.dropSpace(SEEDED_SPACE);
}
