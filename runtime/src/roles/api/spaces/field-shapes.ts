/** Reads what the `of` or `schema` of a declared field says about the values inside it. */
import type { z } from 'zod';
import type { PathStep } from '../../../storage/core/field-path.ts';
import { type FieldType, isIndexable } from '../../../storage/core/spaces/field-types.ts';
import type { PartPath } from '../../../storage/core/spaces/index-paths.ts';
import type { AnySchema, FieldSpec } from './space-declaration.ts';

/** What a declaration says about a value: a type, a zod schema, or the type of a container and of its items. */
export type Shape = FieldType | AnySchema | { readonly type: FieldType; readonly of: Shape };

/** The shapes that a value can have. There are several after a union. */
export interface Found {
  readonly shapes: readonly Shape[];
  readonly isNullable: boolean;
}

/** The members of zod's definitions that are read here. */
interface Definition {
  readonly type: z.core.$ZodTypeDef['type'];
  readonly innerType?: AnySchema;
  readonly in?: AnySchema;
  readonly out?: AnySchema;
  readonly left?: AnySchema;
  readonly right?: AnySchema;
  /** The schemas of `value-schemas.ts` name their type here. */
  readonly params?: { readonly valueType?: FieldType };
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

/** The step that stands for `[*]`. */
export const ANY_ITEM = -1;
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

export function stepsOfPath({ steps, inItem }: PartPath): readonly PathStep[] {
  return inItem === undefined ? steps : [...steps, ANY_ITEM, ...inItem];
}

export function shapeOf({ type, of, schema, isNullable = false }: FieldSpec): Found {
  const shape = schema ?? (of === undefined ? type : { type, of });
  return unwrapped([shape], isNullable || type === 'any');
}

export function memberOf(shape: Shape, step: PathStep): Found | undefined {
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
export function unwrapped(given: readonly Shape[], wasNullable: boolean): Found {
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
  const { out } = definition;
  if (out !== undefined && definitionOf(out)?.params?.valueType !== undefined) return [out];
  const inner = definition.innerType ?? definition.in ?? definition.getter?.();
  return inner === undefined ? definition.options : [inner];
}

export function definitionOf(shape: Shape): Definition | undefined {
  if (typeof shape === 'string' || !('_zod' in shape)) return undefined;
  return (shape as z.ZodType)._zod.def;
}

export function fieldTypeOf(shape: Shape): FieldType {
  if (typeof shape === 'string') return shape;
  if ('of' in shape) return shape.type;
  const { type, values, entries, params } = definitionOf(shape) as Definition;
  if (params?.valueType !== undefined) return params.valueType;
  const listed = values ?? (entries && Object.values(entries));
  if (listed === undefined) return TYPES[type] ?? 'any';
  return commonType(listed.map((value) => TYPES[typeof value] ?? 'any'));
}

export function commonType(types: readonly FieldType[]): FieldType {
  const [first = 'any'] = types;
  if (types.every((type) => type === first)) return first;
  return types.every(isIndexable) ? 'scalar' : 'any';
}
