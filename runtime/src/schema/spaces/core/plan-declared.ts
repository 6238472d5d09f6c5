/**
 * Compares a role's declaration of a space with the stored space, and decides whether to create the space, extend it,
 * leave it as it is, or reject the declaration.
 *
 * During a rollout, both old and new application code run against the same stored space. A declaration is taken to come
 * from older code, and the space is left as it is, in two cases:
 * - The declaration adds nothing. All that it lacks are fields or indexes that a newer declaration has added to the
 *   space.
 * - A migration has changed the space, and the declaring code does not have that migration.
 *
 * Any other difference that is not a pure addition is rejected, and needs a migration.
 */
import { keyAdvice, onlineAdvice, stepsFor } from './advise-change.ts';
import { compareShapes, hasAdditions, named, type ShapeDifference } from './compare-shapes.ts';
import {
  baselineOf,
  newerMigrations,
  pendingMigrations,
  type SchemaState,
} from './schema-state.ts';
import type { SpaceShape } from './space-shape.ts';

export type Verdict = { readonly wanted: SpaceShape } & (
  | { readonly kind: 'current' | 'missing' | 'extend' }
  | { readonly kind: 'older' | 'incompatible'; readonly differences: readonly ShapeDifference[] }
);

/**
 * Decides whether a declared space is created, extended, left as it is or rejected. `known` lists, in order, the
 * migrations in the application code that declares the space.
 */
export function judgeDeclaration(
  state: SchemaState,
  wanted: SpaceShape,
  known: readonly string[],
): Verdict {
  const { name } = wanted;
  const stored = named(state.spaces, name);
  const isMigratedAhead = newerMigrations(state, known).some(({ changed }) =>
    changed.includes(name),
  );
  if (stored === undefined) {
    if (!isMigratedAhead) return { kind: 'missing', wanted };
    return {
      kind: 'older',
      wanted,
      differences: [{ what: 'the space', stored: 'absent', wanted: 'present' }],
    };
  }
  const comparison = compareShapes(stored, wanted);
  const differences = [...comparison.conflicts, ...comparison.surplus];
  if (differences.length === 0 && !hasAdditions(comparison)) return { kind: 'current', wanted };
  if (isMigratedAhead)
    return {
      kind: 'older',
      wanted,
      differences: [...differences, ...compareShapes(wanted, stored).surplus],
    };
  if (differences.length === 0) return { kind: 'extend', wanted };
  const lacksBaseline = compareShapes(baselineOf(state, name) ?? stored, wanted).surplus.length > 0;
  if (comparison.conflicts.length === 0 && !lacksBaseline && !hasAdditions(comparison))
    return { kind: 'older', wanted, differences };
  return { kind: 'incompatible', wanted, differences };
}

/**
 * Returns whether this part of a declared space may be added now. New fields are added before the pending migrations
 * run, because a migration may fill them. New indexes are added afterwards, because a migration may first remove
 * duplicates. Totals count as indexes.
 */
export function mayAdd(
  part: 'space' | 'fields' | 'indexes',
  state: SchemaState,
  wanted: SpaceShape,
  known: readonly string[],
): boolean {
  const verdict = judgeDeclaration(state, wanted, known);
  const pending = pendingMigrations(state, known);
  const stored = named(state.spaces, wanted.name);
  if (stored === undefined)
    return part === 'space' && verdict.kind === 'missing' && pending.length === 0;
  if (part === 'space') return false;
  const { fields, indexes, totals } = compareShapes(stored, wanted);
  if ((part === 'fields' ? fields.length : indexes.length + totals.length) === 0) return false;
  if (pending.length === 0) return verdict.kind === 'extend';
  // Nothing is added while a migration is running, because that migration may be copying the space.
  const isRunning = state.migrations.some((each) => each.state === 'running');
  if (part === 'indexes' || isRunning) return false;
  return (
    verdict.kind === 'extend' ||
    (verdict.kind === 'incompatible' && verdict.differences.every(({ drops }) => drops))
  );
}

/** Returns the fields that can be added online only because they have a constant default. */
export function defaultedAdditions(state: SchemaState, wanted: SpaceShape): readonly string[] {
  const stored = named(state.spaces, wanted.name);
  if (stored === undefined) return [];
  return compareShapes(stored, wanted).fields.flatMap(({ name, missingValue }) =>
    missingValue !== undefined && named(stored.format, name) === undefined ? name : [],
  );
}

/** Returns the shape as if its fields had no defaults, so that a new one that is not nullable needs a migration. */
export function withoutDefaults({ defaults: _defaults, ...shape }: SpaceShape): SpaceShape {
  return shape;
}

/** Returns the shape with only those of its totals that the stored space has too. */
export function withoutNewTotals(state: SchemaState, wanted: SpaceShape): SpaceShape {
  const { totals: declared = [], ...shape } = wanted;
  const stored = named(state.spaces, wanted.name)?.totals ?? [];
  const totals = declared.filter(({ name }) => named(stored, name) !== undefined);
  return totals.length === 0 ? shape : { ...shape, totals };
}

export function showDifferences(
  differences: readonly ShapeDifference[],
  other = 'the code',
): string {
  return differences
    .map(
      ({ what, stored, wanted }) =>
        `${what} is ${stored} in the database and ${wanted} in ${other}`,
    )
    .join('; ');
}

/** Builds the error message for an incompatible declaration, including a migration that would apply it. */
export function explainRefusal(
  wanted: SpaceShape,
  differences: readonly ShapeDifference[],
  migrations: { readonly known: readonly string[]; readonly rehearsed: readonly string[] },
): string {
  const space = wanted.name;
  const problem = `Space "${space}" cannot be changed as it is declared: ${showDifferences(differences)}.`;
  const isOfReference = differences.some(
    ({ isFinal, stored, wanted: declared }) => isFinal && [stored, declared].includes('everywhere'),
  );
  if (isOfReference)
    return `${problem} Restore the declaration, or declare a space with a new name and copy the rows to it with mutations.`;
  if (differences.some(({ isFinal }) => isFinal === true))
    return `${problem}${keyAdvice(wanted, differences)} Stored rows cannot change their buckets. Restore the declaration, or declare a space with a new name and copy the rows to it through crud.`;
  const { known, rehearsed } = migrations;
  const tried =
    rehearsed.length === 0
      ? ''
      : ` That is what remains after ${rehearsed.map((name) => `"${name}"`).join(', ')}.`;
  const name = `${nextPrefix(known.at(-1))}-change-${space.replaceAll(/[^\w.-]/g, '-')}`;
  const steps = stepsFor(wanted, differences).join(' ');
  const online = onlineAdvice(wanted, differences);
  const restore = online === '' ? 'Restore' : 'Otherwise, restore';
  return (
    `${problem}${tried}${online} ${restore} the declaration, or pass this migration to runCluster: ` +
    `defineMigration({ name: '${name}', async up(context) { ${steps} } })`
  );
}

/** Returns a name prefix for a new migration that sorts after the last one, such as `0003` after `0002-add-phone`. */
function nextPrefix(last = '0000'): string {
  const digits = /^\d+/.exec(last)?.[0];
  if (digits === undefined) return last;
  return String(BigInt(digits) + 1n).padStart(digits.length, '0');
}
