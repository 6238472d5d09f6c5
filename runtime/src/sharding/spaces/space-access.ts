/** The space API for roles, which converts between the storage's tuples and objects keyed by field name. */

import { rejected } from '../../foundation/async/rejected.ts';
import { checkOptions } from '../../foundation/check-options.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { keepGuard } from '../../foundation/guards/running-code.ts';
import type {
  AtomicRows,
  Space,
  SpaceDefinition,
  WriteRowOptions,
} from '../../roles/api/role-context.ts';
import { BUCKET_ID } from '../../storage/core/buckets/sharding-metadata.ts';
import type { Reader, Transaction } from '../../storage/core/engine.ts';
import type { SpaceName } from '../../storage/core/spaces/own-spaces.ts';
import type { SpacePlan } from '../../storage/index-builds.ts';
import {
  readSharding,
  requireBuckets,
  requireOwnBucket,
  shardingOf,
  storeSharding,
} from '../core/space-sharding.ts';
import {
  describeSpace,
  type RowGuard,
  RowReader,
  requireSpace,
  TransactionRows,
} from './atomic-rows.ts';

/** The part of the storage service that roles depend on. */
export interface SpaceStorage {
  readonly guard?: RowGuard | undefined;
  write<T>(work: (transaction: Transaction) => T, options?: WriteRowOptions): Promise<T>;
  /**
   * Does the slow part of a schema change, such as an index build, while the space stays in use. Returns a function
   * that releases what was built.
   */
  makeReady(space: string, plan: SpacePlan): Promise<() => void>;
  read<T>(
    work: (reader: Reader) => T,
    options?: { readonly consistency?: 'acknowledged' | 'local' },
  ): Promise<T>;
}

/** Implements `RoleContext.atomic`. */
export function atomic<T>(
  storage: SpaceStorage,
  work: (rows: AtomicRows) => T,
  options?: WriteRowOptions,
): Promise<T> {
  try {
    checkOptions('a write', options, ['ack']);
  } catch (error) {
    return rejected(error);
  }
  const guarded = keepGuard(work);
  return storage.write((transaction) => {
    const rows = new TransactionRows(transaction, storage.guard);
    const result = guarded(rows);
    rows.requireCommittable();
    return result;
  }, options);
}

export function openSpace(storage: SpaceStorage, name: string): Space {
  const { guard } = storage;
  const change = <T>(work: (rows: AtomicRows) => T, options?: WriteRowOptions): Promise<T> =>
    atomic(storage, work, options);
  return {
    insert: (row, options) => change((rows) => rows.insert(name, row), options),
    replace: (row, options) => change((rows) => rows.replace(name, row), options),
    update: (key, operations, options) =>
      change((rows) => rows.update(name, key, operations), options),
    delete: (key, options) => change((rows) => rows.delete(name, key), options),
    get: (key, index) =>
      storage.read((reader) => new RowReader(reader, guard).get(name, key, index)),
    select: (options) =>
      storage.read((reader) => new RowReader(reader, guard).select(name, options)),
    count: () => storage.read((reader) => reader.count(name)),
    describe: () => storage.read((reader) => describeSpace(reader, name)),
  };
}

/** Creates the space and all its indexes in one transaction. */
export async function createSpace(
  storage: SpaceStorage,
  definition: SpaceDefinition,
): Promise<void> {
  const { name, indexes } = definition;
  const release = await storage.makeReady(name, { indexes });
  try {
    await storage.write((transaction) => createSpaceIn(transaction, definition));
  } finally {
    release();
  }
}

export function createSpaceIn<Name extends string>(
  transaction: Transaction,
  named: SpaceDefinition & { readonly name: SpaceName<Name> },
): void {
  const definition: SpaceDefinition = named;
  const { name, format, indexes, engine = 'memory', ack, isSync, shardingKey } = definition;
  const { isReference } = definition;
  const isNew = transaction.space(name) === undefined;
  transaction.createSpace(name, { format, engine, ack, isSync, isReference, ifNotExists: true });
  for (const index of indexes) transaction.createIndex(name, { ...index, ifNotExists: true });
  // A space with `bucket_id` must have an index on it, or its rows would be left behind when their buckets move.
  if (format.some((field) => field.name === BUCKET_ID)) {
    const space = requireSpace(transaction, name);
    requireBuckets(name, space);
    if (isNew && indexes[0]?.unique !== 'per-replica-set')
      requireOwnBucket(name, space, shardingKey ?? readSharding(transaction, space)?.key ?? []);
  }
  if (shardingKey !== undefined) keepShardingKey(transaction, { name, isNew, shardingKey });
}

function keepShardingKey(
  transaction: Transaction,
  wanted: {
    readonly name: string;
    readonly isNew: boolean;
    readonly shardingKey: readonly string[];
  },
): void {
  const { name, isNew, shardingKey } = wanted;
  const space = requireSpace(transaction, name);
  const sharding = shardingOf(name, space, { sharding_key: shardingKey });
  if (isNew) {
    if (sharding !== undefined) storeSharding(transaction, name, sharding);
    return;
  }
  const found = readSharding(transaction, space)?.key ?? [];
  if (JSON.stringify(found) === JSON.stringify(shardingKey)) return;
  throw new ClusterError('SCHEMA_CONFLICT', {
    field: `${name}.shardingKey`,
    message:
      `The rows of "${name}" are in the buckets of ${found.join(', ')}, not of ` +
      `${shardingKey.join(', ')}: they would not be found.`,
  });
}
