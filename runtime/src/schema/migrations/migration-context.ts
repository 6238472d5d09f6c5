/** Implements `MigrationContext`: the steps with which a migration changes spaces and rows, each exactly once. */

import type { Json } from '../../contract/json.ts';
import { checkOptions, rejectUnknownKeys } from '../../foundation/check-options.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { ChangeRowsOptions, MigrationContext } from '../../roles/api/define-migration.ts';
import type {
  Space,
  SpaceDefinition,
  SpaceRow,
  WriteRowOptions,
} from '../../roles/api/role-context.ts';
import { unknownFieldKeys, unknownIndexKeys, unknownSpaceKeys } from '../../roles/unknown-keys.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import type { StepRecord } from '../../sharding/core/migration-record.ts';
import { createSpaceIn, openSpace } from '../../sharding/spaces/space-access.ts';
import { BUCKET_ID } from '../../storage/core/buckets/sharding-metadata.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { withFields } from '../../storage/core/spaces/altered-format.ts';
import { isOwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import type { SpaceDefinition as StoredSpace } from '../../storage/core/spaces/space-definition.ts';
import { type IndexChange, newIndexesOf } from '../indexes/core/new-indexes.ts';
import { IndexGuard, type IndexGuardOptions } from '../indexes/index-guard.ts';
import { storedShape } from '../spaces/core/space-shape.ts';
import { changeRows } from './change-rows.ts';
import { dropSpace, renameSpace } from './core/space-names.ts';
import { withDeclaration } from './declared-remake.ts';
import { MigrationSteps } from './migration-steps.ts';
import { copySpace, takeCopy } from './remake-space.ts';
import { remakeSeeded, SeedingRows } from './seeded-rows.ts';

export interface MigrationContextOptions extends Pick<IndexGuardOptions, 'others'> {
  readonly name: string;
  readonly instance: MigrationContext['instance'];
  readonly storage: BucketStorage;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** Collects the names that the migration passes to `space`. */
  readonly opened?: Set<string>;
}

/** A migration step that changes the definition of one space. */
interface SpaceStep {
  readonly name: string;
  readonly what: string;
  readonly details?: readonly unknown[];
  /** The indexes that the step defines. */
  readonly defines?: IndexChange;
  readonly unknownKeys?: readonly string[];
  /**
   * Does the slow part of the step before its transaction. Resolves with a cleanup function, which is called whether or
   * not the transaction succeeds.
   */
  readonly prepare?: (space: StoredSpace, key: string) => Promise<() => Promise<void> | void>;
  readonly work: (transaction: MemoryTransaction, space: StoredSpace) => void;
  /**
   * Runs instead of `work` if the space does not exist, or was created after this replica set first saw the migration.
   */
  readonly create?: (transaction: MemoryTransaction) => StepRecord;
}

export function makeMigrationContext(options: MigrationContextOptions): MigrationContext {
  const { instance, logger, storage, signal, clock } = options;
  const steps = new MigrationSteps(options);
  const change = (step: SpaceStep): Promise<void> => changeSpace(steps, step, options);
  return {
    instance,
    logger,
    signal,
    space(name) {
      options.opened?.add(name);
      return { ...openSpace(storage, name), ...seedingWrites(options, name) };
    },
    createSpace: (definition) =>
      change({
        name: definition.name,
        what: 'create-space',
        defines: { kind: 'create', definition },
        unknownKeys: unknownSpaceKeys(definition),
        prepare: () => storage.makeReady(definition.name, { indexes: definition.indexes }),
        work: (transaction) => createSpaceIn(transaction, definition),
        create: (transaction) => createSpaceIfMissing(transaction, definition),
      }),
    alterSpace: (name, fields) =>
      change({
        name,
        what: 'alter-space',
        unknownKeys: unknownFieldKeys(name, fields),
        details: [fields],
        prepare: ({ format }) => storage.makeReady(name, { format: withFields(format, fields) }),
        work: (transaction, { format }) => transaction.alterSpace(name, withFields(format, fields)),
      }),
    createIndex: (name, index) =>
      change({
        name,
        what: 'create-index',
        defines: { kind: 'index', index },
        unknownKeys: unknownIndexKeys(name, index),
        details: [index],
        prepare: () => storage.makeReady(name, { indexes: [index] }),
        work: (transaction) => transaction.createIndex(name, { ...index, ifNotExists: true }),
      }),
    dropIndex: (name, index) =>
      change({
        name,
        what: 'drop-index',
        details: [index],
        work: (transaction, space) => dropIndex(transaction, space, index),
      }),
    dropTotal: (name, total) =>
      change({
        name,
        what: 'drop-total',
        details: [total],
        work(transaction, { totals = [] }) {
          if (totals.some((each) => each.name === total)) transaction.dropTotal(name, total);
        },
      }),
    renameSpace: (name, to) =>
      change({
        name,
        what: 'rename-space',
        details: [to],
        work: (transaction) => {
          requireOwn(to);
          renameSpace(transaction, name, to);
        },
      }),
    dropSpace: (name) =>
      change({ name, what: 'drop-space', work: (transaction) => dropSpace(transaction, name) }),
    remakeSpace: (definition, remake, given) =>
      change({
        name: definition.name,
        what: 'remake-space',
        defines: { kind: 'remake', definition },
        unknownKeys: unknownSpaceKeys(definition),
        prepare: (_space, key) =>
          copySpace(steps, {
            key,
            storage,
            clock,
            signal,
            definition,
            remake: withDeclaration(definition, remake),
            batchSize: batchSizeOf(given),
          }),
        work: (transaction) => takeCopy(transaction, definition.name),
        create(transaction) {
          remakeSeeded(transaction, definition.name, withDeclaration(definition, remake));
          return 'passed';
        },
      }),
    changeRows: (space, changed, given) => {
      const key = steps.keyOf('change-rows', space);
      const walk = { key, clock, signal, space, batchSize: batchSizeOf(given) };
      return changeRows(steps, { ...walk, change: (row, others) => changed(row, others) });
    },
    progress: () => steps.read(({ progress }) => (progress ?? undefined) as Json | undefined),
    saveProgress: (progress) =>
      steps.change((_transaction, record) => ({ ...record, progress: progress })),
  };
}

function batchSizeOf(options: ChangeRowsOptions | undefined): number | undefined {
  checkOptions('this step', options, ['batchSize']);
  return options?.batchSize;
}

function seedingWrites(
  { storage, name: migration }: MigrationContextOptions,
  name: string,
): Pick<Space, 'insert' | 'replace'> {
  const put = (change: 'insert' | 'replace') => (row: SpaceRow, options?: WriteRowOptions) =>
    storage.write(
      (transaction) => new SeedingRows(transaction, migration)[change](name, row),
      options,
    );
  return { insert: put('insert'), replace: put('replace') };
}

async function changeSpace(
  steps: MigrationSteps,
  { name, what, details = [], unknownKeys = [], defines, prepare, work, create }: SpaceStep,
  options: MigrationContextOptions,
): Promise<void> {
  requireOwn(name);
  const key = steps.keyOf(what, name, ...details);
  if (await steps.isOver(key)) return;
  rejectUnknownKeys(unknownKeys);
  if (defines !== undefined) await checkIndexes(steps, { name, defines }, options);
  const found = await steps.read((_record, reader) => steps.find(reader, name));
  const release = found && (await prepare?.(found, key));
  try {
    await steps.once(key, (transaction) => {
      const space = steps.find(transaction, name);
      if (space === undefined) return create?.(transaction) ?? 'passed';
      work(transaction, space);
      return 'done';
    });
  } finally {
    await release?.();
  }
}

/** Rejects a unique index before it is built. A step that skips its space adds none. */
async function checkIndexes(
  steps: MigrationSteps,
  { name, defines }: Required<Pick<SpaceStep, 'name' | 'defines'>>,
  { name: migration, storage, others }: MigrationContextOptions,
): Promise<void> {
  const indexes = await steps.read((_record, reader) => {
    const space = steps.find(reader, name);
    if (space === undefined && reader.space(name) !== undefined) return [];
    return newIndexesOf(defines, space && storedShape(reader, space));
  });
  const guard = new IndexGuard({ storage, others });
  await guard.requireStored(indexes.map((index) => ({ ...index, migration })));
}

/**
 * Creates the space if it does not exist. This is never called for a space that is older than the migration. So if the
 * space exists, it was created later and already has the current format, and the step is recorded as skipped.
 */
function createSpaceIfMissing(
  transaction: MemoryTransaction,
  definition: SpaceDefinition,
): StepRecord {
  const { name } = definition;
  if (transaction.space(name) !== undefined) return 'passed';
  createSpaceIn(transaction, definition);
  return { created: transaction.space(name)?.id ?? 0 };
}

function dropIndex(transaction: MemoryTransaction, space: StoredSpace, index: string): void {
  if (!space.indexes.some(({ name }) => name === index)) return;
  if (index === BUCKET_ID) {
    throw new ClusterError('SCHEMA_CONFLICT', {
      field: 'index',
      message: `The index "${index}" of "${space.name}" cannot be dropped: without it rows would not move with their buckets. Use remakeSpace to restructure the space.`,
    });
  }
  transaction.dropIndex(space.name, index);
}

function requireOwn(space: string): void {
  if (!isOwnSpace(space)) return;
  throw new ClusterError('REQUEST_INVALID', {
    field: 'space',
    message: `Space "${space}" belongs to the runtime, so a migration cannot change it.`,
  });
}
