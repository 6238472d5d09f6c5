/**
 * Resolves the conditions of a crud query, such as `['>', 'age', 30]`, against a space. For each condition, it finds
 * the compared fields, converts the values to their types, and looks for an index that can serve the condition.
 * Only the conversion is repeated for each call. The rest is remembered for the condition's shape.
 */

import { ClusterError } from '../../../foundation/errors.ts';
import { plainValue } from '../../../net/core/msgpack/decode-exact.ts';
import type { Collation } from '../../../net/core/values/collations.ts';
import { DateTime } from '../../../net/core/values/datetime.ts';
import { Decimal } from '../../../net/core/values/decimal.ts';
import { exactPart } from '../../../net/core/values/remembered.ts';
import {
  compareNumbers,
  isNumeric,
  type Numeric,
  type Value,
} from '../../../net/core/values/values.ts';
import type { Condition, ConditionOperator, Operator } from '../../../storage/core/conditions.ts';
import { type FieldType, fieldValue } from '../../../storage/core/spaces/field-types.ts';
import {
  formatPartPath,
  isMultikey,
  isMultikeyPart,
  type PartPath,
  parsePartPath,
  partName,
  splitPartName,
} from '../../../storage/core/spaces/index-paths.ts';
import { showValue } from '../../../storage/core/spaces/show-value.ts';
import type {
  IndexDefinition,
  IndexPart,
  SpaceDefinition,
} from '../../../storage/core/spaces/space-definition.ts';
import { fieldNumberOf } from '../crud-space.ts';
import type { TextPart } from '../filters/text-filters.ts';
import { valueOfText } from '../text-values.ts';
import { distinctKeys } from './compare-rows.ts';
import { isSamePlace } from './narrow-range.ts';
import { perOwner, ShapeCache } from './shape-cache.ts';

/** What the planner knows of a condition besides its values. */
export interface ConditionShape {
  readonly operator: ConditionOperator;
  readonly operand: string;
  /** The fields that the condition compares, one for each value of a key. */
  readonly parts: readonly IndexPart[];
  /**
   * An index that can serve the condition, or undefined if there is none. It contains all matching rows, ordered by
   * `parts`. A hash index is used only to look up single rows.
   */
  readonly index: IndexDefinition | undefined;
  /**
   * If the condition names an index, the parts of that index that can keep a row out of it, so that it does not match.
   * A part with `excludeNull` must not be nil, and a part with `[*]` needs an item.
   */
  readonly required?: readonly IndexPart[];
}

export interface ResolvedCondition extends ConditionShape {
  /** One key. For `in`, the distinct keys that a row could have, in ascending order. */
  readonly values: readonly Value[];
}

/** The condition of one call. Conditions of the same shape share the object `shape`. */
export interface GivenCondition extends Pick<ResolvedCondition, 'operator' | 'parts' | 'values'> {
  readonly shape: ConditionShape;
}

/** All that the choice of an index depends on in the keys of a condition. */
interface KeyTraits {
  readonly shortest: number;
  readonly longest: number;
  /** Whether some key is empty or starts with nil. */
  readonly startsWithNil: boolean;
  readonly hasNil: boolean;
}

/** A condition with its operand looked up. */
interface Asked extends KeyTraits {
  readonly operator: ConditionOperator;
  readonly operand: string;
  /** The first part that the operand compares, if it is a field or a path. */
  readonly part: IndexPart | undefined;
}

/** A schema change replaces the definition of a space, and so drops its shapes. */
const shapesOf = perOwner((_: SpaceDefinition) => new ShapeCache<ConditionShape>());

/**
 * Resolves each condition against the space. `isReversed` means that rows will be read backwards. A hash index has no
 * order to reverse, so none is chosen for `=` in that case.
 */
