/**
 * Resolves the conditions of a crud query, such as `['>', 'age', 30]`, against a space. For each condition, it finds
 * the compared fields, converts the values to their types, and looks for an index that can serve the condition.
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

export interface ResolvedCondition {
  readonly operator: ConditionOperator;
  readonly operand: string;
  /** The fields that the condition compares, one for each value of a key. */
  readonly parts: readonly IndexPart[];
  /** One key. For `in`, the distinct keys that a row could have, in ascending order. */
  readonly values: readonly Value[];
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

/** A condition with its operand looked up. */
interface Asked {
  readonly operator: ConditionOperator;
  readonly operand: string;
  /** The first part that the operand compares, if it is a field or a path. */
  readonly part: IndexPart | undefined;
  readonly keys: readonly (readonly unknown[])[];
}

/**
 * Resolves each condition against the space. `isReversed` means that rows will be read backwards. A hash index has no
 * order to reverse, so none is chosen for `=` in that case.
 */
export function resolveConditions(
  space: SpaceDefinition,
  conditions: readonly Condition[],
  isReversed: boolean,
): readonly ResolvedCondition[] {
  return conditions.map((condition, position) => {
    const { operator, operand } = condition;
    const field = `conditions[${position}]`;
    const keys = givenKeys(condition);
    const part = withTextType(partNamed(space, operand), condition);
    const asked = { operator, operand, keys, part };
    const index = indexFor(space, asked, isReversed);
    const length = keys.reduce((most, key) => Math.max(most, key.length), 0);
    const parts = partsOf(space, asked, length > 1 ? index : undefined);
    if (parts === undefined)
      throw refusal(field, `Space "${space.name}" has no field and no index "${operand}".`);
    if (length > parts.length) {
      const count = `${parts.length} ${parts.length === 1 ? 'part' : 'parts'}`;
      throw refusal(field, `"${operand}" has ${count}, and ${length} values were given.`);
    }
    const compared = comparedKeys(space, parts.slice(0, length), asked, field);
    const served = operator === '!=' ? undefined : index;
    return { operator, operand, index: served, ...compared, ...requiredBy(space, asked) };
  });
}

/** Returns the parts that the keys of a condition are compared with. There are none if its operand is unknown. */
export function partsCompared(space: SpaceDefinition, condition: Condition): readonly IndexPart[] {
  const { operator, operand } = condition;
  const asked = { operator, operand, keys: givenKeys(condition), part: partNamed(space, operand) };
  const isComposite = asked.keys.some(({ length }) => length > 1);
  return partsOf(space, asked, isComposite ? indexFor(space, asked, false) : undefined) ?? [];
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
  return Array.from(values, (key, at) =>
    Array.isArray(key) ? (key as readonly unknown[]) : [exactPart(values, at, key)],
  );
}

function comparedKeys(
  space: SpaceDefinition,
  parts: readonly IndexPart[],
  { operator, keys }: Asked,
  field: string,
): Pick<ResolvedCondition, 'parts' | 'values'> {
  const isBound = operator !== 'in' && operator !== '!=' && parts.length === 1;
  const bounds = isBound ? operator : '=';
  const compared = keys.map((key) =>
    Array.from(key, (given, at) => {
      const part = parts[at] as IndexPart;
      const exact = exactPart(key, at, given);
      const value = operator === 'in' ? asInteger(part, exact) : exact;
      requireReadable(part, value, field);
      return comparedPart(part, { value, bounds, field, name: partName(space.format, part) });
    }),
  );
  if (operator !== 'in') {
    const [key = []] = compared;
    return { parts: key.map(({ part }) => part), values: key.map(({ value }) => value) };
  }
  // A value that needed another type, such as 2.5 for an integer field, equals no stored value.
  const possible = compared
    .filter((key) => key.every(({ part }, at) => part === parts[at]))
    .map((key) => key.map(({ value }) => value));
  return { parts, values: distinctKeys(parts, possible) };
}

function requireReadable({ textType }: TextPart, value: unknown, field: string): void {
  if (
    textType === undefined ||
    typeof value !== 'string' ||
    valueOfText(textType, value) !== undefined
  )
    return;
  throw refusal(
    field,
    `The path in ${field} is declared as ${textType}, and cannot be compared with ${showValue(value)}.`,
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
  { operator, operand, part, keys }: Asked,
): IndexDefinition | undefined {
  const trees = space.indexes.filter(({ type }) => type !== 'hash');
  const named = trees.find(({ name }) => name === operand);
  if (named !== undefined || part === undefined) return named;
  // Nil sorts before every other value, so rows with nil match `<` and `<=`, as well as a comparison with nil. An index
  // that omits such rows (`excludeNull`) cannot serve those conditions.
  const fitsNil = operator.startsWith('<') || keys.some((key) => (key[0] ?? null) === null);
  return trees.find((index) => {
    const { parts } = index;
    if (!isSamePlace(parts[0], part) || isMultikey(index) !== isMultikeyPart(part)) return false;
    return !parts.some(({ excludeNull }, at) => excludeNull && (at > 0 || fitsNil));
  });
}

/** Finds a hash index for the condition, which must be `=` or `in` with full keys. */
function hashFor(
  space: SpaceDefinition,
  { operator, operand, part, keys }: Asked,
): IndexDefinition | undefined {
  if (operator !== '=' && operator !== 'in') return undefined;
  if (operator === '=' && keys[0]?.some((value) => (value ?? null) === null)) return undefined;
  return space.indexes.find(({ type, name, parts }) => {
    const isNamed = name === operand || (part !== undefined && isSamePlace(parts[0], part));
    return type === 'hash' && isNamed && keys.every(({ length }) => length === parts.length);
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
  /** The path of the condition in the request, for errors. */
  readonly field: string;
  /** The name of the compared field, for errors. */
  readonly name: string;
}

function comparedPart(
  part: IndexPart,
  { value: compared, bounds, field, name }: Given,
): { readonly part: IndexPart; readonly value: Value } {
  if (part.type === 'array' || part.type === 'map')
    throw refusal(field, `"${name}" is of type ${part.type}, which has no order.`);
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
    throw refusal(field, `"${name}" cannot be compared with this value: ${error.message}`);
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

function refusal(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
