/** Describes the current definitions of a replica set's spaces, and the migrations that have been recorded there. */
import { z } from 'zod';
import { isBefore, isDeleted } from '../../../sharding/core/migration-order.ts';
import { type MigrationRecord, readRecords } from '../../../sharding/core/migration-record.ts';
import type { Reader } from '../../../storage/core/engine.ts';
import { isOwnSpace } from '../../../storage/core/spaces/own-spaces.ts';
import { historyEntrySchema, readHistory } from './space-history.ts';
import { type SpaceShape, spaceShapeSchema, storedShape } from './space-shape.ts';

const integer = z.union([z.number(), z.bigint()]);

export const schemaStateSchema = z.object({
  spaces: z.array(spaceShapeSchema).readonly(),
  sequences: z
    .array(
      z.object({
        name: z.string(),
        start: integer,
        min: integer,
        max: integer,
        step: integer,
        cycle: z.boolean(),
      }),
    )
    .readonly(),
  history: z.array(historyEntrySchema).readonly(),
  /** The migrations, in the order in which they ran. Version 0.6.0 sorts their names as strings. */
  migrations: z
    .array(
      z.object({
        name: z.string(),
        state: z.string(),
        /** The spaces whose definitions the migration has changed so far, including changes that were skipped here. */
        changed: z.array(z.string()),
        /** The spaces that the migration has created. */
        created: z.array(z.string()),
        /** The spaces that the migration has dropped, renamed or rebuilt. */
        replaced: z.array(z.string()),
      }),
    )
    .readonly(),
});
export type SchemaState = z.infer<typeof schemaStateSchema>;
type MigrationState = SchemaState['migrations'][number];

export function readSchemaState(reader: Reader): SchemaState {
  const spaces = reader.spaces().filter(({ name }) => !isOwnSpace(name));
  return {
    spaces: spaces.map((space) => storedShape(reader, space)),
    sequences: reader.sequences().filter(({ name }) => !isOwnSpace(name)),
    history: readHistory(reader),
    migrations: readRecords(reader).map(migrationState),
  };
}

/** Extracts the kind and the names from the key of a migration step (see `MigrationSteps.keyOf`). */
const SCHEMA_STEP = /^([a-z]+-(?:space|index|total)) ("(?:[^"\\]|\\.)*")(?: ("(?:[^"\\]|\\.)*"))?/;

function migrationState({ name, state, steps }: MigrationRecord): MigrationState {
  const found: MigrationState = { name, state, changed: [], created: [], replaced: [] };
  for (const [key, step] of Object.entries(steps)) {
    const [, kind, first, second] = SCHEMA_STEP.exec(key) ?? [];
    if (kind === undefined || first === undefined) continue;
    const space = JSON.parse(first) as string;
    found.changed.push(space);
    if (kind === 'rename-space' && second !== undefined)
      found.changed.push(JSON.parse(second) as string);
    if (kind === 'create-space' && typeof step === 'object') found.created.push(space);
    if (['drop-space', 'rename-space', 'remake-space'].includes(kind)) found.replaced.push(space);
  }
  return found;
}

/** Returns the migrations in the application's code (`known`) that this replica set has not completed. */
export function pendingMigrations(
  { migrations }: SchemaState,
  known: readonly string[],
): readonly string[] {
  return known.filter(
    (name) => !migrations.some((each) => each.name === name && each.state === 'done'),
  );
}

/**
 * Returns the migrations that this replica set has recorded but that the running code (`known`) lacks, so a newer
 * version must have added them. Old migrations that the developer has deleted are excluded.
 */
export function newerMigrations(
  { migrations }: SchemaState,
  known: readonly string[],
): readonly MigrationState[] {
  const ran = migrations.map(({ name }) => name);
  return migrations.filter(({ name }) => !known.includes(name) && !isDeleted(name, ran, known));
}

/**
 * Returns whether both replica sets have completed the same migrations. Only then can one copy definitions from the
 * other.
 */
export function areEquallyMigrated(a: SchemaState, b: SchemaState): boolean {
  if ([...a.migrations, ...b.migrations].some(({ state }) => state !== 'done')) return false;
  const covers = (one: SchemaState, other: SchemaState): boolean =>
    newerMigrations(
      other,
      one.migrations.map(({ name }) => name),
    ).length === 0;
  return covers(a, b) && covers(b, a);
}

/** The last migration that has changed the definition of a space; empty if there is none. */
export function lastChangeOf({ migrations }: SchemaState, space: string): string {
  return migrations.findLast(({ changed }) => changed.includes(space))?.name ?? '';
}

/**
 * Returns the definition that a space had before fields or indexes were added to it from a role's declaration. Returns
 * undefined if none have been added since the space was created or last changed by a migration.
 */
export function baselineOf(state: SchemaState, space: string): SpaceShape | undefined {
  // Releases up to 0.6.0 recorded a baseline under the last name in string order, even if another migration ran later.
  const changes = state.migrations.filter(({ changed }) => changed.includes(space));
  const last = changes
    .map(({ name }) => name)
    .sort()
    .at(-1);
  return (
    currentBaseline(state, space) ??
    baselines(state, space).find(({ migration }) => migration === last)?.shape
  );
}

/** Returns the baseline that was recorded since the last migration that changed the space. */
export function currentBaseline(state: SchemaState, space: string): SpaceShape | undefined {
  const since = lastChangeOf(state, space);
  const ran = state.migrations.map(({ name }) => name);
  return baselines(state, space).findLast(({ migration }) => !isBefore(migration, since, ran))
    ?.shape;
}

function baselines({ history }: SchemaState, space: string): SchemaState['history'] {
  return history.filter(({ kind, shape }) => kind === 'baseline' && shape.name === space);
}