export function resolveConditions(
  space: SpaceDefinition,
  conditions: readonly Condition[],
  isReversed: boolean,
): GivenCondition[] {
  if (conditions.length === 0) return [];
  const known = shapesOf(space);
  return conditions.map((condition, position) => {
    const { operator, operand, textType } = condition;
    const keys = givenKeys(condition);
    const { shortest, longest, startsWithNil, hasNil } = traitsOf(keys);
    const steps = [
      operand,
      operator,
      textType,
      isReversed,
      shortest,
      longest,
      startsWithNil,
      hasNil,
    ];
    const shape =
      known.get(steps) ?? known.set(steps, shapeOf(space, condition, isReversed, position));
    if (operator === 'in')
      return {
        operator,
        parts: shape.parts,
        values: listedKeys(space, shape, keys, position),
        shape,
      };
    const { parts, values } = comparedKey(space, shape, condition.values, position);
    if (parts === shape.parts) return { operator, parts, values, shape };
    const retyped = [...steps, ...parts.map(({ type }) => type)];
    const own = known.get(retyped) ?? known.set(retyped, { ...shape, parts });
    return { operator, parts, values, shape: own };
  });
}

/** Adds the conditions to the shape of a query, for a `PlanCache`. */
export function addShapes(steps: unknown[], conditions: readonly GivenCondition[]): unknown[] {
  steps.push(conditions.length);
  // The operand is added so that the cache sees how long it is.
  for (const { shape } of conditions) steps.push(shape, shape.operand);
  return steps;
}

/** Returns the conditions as the planner sees them. */
export function withParameters(
  conditions: readonly GivenCondition[],
  parameters: readonly (readonly Value[])[],
): readonly ResolvedCondition[] {
  return conditions.map(({ shape }, at) => ({ ...shape, values: parameters[at] ?? [] }));
}

/** Returns the shape of a condition whose values have the types of its parts. `position` is for errors. */
export function shapeOf(
  space: SpaceDefinition,
  condition: Condition,
  isReversed: boolean,
  position: number,
): ConditionShape {
  const { operator, operand } = condition;
  const asked = askedBy(condition, withTextType(partNamed(space, operand), condition));
  const { longest } = asked;
  const index = indexFor(space, asked, isReversed);
  const parts = partsOf(space, asked, longest > 1 ? index : undefined);
  if (parts === undefined)
    throw refusal(position, `Space "${space.name}" has no field and no index "${operand}".`);
  if (longest > parts.length) {
    const count = `${parts.length} ${parts.length === 1 ? 'part' : 'parts'}`;
    throw refusal(position, `"${operand}" has ${count}, and ${longest} values were given.`);
  }
  const served = operator === '!=' ? undefined : index;
  const compared = parts.slice(0, longest);
  return { operator, operand, index: served, parts: compared, ...requiredBy(space, asked) };
}

/** Returns the parts that the keys of a condition are compared with. There are none if its operand is unknown. */
export function partsCompared(space: SpaceDefinition, condition: Condition): readonly IndexPart[] {
  const asked = askedBy(condition, partNamed(space, condition.operand));
  return partsOf(space, asked, asked.longest > 1 ? indexFor(space, asked, false) : undefined) ?? [];
}

function askedBy(condition: Condition, part: IndexPart | undefined): Asked {
  const { operator, operand } = condition;
  return { operator, operand, part, ...traitsOf(givenKeys(condition)) };
}

/** Without keys, `shortest` is -1. */
function traitsOf(keys: readonly (readonly unknown[])[]): KeyTraits {
  let shortest = -1;
  let longest = 0;
  let startsWithNil = false;
  let hasNil = false;
  for (const key of keys) {
    if (shortest < 0 || key.length < shortest) shortest = key.length;
    longest = Math.max(longest, key.length);
    startsWithNil ||= key[0] == null;
    for (const value of key) hasNil ||= value == null;
  }
  return { shortest, longest, startsWithNil, hasNil };
}

export function isUntypedPath(part: IndexPart | undefined): boolean {
  return part?.path !== undefined && part.type === 'any';
}

function withTextType(part: IndexPart | undefined, { textType }: Condition): TextPart | undefined {
  return part && textType !== undefined && isUntypedPath(part) ? { ...part, textType } : part;
}

