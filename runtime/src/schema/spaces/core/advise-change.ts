/**
 * Writes the advice for a declaration that cannot be applied. A migration that is pasted as it is printed never loses
 * values: it carries them over, or it throws until its author has completed it.
 */
import { admitsType } from '../../../storage/core/spaces/altered-format.ts';
import type { FieldFormat } from '../../../storage/core/spaces/field-types.ts';
import type { ShapeDifference } from './compare-shapes.ts';

/** Starts the message that an incomplete migration throws. A rehearsal recognizes it. */
export const UNFINISHED = 'TODO:';

const IDENTIFIER = /^[a-z_]\w*$/i;

/** Returns the sentences that offer changes without a migration, each with a space before it. */
export function onlineAdvice(differences: readonly ShapeDifference[]): string {
  const { gone, come } = movedFields(differences);
  const [first] = gone;
  if (first === undefined) return '';
  const which = gone.length === 1 ? `"${first.name}"` : 'a field';
  const needed = gone.every(({ isNullable }) => isNullable) ? '' : ' and a constant default';
  const retire = ` To stop using ${which} without a migration, keep it in the declaration with isRetired: true${needed}.`;
  const [successor] = come;
  if (successor === undefined) return retire;
  const pair =
    gone.length === 1 && come.length === 1
      ? `"${first.name}" was renamed to "${successor.name}"`
      : 'a field was renamed';
  const old = gone.length === 1 ? quoted(first.name) : "'<its old name>'";
  return ` If ${pair}, add storedAs: ${old} to the new field, which needs no migration.${retire}`;
}

export function stepsFor(
  space: string,
  differences: readonly ShapeDifference[],
): readonly string[] {
  if (differences.every(({ dropIndexes }) => dropIndexes !== undefined)) {
    const indexes = new Set(differences.flatMap(({ dropIndexes = [] }) => dropIndexes));
    return [...indexes].map((index) => `await context.dropIndex('${space}', '${index}');`);
  }
  const remake = (convert: string): string =>
    `await context.remakeSpace(${space.replaceAll(/\W/g, '_')}Space, ${convert});`;
  const { gone, come } = movedFields(differences);
  const [from, to] = [gone[0], come[0]];
  if (from === undefined) return [remake('(row) => ({ ...row /* , converted fields */ })')];
  if (gone.length === 1 && come.length === 1 && to !== undefined && admitsType(to.type, from.type))
    return [
      remake(`({ ${keyOf(from.name)}: value, ...row }) => ({ ...row, ${keyOf(to.name)}: value })`),
    ];
  const taken = gone.map(({ name }, at) =>
    IDENTIFIER.test(name) ? name : `${quoted(name)}: old${at}`,
  );
  const names = gone.map(({ name }) => name).join(', ');
  const todo = `${UNFINISHED} the next step deletes the values of ${names}. Carry over those that you need, then remove this line.`;
  return [
    `throw new Error(${quoted(todo)});`,
    remake(`({ ${taken.join(', ')}, ...row }) => ({ ...row /* , converted fields */ })`),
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

function keyOf(name: string): string {
  return IDENTIFIER.test(name) ? name : quoted(name);
}

function quoted(text: string): string {
  return `'${text.replaceAll(/['\\]/g, '\\$&')}'`;
}
