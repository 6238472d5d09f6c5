/**
 * Writes the advice for a declaration that cannot be applied. A migration that is pasted as it is printed never loses
 * values: it carries them over, or it throws until its author has completed it.
 */
import { admitsType } from '../../../storage/core/spaces/altered-format.ts';
import type { FieldFormat } from '../../../storage/core/spaces/field-types.ts';
import type { ShapeDifference } from './compare-shapes.ts';
import type { SpaceShape } from './space-shape.ts';

/** Starts the message that an incomplete migration throws. A rehearsal recognizes it. */
export const UNFINISHED = 'This migration is unfinished:';

const IDENTIFIER = /^[a-z_]\w*$/i;

const ADDITION =
  ' A new field needs no migration if it is nullable, or has a constant default and no index.';

/** Returns the sentences that offer changes without a migration, each with a space before it. */
export function onlineAdvice(wanted: SpaceShape, differences: readonly ShapeDifference[]): string {
  const { gone } = movedFields(differences);
  const [first] = gone;
  if (first === undefined) return differences.some(({ isNewField }) => isNewField) ? ADDITION : '';
  const which = gone.length === 1 ? `"${first.name}"` : 'a field';
  const isOptional = ({ isNullable, missingValue }: FieldFormat): boolean =>
    isNullable && missingValue === undefined;
  const needed = gone.every(isOptional) ? '' : ' and a constant default';
  const retire = ` To stop using ${which} without a migration, keep it in the declaration with isRetired: true${needed}.`;
  return renameAdvice(wanted, differences) + retire;
}

/** Offers `storedAs` if the sharding key differs because one of its fields is not stored. */
export function keyAdvice(wanted: SpaceShape, differences: readonly ShapeDifference[]): string {
  const { come } = movedFields(differences);
  const isRenamed = come.some(({ name }) => wanted.shardingKey?.includes(name));
  return isRenamed ? renameAdvice(wanted, differences) : '';
}

function renameAdvice(wanted: SpaceShape, differences: readonly ShapeDifference[]): string {
  const { gone, come } = movedFields(differences);
  const [first, successor] = [gone[0], come[0]];
  if (first === undefined || successor === undefined) return '';
  const unknown = come
    .map(({ name }) => [name, declaredName(wanted, name)] as const)
    .filter(([stored, name]) => stored !== name)
    .map(
      ([stored, name]) =>
        ` Field "${name}" has storedAs: ${quoted(stored)}, but the database has no field of that name.`,
    );
  const pair =
    gone.length === 1 && come.length === 1
      ? `"${first.name}" was renamed to "${declaredName(wanted, successor.name)}"`
      : 'a field was renamed';
  const old = gone.length === 1 ? quoted(first.name) : "'<its name in the database>'";
  const edit =
    unknown.length === come.length
      ? `change that to storedAs: ${old}`
      : `add storedAs: ${old} to the new field`;
  return `${unknown.join('')} If ${pair}, ${edit}, which needs no migration.`;
}

export function stepsFor(
  wanted: SpaceShape,
  differences: readonly ShapeDifference[],
): readonly string[] {
  const space = wanted.name;
  if (differences.every(({ drops }) => drops !== undefined)) {
    const all = differences.flatMap(({ drops = [] }) => drops);
    return [...new Set(all.map(([step, name]) => `await context.${step}('${space}', '${name}');`))];
  }
  const remake = (convert: string): string =>
    `await context.remakeSpace(${space.replaceAll(/\W/g, '_')}Space, ${convert});`;
  const { gone, come } = movedFields(differences);
  const [from, to] = [gone[0], come[0]];
  if (from === undefined) return [remake('(row) => ({ ...row /* , converted fields */ })')];
  // If another field has taken over the name of one that disappears, the function gets that other field's value.
  const readable = gone.filter(({ name }) => !wanted.renames?.some(([, each]) => each === name));
  const isPair = gone.length === 1 && readable.length === 1 && come.length === 1;
  if (isPair && to !== undefined && admitsType(to.type, from.type)) {
    const target = keyOf(declaredName(wanted, to.name));
    return [remake(`({ ${keyOf(from.name)}: value, ...row }) => ({ ...row, ${target}: value })`)];
  }
  const taken = readable.map(({ name }, at) =>
    IDENTIFIER.test(name) ? name : `${quoted(name)}: old${at}`,
  );
  const names = gone.map(({ name }) => name).join(', ');
  const warning = `${UNFINISHED} the next step deletes the values of ${names}. Carry over those that you need, then remove this line.`;
  return [
    `throw new Error(${quoted(warning)});`,
    remake(`({ ${[...taken, '...row'].join(', ')} }) => ({ ...row /* , converted fields */ })`),
  ];
}

/** Returns the stored fields that the declaration lacks, and the declared fields that may have replaced them. */
function movedFields(differences: readonly ShapeDifference[]): {
  readonly gone: readonly FieldFormat[];
  readonly come: readonly FieldFormat[];
} {
  const removals = differences.flatMap(({ removal }) => removal ?? []);
  return { gone: removals.map(({ field }) => field), come: removals[0]?.newFields ?? [] };
}

function declaredName({ renames }: SpaceShape, stored: string): string {
  return renames?.find(([each]) => each === stored)?.[1] ?? stored;
}

function keyOf(name: string): string {
  return IDENTIFIER.test(name) ? name : quoted(name);
}

function quoted(text: string): string {
  return `'${text.replaceAll(/['\\]/g, '\\$&')}'`;
}
