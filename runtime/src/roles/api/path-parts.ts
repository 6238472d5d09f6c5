/** Derives the type of an index part with a path, such as `address.city`, from the `of` or `schema` of its field. */
import type { z } from 'zod';
import { ClusterError } from '../../foundation/errors.ts';
import { didYouMean } from '../../foundation/suggest.ts';
import type { PathStep } from '../../storage/core/field-path.ts';
import { type FieldType, isIndexable } from '../../storage/core/spaces/field-types.ts';
import { parsePartPath, splitPartName } from '../../storage/core/spaces/index-paths.ts';
import type { PartOptions } from '../../storage/core/spaces/space-definition.ts';
import type { AnySchema, FieldSpec, FieldSpecs } from './space-declaration.ts';

/** What a declaration says about a value: a type, a zod schema, or the type of a container and of its items. */
type Shape = FieldType | AnySchema | { readonly type: FieldType; readonly of: Shape };

/** The shapes that a value can have. There are several after a union. */
interface Found {
  readonly shapes: readonly Shape[];
  readonly isNullable: boolean;
}

/** The members of zod's definitions that are read here. */
interface Definition {
  readonly type: z.core.$ZodTypeDef['type'];
  readonly innerType?: AnySchema;
  readonly in?: AnySchema;
  readonly getter?: () => AnySchema;
  readonly options?: readonly AnySchema[];
  readonly shape?: Readonly<Record<string, AnySchema>>;
  readonly catchall?: AnySchema;
  readonly valueType?: AnySchema;
  readonly element?: AnySchema;
  readonly items?: readonly AnySchema[];
  readonly values?: readonly unknown[];
  readonly entries?: Readonly<Record<string, unknown>>;
}

const ANY_ITEM = -1;
/** A row is stored as it was given, so a nested default does not fill its value. */
const OPTIONAL: readonly string[] = ['optional', 'nullable', 'default', 'prefault', 'catch'];
const NOTHING: readonly string[] = ['null', 'undefined', 'never'];
/** Every number gets the type `number`, so that relaxing `z.int()` does not change the stored index. */
const TYPES: Readonly<Record<string, FieldType>> = {
  string: 'string',
  template_literal: 'string',
  number: 'number',
  bigint: 'number',
  boolean: 'boolean',
  object: 'map',
  record: 'map',
  array: 'array',
  tuple: 'array',
};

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
  const steps = [...path.steps, ...(path.inItem === undefined ? [] : [ANY_ITEM, ...path.inItem])];
  const found = steps.reduce(
    (outer, step) => descend(outer, step, refuse),
    shapeOf(typeof spec === 'string' ? { type: spec } : spec),
  );
  const type = part.type ?? typeOf(found, refuse);
  return { isNullable: found.isNullable || part.excludeNull === true, ...part, type };
}

function shapeOf({ type, of, schema, isNullable = false }: FieldSpec): Found {
  const shape = schema ?? (of === undefined ? type : { type, of });
  return unwrapped([shape], isNullable || type === 'any');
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

function memberOf(shape: Shape, step: PathStep): Found | undefined {
  const type = fieldTypeOf(shape);
  if (type === 'any') return { shapes: ['any'], isNullable: false };
  if (type !== (typeof step === 'number' ? 'array' : 'map')) return undefined;
  if (typeof shape === 'string') return { shapes: ['any'], isNullable: false };
  if ('of' in shape) return { shapes: [shape.of], isNullable: true };
  return schemaMember(definitionOf(shape) as Definition, step);
}

function schemaMember(definition: Definition, step: PathStep): Found | undefined {
  const { shape = {}, items = [] } = definition;
  if (step === ANY_ITEM && items.length > 0) return { shapes: items, isNullable: false };
  const own = typeof step === 'number' ? items[step] : Object.hasOwn(shape, step) && shape[step];
  if (typeof own === 'object') return { shapes: [own], isNullable: false };
  return otherMember(definition);
}

function otherMember({ element, valueType, catchall }: Definition): Found | undefined {
  const other = element ?? valueType ?? catchall;
  if (other === undefined || definitionOf(other)?.type === 'never') return undefined;
  return { shapes: [other], isNullable: true };
}

/** Removes wrappers such as `optional`, and replaces a union with its members. */
function unwrapped(given: readonly Shape[], wasNullable: boolean): Found {
  const [left, shapes] = [[...given], [] as Shape[]];
  let isNullable = wasNullable;
  for (let shape = left.pop(); shape !== undefined; shape = left.pop()) {
    const definition = definitionOf(shape);
    const type = definition?.type ?? '';
    const inner = definition && innerOf(definition);
    isNullable ||= OPTIONAL.includes(type) || NOTHING.includes(type);
    if (inner !== undefined) left.push(...inner);
    else if (!NOTHING.includes(type)) shapes.push(shape);
  }
  return { shapes, isNullable };
}

function innerOf(definition: Definition): readonly AnySchema[] | undefined {
  const inner = definition.innerType ?? definition.in ?? definition.getter?.();
  return inner === undefined ? definition.options : [inner];
}

function definitionOf(shape: Shape): Definition | undefined {
  if (typeof shape === 'string' || !('_zod' in shape)) return undefined;
  return (shape as z.ZodType)._zod.def;
}

function fieldTypeOf(shape: Shape): FieldType {
  if (typeof shape === 'string') return shape;
  if ('of' in shape) return shape.type;
  const { type, values, entries } = definitionOf(shape) as Definition;
  const listed = values ?? (entries && Object.values(entries));
  if (listed === undefined) return TYPES[type] ?? 'any';
  return commonType(listed.map((value) => TYPES[typeof value] ?? 'any'));
}

function commonType(types: readonly FieldType[]): FieldType {
  const [first = 'any'] = types;
  if (types.every((type) => type === first)) return first;
  return types.every(isIndexable) ? 'scalar' : 'any';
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
