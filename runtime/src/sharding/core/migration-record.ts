/** What a replica set remembers of a migration: a row of `_migrations`, changed in the transactions of its steps. */
import type { MigrationView } from '../../contract/migrations.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Tuple, Value } from '../../net/core/values/values.ts';
import type { Reader, Transaction } from '../../storage/core/engine.ts';
import type { FieldOptions, SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';

export const MIGRATION_SPACE = '_migrations';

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
  /** There was nothing to do, or it was done otherwise. */
  | 'passed'
  /** The number of the space. */
  | { readonly created: number }
  /** Behind which place in the primary index a walk through rows goes on, empty at first; without it, it is through. */
  | { readonly rows: number; readonly after?: Uint8Array };

export interface MigrationRecord {
  readonly name: string;
  readonly state: 'pending' | 'running' | 'failed' | 'done';
  /** The highest number of a space when the migration was first known here. */
  readonly newestSpace: number;
  /** ISO 8601. */
  readonly began: string | null;
  readonly ended: string | null;
  readonly error: string | null;
  /** What the migration has stored for itself. */
  readonly progress: Value;
  /** By what was asked for. */
  readonly steps: Readonly<Record<string, StepRecord>>;
  /** Roles wait for it no more, whoever leads. */
  readonly isLong: boolean;
}

export function readRecords(reader: Reader): readonly MigrationRecord[] {
  if (reader.space(MIGRATION_SPACE) === undefined) return [];
  return reader.select(MIGRATION_SPACE, []).map(recordOf);
}

export function writeRecord(transaction: Transaction, record: MigrationRecord): void {
  const { name, state, newestSpace, began, ended, error, progress, steps, isLong } = record;
  const row = [name, state, newestSpace, began, ended, error, progress, steps, isLong];
  transaction.replace(MIGRATION_SPACE, row);
}

/** The leaders after this one know that roles serve while they go on. */
export function recordLong(transaction: Transaction): void {
  for (const record of readRecords(transaction)) {
    if (record.state === 'running') writeRecord(transaction, { ...record, isLong: true });
  }
}

/** Remembers migrations that are new to this replica set, before anything is created in their time. */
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
 * Has a space the form that the migration is to change? One that came later, by the schema or by a role, is in the form
 * of today. What a migration has created is in the form of that one.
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
 * The migrations that the rows here have behind them. Rows only move between replica sets that have the same, or some would
 * never meet a migration, and others meet it twice. Throws while one is not at its end.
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

/** Every migration that the code knows or the replica set remembers, in their order. */
export function viewMigrations(
  known: readonly string[],
  records: readonly MigrationRecord[],
): readonly MigrationView[] {
  const names = [...new Set([...known, ...records.map(({ name }) => name)])].toSorted();
  return names.map((name) => {
    const record = records.find((each) => each.name === name);
    const { state = 'pending', began = null, ended = null, error = null } = record ?? {};
    const steps = Object.values(record?.steps ?? {});
    const rows = steps.reduce((sum, step) => sum + rowsOf(step), 0);
    return { name, state, isKnown: known.includes(name), rows, began, ended, error };
  });
}

function rowsOf(step: StepRecord): number {
  return typeof step === 'object' && 'rows' in step ? step.rows : 0;
}

function recordOf(tuple: Tuple): MigrationRecord {
  const [name, state, newestSpace, began, ended, error, progress, steps, isLong] = tuple;
  const record = { name, state, newestSpace, began, ended, error, progress, steps, isLong };
  return record as unknown as MigrationRecord;
}
