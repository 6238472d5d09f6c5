/**
 * In Tarantool, an index can be stricter about a field than the space's format is. For example, if the format says
 * `any` and an index says `string`, every row must have a string there. Our engine takes types from the format alone,
 * so this module copies the constraints of the indexes into the format.
 */
import { splitPartName } from '../../../storage/core/spaces/index-paths.ts';
import { invalidSchema } from '../../../storage/core/spaces/schema-place.ts';
import { FIELD_NUMBER_MAX, type SpaceDescription } from './schema-description.ts';

type Field = SpaceDescription['format'][number];
type Part = SpaceDescription['indexes'][number]['parts'][number];

/**
 * Returns the space's format, extended by what its indexes require:
 * - If an index refers to field 5 and the format has only 3 fields, `field_4` and `field_5` are added. `field_5` gets
 *   the type of the index part. `field_4` only fills the gap, so it accepts all values.
 * - An indexed field of type `any` or `scalar` gets the type of its index part.
 */
export function completeFormat(place: string, space: SpaceDescription): readonly Field[] {
  const format = [...space.format];
  const undescribed = new Set<number>();
  for (const [indexAt, { parts }] of space.indexes.entries()) {
    for (const [partAt, part] of parts.entries()) {
      const { at, inner } = locatePart(format, part.path);
      while (format.length <= at) {
        undescribed.add(format.length);
        format.push({ name: `field_${format.length + 1}`, type: 'any', is_nullable: true });
      }
      const field = format[at];
      if (field === undefined) continue;
      const isNew = undescribed.delete(at);
      if (inner !== undefined) format[at] = isNew ? containerFor(inner, part, field.name) : field;
      else
        format[at] = isNew
          ? describedBy(part, field.name, `${place}.indexes[${indexAt}].parts[${partAt}]`)
          : narrowedBy(part, field);
    }
  }
  return format;
}

/**
 * Finds the field that a part names, or -1, and the path inside it. Tarantool's ddl module appends the path to the
 * field's name or number, as in `address.city` and `3[*]`. It also writes a dot before a bracket, as in `items.[1]`.
 */
export function locatePart(
  format: readonly { readonly name: string }[],
  path: Part['path'],
): { readonly at: number; readonly inner?: string | undefined } {
  if (typeof path === 'number') return { at: path - 1 };
  const names = format.map(({ name }) => name);
  const named = splitPartName(names, path);
  const [, bare, inBrackets, rest] = /^(?:(\d+)|\[(\d+)\])([.[].*)$/s.exec(path) ?? [];
  const at = named === undefined ? Number(bare ?? inBrackets) - 1 : names.indexOf(named.field);
  const inner = (named === undefined ? rest : named.path)?.replace(/^\.\[/, '[');
  return named !== undefined || at < FIELD_NUMBER_MAX ? { at, inner } : { at: -1 };
}

function containerFor(inner: string, { is_nullable }: Part, name: string): Field {
  const type = /^\[[*\d]/.test(inner) ? 'array' : 'map';
  return {
    name,
    type,
    ...((is_nullable === true || inner.includes('[*]')) && { is_nullable: true }),
  };
}

function describedBy({ path, type, is_nullable }: Part, name: string, place: string): Field {
  if (type === undefined)
    throw invalidSchema(`${place}.type`, `is required, because field ${path} is not in the format`);
  return { name, type, ...(is_nullable === true ? { is_nullable } : {}) };
}

function narrowedBy({ type }: Part, field: Field): Field {
  const isWide = field.type === 'any' || field.type === 'scalar';
  return type !== undefined && isWide ? { ...field, type } : field;
}
