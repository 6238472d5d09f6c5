/**
 * Predicts how migrations would change the spaces, by running them against the definitions alone, without rows.
 *
 * A new release starts on a follower first. If it declares a space differently, its migrations must turn the stored
 * space into the declared one. A follower cannot run migrations, so it checks this by prediction. Otherwise, a faulty
 * release would be noticed only when the follower becomes leader.
 */

import { within } from '../../foundation/async/within.ts';
import type { Clock } from '../../foundation/clock.ts';
import { silentLogger } from '../../foundation/logger.ts';
import type { Migration, MigrationContext, RemakeRow } from '../../roles/api/define-migration.ts';
import type { Space, SpaceDefinition } from '../../roles/api/role-context.ts';
import { withFields } from '../../storage/core/spaces/altered-format.ts';
import { type IndexChange, type NewIndex, newIndexesOf } from '../indexes/core/new-indexes.ts';
import type { RowStep } from '../migrations/core/memory-fit.ts';
import { UNFINISHED } from './core/advise-change.ts';
import { named } from './core/compare-shapes.ts';
import type { SpaceOptions, SpaceShape, TotalShape } from './core/space-shape.ts';
import { wantedShape } from './wanted-shape.ts';

const REHEARSAL_LIMIT_MS = 2000;

export interface RehearsalOptions {
  readonly instance: MigrationContext['instance'];
  readonly clock: Clock;
}

/** A `remake` step also has the arguments that the migration passed to `remakeSpace`. */
export type RehearsedStep = RowStep & {
  readonly given?: { readonly definition: SpaceDefinition; readonly remake: RemakeRow };
};

export interface Rehearsal {
  /** The definitions after the migrations. */
  readonly spaces: readonly SpaceShape[];
  /** The steps that remake, rename or drop an existing space, drop an index or a total of it or change its rows, in order. */
  readonly steps: readonly RehearsedStep[];
  /** The unique indexes that the migrations add although sharding cannot enforce them. */
  readonly unenforced: readonly NewIndex[];
  /** Why the migrations must not run, if one still has the reminder or a placeholder that it was printed with. */
  readonly unfinished?: string;
}

/** Returns undefined if a migration reads rows, fails or takes too long. */
export async function rehearseMigrations(
  spaces: readonly SpaceShape[],
  migrations: readonly Migration[],
  { instance, clock }: RehearsalOptions,
): Promise<Rehearsal | undefined> {
  const shapes = new Map(spaces.map((shape) => [shape.name, shape]));
  const abort = new AbortController();
  const { signal } = abort;
  const needsRows = async (): Promise<never> => {
    abort.abort(new Error('a rehearsal has no rows'));
    throw signal.reason;
  };
  const nothing = async (): Promise<undefined> => undefined;
  const space: Space = {
    ...{ insert: nothing, replace: nothing },
    ...{
      update: needsRows,
      delete: needsRows,
      get: needsRows,
      select: needsRows,
      count: needsRows,
      describe: needsRows,
    },
  };
  const context: MigrationContext = {
    ...schemaSteps(shapes),
    ...{ instance, signal, logger: silentLogger, space: () => space },
    ...{ changeRows: nothing, progress: nothing, saveProgress: nothing },
  };
  const steps: RehearsedStep[] = [];
  const unenforced: NewIndex[] = [];
  const notes = { shapes, steps, unenforced };
  let unfinished: Pick<Rehearsal, 'unfinished'> = {};
  const runAll = async (): Promise<void> => {
    for (const migration of migrations) {
      try {
        if (!signal.aborted) await migration.up(noting(context, migration.name, notes));
      } catch (error) {
        const mistake = mistakeOf(error);
        if (mistake === undefined) throw error;
        unfinished = { unfinished: `Migration "${migration.name}" is not complete. ${mistake}` };
        return;
      }
    }
  };
  const hasEnded = await within(clock, REHEARSAL_LIMIT_MS, runAll()).catch(() => false);
  const isKnown = hasEnded && !signal.aborted;
  abort.abort(new Error('the rehearsal is over'));
  return isKnown ? { spaces: [...shapes.values()], steps, unenforced, ...unfinished } : undefined;
}

/** Describes an error that the real run would throw too. Any other may come from the lack of rows. */
function mistakeOf(error: unknown): string | undefined {
  if (error instanceof ReferenceError && error.message.endsWith(' is not defined'))
    return `The variable ${error.message}.`;
  return error instanceof Error && error.message.startsWith(UNFINISHED) ? error.message : undefined;
}

