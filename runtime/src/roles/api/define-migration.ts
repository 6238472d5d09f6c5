/**
 * The API for migrations, which change existing data. Each migration runs once in every replica set, on its leader.
 *
 * A migration that is interrupted by a crash or a leader change restarts from the beginning. Its context skips the
 * steps that have already completed, so only the code between the steps must be safe to run twice.
 */
import type { Json } from '../../contract/json.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { FieldOptions, IndexOptions } from '../../storage/core/spaces/space-definition.ts';
import type { AtomicRows, Space, SpaceDefinition, SpaceRow } from './role-context.ts';

export interface ChangeRowsOptions {
  /** The most rows per transaction. A transaction also ends after 50 ms or 1 MiB of rows. Default: 200. */
  readonly batchSize?: number;
}

export type ChangeRow = (row: SpaceRow, others: AtomicRows) => SpaceRow | null | undefined;

/** Returns the row in the new format, or null to drop the row. */
export type RemakeRow = (row: SpaceRow) => SpaceRow | null;

/**
 * The steps that a migration can take. A step is identified by its method and target, and is skipped if it has already
 * completed.
 *
 * A step is also skipped if its space does not exist in this replica set, or if the schema or a role created the space
 * after the migration was deployed here. Such a space is created in its latest format, so it needs no migration.
 *
 * An old migration may still insert rows into such a space, for example initial data. Later steps do change those rows,
 * but no others in the space.
 */
export interface MigrationContext {
  readonly instance: {
    readonly uuid: string;
    readonly name: string;
    readonly replicaSetUuid: string;
  };
  readonly logger: Logger;
  /** Aborts when this instance loses leadership or is about to. The next leader resumes the migration. */
  readonly signal: AbortSignal;
  space(name: string): Space;
  createSpace(definition: SpaceDefinition): Promise<void>;
  /**
   * Adds nullable fields to a space, widens the types of existing fields, or makes them nullable. Fields that are not
   * listed stay unchanged.
   *
   * Rejects with REQUEST_INVALID if the change is unsafe whatever the rows hold, such as a new field that is not
   * nullable. Rejects with TUPLE_INVALID if the change is allowed, but a stored row does not fit the new format.
   */
  alterSpace(name: string, fields: readonly FieldOptions[]): Promise<void>;
  /**
   * Builds an index in batches, while other requests keep running. Rejects with DUPLICATE_KEY if the index is unique
   * and the rows contain duplicates.
   */
  createIndex(space: string, index: IndexOptions): Promise<void>;
  dropIndex(space: string, index: string): Promise<void>;
  /** Drops a total, such as `monthly`, and keeps the rows. If the space still declares it, it is built again afterwards. */
  dropTotal(space: string, total: string): Promise<void>;
  /**
   * Rebuilds a space for a change that `alterSpace` rejects, passing each row through `remake`. Until all rows are
   * copied, reads see the old space, and writes are rejected with SCHEMA_STALE.
   */
  remakeSpace(
    definition: SpaceDefinition,
    remake: RemakeRow,
    options?: ChangeRowsOptions,
  ): Promise<void>;
  /**
   * Renames a space. If a space named `to` already exists, whichever of the two spaces has no rows is dropped, and the
   * other one gets the name `to`. Rejects with SCHEMA_CONFLICT if both contain rows.
   */
  renameSpace(name: string, to: string): Promise<void>;
  dropSpace(name: string): Promise<void>;
  /**
   * Calls `change` for every row, in primary key order. `change` returns the fields to update, null to delete the row,
   * or undefined to keep the row as it is. The primary key cannot be changed. Each row is changed exactly once, even if
   * the migration is interrupted.
   */
  changeRows(space: string, change: ChangeRow, options?: ChangeRowsOptions): Promise<void>;
  /** Returns the value that `saveProgress` last stored in this replica set, or undefined if there is none. */
  progress(): Promise<Json | undefined>;
  saveProgress(progress: Json): Promise<void>;
}

export interface Migration {
  /** A name such as `0002-add-phone`. Migrations run in name order, with numbers compared by value. */
  readonly name: string;
  up(context: MigrationContext): Promise<void> | void;
}

/** Defines a migration. Throws a `TypeError` if its name is invalid. */
export function defineMigration(migration: Migration): Migration {
  if (/^[A-Za-z0-9][A-Za-z0-9_.-]{0,199}$/.test(migration.name)) return migration;
  throw new TypeError(
    `migration name ${JSON.stringify(migration.name)} may only have letters, digits, "_", "-" and ".", at most 200`,
  );
}