/** Returns the keys of a condition, each as a list of values. Only `in` has more or fewer than one. */
export function givenKeys({ operator, values }: Condition): readonly (readonly unknown[])[] {
  if (operator !== 'in') return [values];
  const keys: (readonly unknown[])[] = [];
  for (let at = 0; at < values.length; at++) {
    const key = values[at];
    keys.push(Array.isArray(key) ? (key as readonly unknown[]) : [exactPart(values, at, key)]);
  }
  return keys;
}

/** Converts a key to the types of the shape's parts. It returns other parts only if a value needs another type. */
function comparedKey(
  space: SpaceDefinition,
  { operator, parts: own }: ConditionShape,
  key: readonly unknown[],
  position: number,
): Pick<ResolvedCondition, 'parts' | 'values'> {
  const bounds = operator !== 'in' && operator !== '!=' && own.length === 1 ? operator : '=';
  let parts = own;
  const values = key.slice() as Value[];
  for (let at = 0; at < key.length; at++) {
    const part = own[at] as IndexPart;
    const exact = exactPart(key, at, key[at]);
    if (isStoredAsIs(part.type, exact)) {
      values[at] = exact;
      continue;
    }
    const value = operator === 'in' ? asInteger(part, exact) : exact;
    requireReadable(part, value, position);
    const compared = comparedPart(part, {
      value,
      bounds,
      position,
      name: partName(space.format, part),
    });
    if (compared.part !== part) parts = parts.with(at, compared.part);
    values[at] = compared.value;
  }
  return { parts, values };
}

function listedKeys(
  space: SpaceDefinition,
  shape: ConditionShape,
  keys: readonly (readonly unknown[])[],
  position: number,
): readonly Value[] {
  const possible: (readonly Value[])[] = [];
  for (const key of keys) {
    const { parts, values } = comparedKey(space, shape, key, position);
    // A value that needed another type, such as 2.5 for an integer field, equals no stored value.
    if (parts === shape.parts) possible.push(values);
  }
  return distinctKeys(shape.parts, possible);
}

function isStoredAsIs(type: FieldType, value: unknown): value is string | number {
  if (type === 'string') return typeof value === 'string' && value.isWellFormed();
  if (!Number.isSafeInteger(value) || Object.is(value, -0)) return false;
  return type === 'integer' || (type === 'unsigned' && (value as number) >= 0);
}

function requireReadable({ textType }: TextPart, value: unknown, position: number): void {
  if (
    textType === undefined ||
    typeof value !== 'string' ||
    valueOfText(textType, value) !== undefined
  )
    return;
  throw refusal(
    position,
    `The path in conditions[${position}] is declared as ${textType}, and cannot be compared with ${showValue(value)}.`,
  );
}

/** An integer field accepts a number beyond 2^53 only as a bigint. */
function asInteger({ type }: IndexPart, given: unknown): unknown {
  const value = type === 'unsigned' || type === 'integer' ? plainValue(given) : undefined;
  const isWide = Number.isInteger(value) && !Number.isSafeInteger(value);
  return isWide ? BigInt(value as number) : given;
}

function requiredBy(
  space: SpaceDefinition,
  { operator, operand, part }: Asked,
): Pick<ResolvedCondition, 'required'> {
  // `!=` also matches the rows that an index leaves out, because an index often has the name of its field.
  if (operator === '!=') return {};
  const named = space.indexes.find(({ name }) => name === operand);
  const parts = named?.parts ?? (part?.path === undefined ? [] : [part]);
  const required = parts.filter((one) => one.excludeNull === true || isMultikeyPart(one));
  return required.length === 0 ? {} : { required };
}