interface Notes {
  readonly shapes: Map<string, SpaceShape>;
  readonly steps: RehearsedStep[];
  readonly unenforced: NewIndex[];
}

/** Returns a context that also appends the steps on existing spaces to `steps`, and their indexes to `unenforced`. */
function noting(
  context: MigrationContext,
  migration: string,
  { shapes, steps, unenforced }: Notes,
): MigrationContext {
  const note = (step: RehearsedStep): void => {
    if (shapes.has(step.space)) steps.push(step);
  };
  const noteIndexes = (space: string, change: IndexChange): void => {
    for (const index of newIndexesOf(change, shapes.get(space)))
      unenforced.push({ ...index, migration });
  };
  return {
    ...context,
    async createSpace(definition) {
      noteIndexes(definition.name, { kind: 'create', definition });
      await context.createSpace(definition);
    },
    async createIndex(space, index) {
      noteIndexes(space, { kind: 'index', index });
      await context.createIndex(space, index);
    },
    changeRows: async (space) => note({ kind: 'change-rows', migration, space }),
    dropIndex(space, index) {
      note({ kind: 'drop-index', migration, space });
      return context.dropIndex(space, index);
    },
    dropTotal(space, total) {
      note({ kind: 'drop-total', migration, space });
      return context.dropTotal(space, total);
    },
    dropSpace(space) {
      note({ kind: 'drop', migration, space });
      return context.dropSpace(space);
    },
    renameSpace(space, to) {
      note({ kind: 'rename', migration, space, to });
      return context.renameSpace(space, to);
    },
    async remakeSpace(definition, remake) {
      noteIndexes(definition.name, { kind: 'remake', definition });
      await context.remakeSpace(definition, remake);
      const space = definition.name;
      const shape = shapes.get(space);
      if (shape) note({ kind: 'remake', migration, space, shape, given: { definition, remake } });
    },
  };
}

type SchemaSteps = Pick<
  MigrationContext,
  | `${'create' | 'alter' | 'remake' | 'rename' | 'drop'}Space`
  | `${'create' | 'drop'}Index`
  | 'dropTotal'
>;

type Totals = readonly TotalShape[];

function schemaSteps(shapes: Map<string, SpaceShape>): SchemaSteps {
  const change = async (
    name: string,
    to: (shape: SpaceShape) => Partial<SpaceOptions>,
    totalsAfter = (before: Totals, _declared: Totals): Totals => before,
  ): Promise<void> => {
    const found = shapes.get(name);
    if (found === undefined) return;
    const { totals: before = [], ...shape } = found;
    // The existing sharding key and function are kept, because no migration step can change them.
    const {
      shardingKey: _key,
      shardingFunction: _function,
      isReference: _isReference,
      totals: declared = [],
      ...changed
    } = wantedShape({ ...shape, ...to(shape) });
    const { shardingKey, shardingFunction, isReference } = shape;
    const sharding = shardingKey &&
      shardingFunction !== undefined && { shardingKey, shardingFunction };
    const totals = totalsAfter(before, declared);
    shapes.delete(name);
    shapes.set(changed.name, {
      ...changed,
      ...sharding,
      ...(isReference && { isReference }),
      ...(totals.length > 0 && { totals }),
    });
  };
  const createIndex: SchemaSteps['createIndex'] = (name, index) =>
    change(name, ({ indexes }) => ({
      indexes: named(indexes, index.name) ? indexes : [...indexes, index],
    }));
  return {
    createIndex,
    async createSpace(definition) {
      if (!shapes.has(definition.name)) shapes.set(definition.name, wantedShape(definition));
      for (const index of definition.indexes) await createIndex(definition.name, index);
    },
    alterSpace: (name, fields) =>
      change(name, ({ format }) => ({ format: withFields(format, fields) })),
    dropIndex: (name, index) =>
      change(name, ({ indexes }) => ({ indexes: indexes.filter((each) => each.name !== index) })),
    dropTotal: (name, total) =>
      change(
        name,
        () => ({}),
        (before) => before.filter((each) => each.name !== total),
      ),
    remakeSpace: (definition) =>
      change(
        definition.name,
        () => ({
          engine: 'memory',
          ack: undefined,
          isSync: false,
          ...definition,
        }),
        (before, declared) => (before.length > 0 ? declared : []),
      ),
    renameSpace: (name, to) => change(name, () => ({ name: to })),
    dropSpace: async (name) => void shapes.delete(name),
  };
}
