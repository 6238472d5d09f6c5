/** Finds the values inside a declared field that JSON writes as strings, such as the datetime in `delivery.due`. */
import { z } from 'zod';
import { DateTime } from '../../../net/core/values/datetime.ts';
import { Decimal } from '../../../net/core/values/decimal.ts';
import type { PathStep } from '../../../storage/core/field-path.ts';
import type { FieldType } from '../../../storage/core/spaces/field-types.ts';
import type { DeclaredSpace } from './define-space.ts';
import {
  definitionOf,
  fieldTypeOf,
  memberOf,
  type Shape,
  shapeOf,
  unwrapped,
} from './field-shapes.ts';
import { fieldSpec } from './stored-space.ts';

const SAMPLES: readonly (readonly [FieldType, unknown])[] = [
  ['datetime', DateTime.of(2_000_000_000)],
  ['decimal', Decimal.of(1n)],
  ['varbinary', Uint8Array.of(1)],
  ['any', '1'],
  ['any', {}],
];

const fieldsBySpace = new WeakMap<DeclaredSpace, ReadonlyMap<string, NestedType>>();
const typesOfOneShape = new WeakMap<object, NestedType>();

export class NestedType {
  /** The type that a string stands for here. It is undefined if the declaration leaves any doubt. */
  readonly type: FieldType | undefined;
  readonly #shapes: readonly Shape[];

  /** Returns the fields that have `of` or `schema`, by their stored names. */
  static fieldsOf(space: DeclaredSpace): ReadonlyMap<string, NestedType> {
    const known = fieldsBySpace.get(space);
    if (known !== undefined) return known;
    const fields = new Map<string, NestedType>();
    for (const [name, given] of Object.entries({ ...space.fields, ...space.retiredFields })) {
      const spec = fieldSpec(given);
      if ((spec.of ?? spec.schema) !== undefined)
        fields.set(spec.storedAs ?? name, NestedType.#of(shapeOf(spec).shapes));
    }
    fieldsBySpace.set(space, fields);
    return fields;
  }

  static #of(shapes: readonly Shape[]): NestedType {
    const [shape] = shapes;
    if (shapes.length !== 1 || typeof shape !== 'object') return new NestedType(shapes);
    const type = typesOfOneShape.get(shape) ?? new NestedType(shapes);
    typesOfOneShape.set(shape, type);
    return type;
  }

  private constructor(shapes: readonly Shape[]) {
    this.#shapes = [...new Set(shapes.flatMap(sidesOf))];
    const [type, other] = new Set(this.#shapes.flatMap(typesOfText));
    this.type = other === undefined && type !== 'any' ? type : undefined;
  }

  /** Returns the type of a map's key or an array's item, or undefined if nothing is declared there. */
  at(step: PathStep): NestedType | undefined {
    const shapes = this.#shapes.flatMap((shape) => memberOf(shape, step)?.shapes ?? []);
    return shapes.every((shape) => shape === 'any') ? undefined : NestedType.#of(shapes);
  }

  /** Leaves the members of a union whose literals, such as a discriminator, fit the map. */
  narrowedTo(map: Readonly<Record<string, unknown>>): NestedType {
    if (this.#shapes.length === 1) return this;
    const fits = (shape: Shape): boolean =>
      Object.entries(definitionOf(shape)?.shape ?? {}).every(
        ([key, member]) =>
          map[key] === undefined ||
          (member as z.ZodType)._zod.values?.has(map[key] as string) !== false,
      );
    return NestedType.#of(this.#shapes.filter(fits));
  }

  /** Whether a JSON number is a valid value as it is, so that it must not become a decimal. */
  get allowsNumbers(): boolean {
    return this.#shapes.some((shape) => fieldTypeOf(shape) === 'number');
  }
}

/** Removes wrappers, and replaces a union or an intersection with its members. */
function sidesOf(given: Shape): readonly Shape[] {
  return unwrapped([given], false).shapes.flatMap((shape) => {
    const { left, right } = definitionOf(shape) ?? {};
    return left === undefined || right === undefined ? [shape] : [left, right].flatMap(sidesOf);
  });
}

/** Returns the type that a string stands for in a shape, or nothing if JSON never writes its values as strings. */
function typesOfText(shape: Shape): readonly FieldType[] {
  const kind = definitionOf(shape)?.type;
  if (kind === 'bigint') return ['integer'];
  const type = fieldTypeOf(shape);
  if (kind === 'custom' && type === 'any') return [typeOfCustom(shape as z.ZodType)];
  const isNumber = kind !== undefined && type === 'number';
  return isNumber || ['boolean', 'array', 'map'].includes(type) ? [] : [type];
}

/** `z.instanceof` and `z.custom` name no type, so they are asked which one they accept. */
function typeOfCustom(schema: z.ZodType): FieldType {
  const [accepted, other] = SAMPLES.filter(([, sample]) => {
    try {
      return z.safeParse(schema, sample).success;
    } catch {
      return false;
    }
  });
  return accepted === undefined || other !== undefined ? 'any' : accepted[0];
}