function indexFor(
  space: SpaceDefinition,
  asked: Asked,
  isReversed: boolean,
): IndexDefinition | undefined {
  // A field that is named by a path of one step, such as `[5]`, uses no index.
  const isNamed =
    asked.part?.path !== undefined || fieldNumberOf(space, asked.operand) !== undefined;
  const sought = isNamed ? asked : { ...asked, part: undefined };
  const mayHash = !isReversed || asked.operator !== '=';
  return treeFor(space, sought) ?? (mayHash ? hashFor(space, sought) : undefined);
}

/**
 * Finds a tree index that can serve the condition. If the operand is the name of a tree index, that index is used. If
 * it is a field or a path, the index must start with it and have its collation. It must also contain every row that
 * could match. An index that omits rows with nil (`excludeNull`) or with an empty array (`[*]`) might not.
 */
function treeFor(
  space: SpaceDefinition,
  { operator, operand, part, startsWithNil }: Asked,
): IndexDefinition | undefined {
  const trees = space.indexes.filter(({ type }) => type !== 'hash');
  const named = trees.find(({ name }) => name === operand);
  if (named !== undefined || part === undefined) return named;
  // Nil sorts before every other value, so rows with nil match `<` and `<=`, as well as a comparison with nil. An index
  // that omits such rows (`excludeNull`) cannot serve those conditions.
  const fitsNil = operator.startsWith('<') || startsWithNil;
  return trees.find((index) => {
    const { parts } = index;
    if (!isSamePlace(parts[0], part) || isMultikey(index) !== isMultikeyPart(part)) return false;
    return !parts.some(({ excludeNull }, at) => excludeNull && (at > 0 || fitsNil));
  });
}

/** Finds a hash index for the condition, which must be `=` or `in` with full keys. */
function hashFor(
  space: SpaceDefinition,
  { operator, operand, part, shortest, longest, hasNil }: Asked,
): IndexDefinition | undefined {
  if (operator !== '=' && operator !== 'in') return undefined;
  if (operator === '=' && hasNil) return undefined;
  return space.indexes.find(({ type, name, parts }) => {
    const isNamed = name === operand || (part !== undefined && isSamePlace(parts[0], part));
    const isFull = shortest < 0 || (shortest === parts.length && longest === parts.length);
    return type === 'hash' && isNamed && isFull;
  });
}

function partsOf(
  space: SpaceDefinition,
  { operand, part }: Asked,
  composite: IndexDefinition | undefined,
): readonly IndexPart[] | undefined {
  const index = space.indexes.find(({ name }) => name === operand) ?? composite;
  return index?.parts ?? (part && [part]);
}

/** Resolves an operand as a field name or else as a path, such as `address.city`, or `[5]` for the fifth field. */
export function partNamed(space: SpaceDefinition, operand: string): IndexPart | undefined {
  const named = fieldNumberOf(space, operand);
  if (named !== undefined) return fieldPart(space, named);
  const { steps: [first, ...steps] = [], inItem } = stepsOf(space, operand) ?? {};
  const field = typeof first === 'string' ? fieldNumberOf(space, first) : first;
  if (field === undefined) return undefined;
  const path = formatPartPath({ steps, inItem });
  return path === '' ? fieldPart(space, field) : pathPart(space, field, path);
}

/** A field's name need not be a valid step of a path, as in `home-address.city`. */
function stepsOf({ format }: SpaceDefinition, operand: string): PartPath | undefined {
  const whole = parsePartPath(operand);
  if (whole !== undefined) return whole;
  const split = splitPartName(
    format.map(({ name }) => name),
    operand,
  );
  const rest = parsePartPath(split?.path ?? '');
  return split && rest && { ...rest, steps: [split.field, ...rest.steps] };
}

function fieldPart(space: SpaceDefinition, field: number): IndexPart | undefined {
  const format = space.format[field];
  if (format === undefined) return undefined;
  const { type, isNullable } = format;
  const collation = collationOf(space, field);
  return { field, type, isNullable, ...(collation === undefined ? {} : { collation }) };
}

