/**
 * Reads and writes a replica set's record of each schema migration. A record is a row of the `_migrations` space. It is
 * updated in the same transaction as each step of the migration, so an interrupted migration resumes where it stopped.
 */

import type { MigrationView } from '../../contract/admin/migrations.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Tuple, Value } from '../../net/core/values/values.ts';
import type { Reader, Transaction } from '../../storage/core/engine.ts';
import type { OwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import type { FieldOptions, SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { compareNames, inRunOrder } from './migration-order.ts';

export const MIGRATION_SPACE = '_migrations' satisfies OwnSpace;

const format: readonly FieldOptions[] = [
  { name: 'name', type: 'string' },
  { name: 'state', type: 'string' },
  { name: 'newest_space', type: 'unsigned' },
  { name: 'began', type: 'string', isNullable: true },
  { name: 'ended', type: 'string', isNullable: true },
  { name: 'error', type: 'string', isNullable: true },
  { name: 'progress', type: 'any' },
  { name: 'steps', type: 'map' },
  { name: 'is_long', type: 'boolean' },
];

export type StepRecord =
  | 'done'
  /** The step had nothing to do, or its change had already been made in another way. */
  | 'passed'
  /** The step created the space with this id. */
  | { readonly created: number }
  /**
   * The step scans rows. `after` is the position in the primary index at which the scan resumes. It is empty before the
   * scan starts, and absent once the scan has finished.
   */
  | { readonly rows: number; readonly after?: Uint8Array };

export interface MigrationRecord {
  readonly name: string;
  readonly state: 'pending' | 'running' | 'failed' | 'done';
  /** The highest space id at the time when this replica set first saw the migration. */
  readonly newestSpace: number;
  /** When the migration began on this replica set, as an ISO 8601 timestamp, or null if it has not begun. */
  readonly began: string | null;
  /** When the migration failed or was completed. Completed migrations are ordered by this time. */
  readonly ended: string | null;
  readonly error: string | null;
  /** A value that the migration's own code has saved, so that it can resume after an interruption. */
  readonly progress: Value;
  /** The state of each step. The key is the step's kind and arguments, such as `change-rows "books"`. */
  readonly steps: Readonly<Record<string, StepRecord>>;
  /**
   * True if the migration has run for so long that roles serve requests without waiting for it to finish. The flag is
   * stored, so that later leaders do not wait either.
   */
  readonly isLong: boolean;
}

/** Returns the records in the order in which their migrations ran, followed by the others in name order. */
export function readRecords(reader: Reader): readonly MigrationRecord[] {
  if (reader.space(MIGRATION_SPACE) === undefined) return [];
  const records = reader.select(MIGRATION_SPACE, []).map(recordOf);
  const open = records.filter(({ state }) => state !== 'done');
  open.sort((a, b) => compareNames(a.name, b.name));
  return inRunOrder([...records.filter(({ state }) => state === 'done'), ...open]);
}

export function writeRecord(transaction: Transaction, record: MigrationRecord): void {
  const { name, state, newestSpace, began, ended, error, progress, steps, isLong } = record;
  const row = [name, state, newestSpace, began, ended, error, progress, steps, isLong];
  transaction.replace(MIGRATION_SPACE, row);
}

/** Returns steps that record which spaces a migration's own code has used, so that older rows are not restored into them. */
export function usedSpaces(names: Iterable<string>): Record<string, StepRecord> {
  return Object.fromEntries(
    [...names].map((name) => [`use-space ${JSON.stringify(name)}`, 'passed']),
  );
}

/** Sets `isLong` on the running migrations, so that later leaders start roles without waiting for them to finish. */
export function recordLong(transaction: Transaction): void {
  for (const record of readRecords(transaction)) {
    if (record.state === 'running') writeRecord(transaction, { ...record, isLong: true });
  }
}

/**
 * Adds a record for each migration that this replica set has not seen yet. Each record notes which spaces exist now,
 * because those have the old schema and need the migration. This must therefore run before the new application code
 * creates any space.
 */
export function recordNew(transaction: Transaction, names: readonly string[]): void {
  transaction.createSpace(MIGRATION_SPACE, { format, ifNotExists: true });
  transaction.createIndex(MIGRATION_SPACE, { name: 'name', parts: ['name'], ifNotExists: true });
  const newestSpace = Math.max(...transaction.spaces().map(({ id }) => id));
  const known = readRecords(transaction).map(({ name }) => name);
  for (const name of names.filter((each) => !known.includes(each))) {
    const nothing = { began: null, ended: null, error: null, progress: null, steps: {} };
    writeRecord(transaction, { name, state: 'pending', newestSpace, ...nothing, isLong: false });
  }
}

/**
 * Returns whether the migration applies to the space. It applies to spaces that existed when this replica set first saw
 * the migration, and to spaces that a migration created. Any other space was created later, by a role or from the
 * application's declared schema, and so already has the current schema.
 */
export function isOfBefore(
  { id }: SpaceDefinition,
  record: MigrationRecord,
  all: readonly MigrationRecord[],
): boolean {
  if (id <= record.newestSpace) return true;
  return all.some(({ steps }) =>
    Object.values(steps).some(
      (step) => typeof step === 'object' && 'created' in step && step.created === id,
    ),
  );
}

/**
 * Returns the names of the migrations applied here, and throws if one is unfinished. Buckets move only between replica
 * sets that have applied the same migrations. Otherwise moved rows could skip a migration or get it twice.
 */
export function requireMigrated(reader: Reader): readonly string[] {
  const records = readRecords(reader);
  const open = records.find(({ state }) => state !== 'done');
  if (open === undefined) return records.map(({ name }) => name);
  const { name, error } = open;
  const why = error === null ? '' : ` (${error})`;
  throw new ClusterError('STATE_FORBIDS', {
    message: `Rows stay in their replica set until the migration "${name}" is done on both sides${why}.`,
  });
}

/** Lists every migration that the code defines or the replica set has recorded. Those yet to run follow `known`. */
export function viewMigrations(
  known: readonly string[],
  records: readonly MigrationRecord[],
): readonly MigrationView[] {
  const names = [...new Set([...known, ...records.map(({ name }) => name)])];
  const views = names.map((name) => {
    const record = records.find((each) => each.name === name);
    const { state = 'pending', began = null, ended = null, error = null } = record ?? {};
    const steps = Object.values(record?.steps ?? {});
    const rows = steps.reduce((sum, step) => sum + rowsOf(step), 0);
    return { name, state, isKnown: known.includes(name), rows, began, ended, error };
  });
  return inRunOrder(views);
}

function rowsOf(step: StepRecord): number {
  return typeof step === 'object' && 'rows' in step ? step.rows : 0;
}

function recordOf(tuple: Tuple): MigrationRecord {
  const [name, state, newestSpace, began, ended, error, progress, steps, isLong] = tuple;
  const record = { name, state, newestSpace, began, ended, error, progress, steps, isLong };
  return record as unknown as MigrationRecord;
}
