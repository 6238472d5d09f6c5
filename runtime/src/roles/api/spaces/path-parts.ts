/** Derives the type of an index part with a path, such as `address.city`, from the `of` or `schema` of its field. */
import { ClusterError } from '../../../foundation/errors.ts';
import { didYouMean } from '../../../foundation/suggest.ts';
import type { PathStep } from '../../../storage/core/field-path.ts';
import type { FieldType } from '../../../storage/core/spaces/field-types.ts';
import { parsePartPath, splitPartName } from '../../../storage/core/spaces/index-paths.ts';
import type { PartOptions } from '../../../storage/core/spaces/space-definition.ts';
import {
  ANY_ITEM,
  commonType,
  definitionOf,
  type Found,
  fieldTypeOf,
  memberOf,
  shapeOf,
  stepsOfPath,
  unwrapped,
} from './field-shapes.ts';
import type { FieldSpecs } from './space-declaration.ts';

/** Returns the full options of a part that has a path, or undefined if the part has none. */
export function pathPart(
  place: string,
  given: PartOptions,
  fields: FieldSpecs,
): PartOptions | undefined {
  const isWhole = given.path === undefined && typeof given.field === 'string';
  const part = { ...given, ...(isWhole && splitPartName(Object.keys(fields), given.field)) };
  const spec = Object.hasOwn(fields, part.field) ? fields[part.field] : undefined;
  if (part.path === undefined || spec === undefined) return undefined;
  const path = parsePartPath(part.path);
  // The definition of the index reports an invalid path.
  if (path === undefined) return part;
  const name = `${part.field}${/^[.[]/.test(part.path) ? '' : '.'}${part.path}`;
  const refuse = (why: string): never => {
    throw new ClusterError('REQUEST_INVALID', { field: place, message: `"${name}" ${why}` });
  };
  const found = stepsOfPath(path).reduce(
    (outer, step) => descend(outer, step, refuse),
    shapeOf(typeof spec === 'string' ? { type: spec } : spec),
  );
  const type = part.type ?? typeOf(found, refuse);
  return { isNullable: found.isNullable || part.excludeNull === true, ...part, type };
}

function descend(outer: Found, step: PathStep, refuse: (why: string) => never): Found {
  const members = outer.shapes.map((shape) => memberOf(shape, step));
  const shapes = members.flatMap((member) => member?.shapes ?? []);
  if (shapes.length === 0) refuse(whyMissing(outer, step));
  const isOptional = members.some((member) => member?.isNullable !== false);
  // A missing array gives a multikey index no entries, and so no nil.
  return unwrapped(shapes, step !== ANY_ITEM && (outer.isNullable || isOptional));
}

function whyMissing({ shapes }: Found, step: PathStep): string {
  if (typeof step === 'number') return 'is not in the declaration: there is no such array item.';
  const known = shapes.flatMap((shape) => Object.keys(definitionOf(shape)?.shape ?? {}));
  return `is not in the declaration: there is no key "${step}"${didYouMean(step, known) || '.'}`;
}

function typeOf({ shapes }: Found, refuse: (why: string) => never): FieldType {
  const type = commonType(shapes.map(fieldTypeOf));
  if (type === 'array') refuse('is an array. To index its items, add [*] to the path.');
  if (type === 'map') refuse('is a map. Add one of its keys to the path.');
  if (type === 'any')
    refuse(
      `has no declared type. Give the field a "schema" or "of", or write { field, path, type }.`,
    );
  return type;
}