/** Only an index can give a nested value a type and a collation. The first index that has the path does. */
function pathPart({ indexes }: SpaceDefinition, field: number, path: string): IndexPart {
  const { type = 'any', collation } =
    indexes.flatMap(({ parts }) => parts).find((one) => one.field === field && one.path === path) ??
    {};
  return { field, type, isNullable: true, ...(collation === undefined ? {} : { collation }), path };
}

/**
 * Returns the collation with which to compare a field. Tarantool schemas often declare a collation on an index instead
 * of on the field. So if the field has none, that of the first tree index that starts with the field is used.
 */
function collationOf({ format, indexes }: SpaceDefinition, field: number): Collation | undefined {
  const first = indexes.find(
    ({ type, parts }) =>
      type !== 'hash' && parts[0]?.field === field && parts[0].path === undefined,
  );
  return format[field]?.collation ?? first?.parts[0]?.collation;
}

interface Given {
  readonly value: unknown;
  readonly bounds: Operator;
  /** The position of the condition in the request, for errors. */
  readonly position: number;
  /** The name of the compared field, for errors. */
  readonly name: string;
}

function comparedPart(
  part: IndexPart,
  { value: compared, bounds, position, name }: Given,
): { readonly part: IndexPart; readonly value: Value } {
  if (part.type === 'array' || part.type === 'map')
    throw refusal(position, `"${name}" is of type ${part.type}, which has no order.`);
  const isExact = part.type === 'scalar' || part.type === 'string';
  const { type, value } = typed(part.type, isExact ? compared : plainValue(compared), bounds);
  const isTime = type === 'datetime' && typeof value === 'string';
  const given = isTime ? (DateTime.parse(value) ?? value) : value;
  // An `any` field is compared only with scalars. Arrays and maps have no order, so all would compare as equal.
  const format = { name, type: type === 'any' ? 'scalar' : type, isNullable: true } as const;
  try {
    return {
      part: type === part.type ? part : { ...part, type },
      value: fieldValue(given, format),
    };
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    throw refusal(position, `"${name}" cannot be compared with this value: ${error.message}`);
  }
}

/**
 * Returns the value and the type with which to compare it to a field. A number is converted to the field's integer or
 * decimal type if possible, and is otherwise compared as type `number`.
 */
function typed(
  type: FieldType,
  value: unknown,
  bounds: Operator,
): { readonly type: FieldType; readonly value: unknown } {
  if (type === 'decimal' && (typeof value === 'number' || typeof value === 'bigint')) {
    const decimal = typeof value === 'number' ? Decimal.fromNumber(value) : Decimal.of(value);
    return decimal === undefined ? { type: 'number', value } : { type, value: decimal };
  }
  const isInteger = type === 'unsigned' || type === 'integer';
  if (!isInteger || !isNumeric(value as Value)) return { type, value };
  const whole = wholeBound(value as Numeric, bounds);
  return isWhole(whole, type) ? { type, value: whole } : { type: 'number', value };
}

/** Rounds a bound to the integer that selects the same integers: `> 2.5` becomes `> 2`, and `< 2.5` becomes `< 3`. */
function wholeBound(value: Numeric, bounds: Operator): Numeric {
  if (typeof value === 'bigint') return value;
  const isCeiling = bounds === '>=' || bounds === '<';
  const whole = isCeiling ? ceilingOf(value) : floorOf(value);
  return bounds === '=' && compareNumbers(whole, value) !== 0 ? value : whole;
}

function floorOf(value: number | Decimal): number | bigint {
  return typeof value === 'number' ? Math.floor(value) : value.floor();
}

function ceilingOf(value: number | Decimal): number | bigint {
  return typeof value === 'number' ? Math.ceil(value) : -value.negated().floor();
}

/** Whether an integer field of this type can hold the number. */
function isWhole(value: unknown, type: FieldType): boolean {
  if (typeof value !== 'bigint' && !Number.isSafeInteger(value)) return false;
  const number = value as number | bigint;
  return number >= (type === 'integer' ? -(2n ** 63n) : 0n) && number < 2n ** 64n;
}

function refusal(position: number, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field: `conditions[${position}]`, message });
}
