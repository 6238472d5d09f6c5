/**
 * Resolves the conditions of a crud query, such as `['>', 'age', 30]`, against a space. For each condition, it finds
 * the compared fields, converts the values to their types, and looks for an index that can serve the condition.
 */

import { ClusterError } from '../../foundation/errors.ts';
import { plainValue } from '../../net/core/msgpack/decode-exact.ts';
import type { Collation } from '../../net/core/values/collations.ts';
import { DateTime } from '../../net/core/values/datetime.ts';
import { Decimal } from '../../net/core/values/decimal.ts';
import { exactPart } from '../../net/core/values/remembered.ts';
import {
  compareNumbers,
  isNumeric,
  type Numeric,
  type Value,
} from '../../net/core/values/values.ts';
import type { Condition, Operator } from '../../storage/core/conditions.ts';
import { type PathStep, parseFieldPath } from '../../storage/core/field-path.ts';
import { type FieldType, fieldValue } from '../../storage/core/spaces/field-types.ts';
import type {
  IndexDefinition,
  IndexPart,
  SpaceDefinition,
} from '../../storage/core/spaces/space-definition.ts';
import { fieldNumberOf } from './crud-space.ts';
import type { ComparedPart } from './row-filters.ts';

export interface ResolvedCondition {
  readonly operator: Operator;
  readonly operand: string;
  /** The fields that the condition compares, one for each of `values`. */
  readonly parts: readonly ComparedPart[];
  readonly values: readonly Value[];
  /**
   * An index that can serve the condition, or undefined if there is none. It contains all matching rows, ordered by
   * `parts`. A hash index is used only to look up a single row.
   */
  readonly index: IndexDefinition | undefined;
  /**
   * If the condition names an index, the parts of that index that have `excludeNull`. A row with nil in one of them is
   * not in the index, and so does not match.
   */
  readonly neverNil?: readonly IndexPart[];
}

/**
 * Resolves each condition against the space. `isReversed` means that rows will be read backwards. A hash index has no
 * order to reverse, so none is chosen in that case.
 */
export function resolveConditions(
  space: SpaceDefinition,
  conditions: readonly Condition[],
  isReversed: boolean,
): readonly ResolvedCondition[] {
  return conditions.map((condition, position) => {
    const { operator, operand, values } = condition;
    const field = `conditions[${position}]`;
    const index = treeFor(space, condition) ?? (isReversed ? undefined : hashFor(space, condition));
    const parts = partsOf(space, operand, values.length > 1 ? index : undefined);
    if (parts === undefined)
      throw refusal(field, `Space "${space.name}" has no field and no index "${operand}".`);
    if (values.length > parts.length) {
      const count = `${parts.length} ${parts.length === 1 ? 'part' : 'parts'}`;
      throw refusal(field, `"${operand}" has ${count}, and ${values.length} values were given.`);
    }
    const bounds = values.length === 1 ? operator : '=';
    const compared = values.map((value, at) => {
      const name = nameOf(space, parts[at]);
      const given = { value: exactPart(values, at, value), bounds, field, name };
      return comparedPart(parts[at] as ComparedPart, given);
    });
    return {
      operator,
      operand,
      index,
      parts: compared.map(({ part }) => part),
      values: compared.map(({ value }) => value),
      ...neverNilOf(space, operand),
    };
  });
}

function neverNilOf(space: SpaceDefinition, operand: string): Pick<ResolvedCondition, 'neverNil'> {
  const named = space.indexes.find(({ name }) => name === operand);
  const neverNil = named?.parts.filter(({ excludeNull }) => excludeNull) ?? [];
  return neverNil.length === 0 ? {} : { neverNil };
}

/**
 * Finds a tree index that can serve the condition. If the operand is the name of a tree index, that index is used. If
 * it is the name of a field, the index must start with that field and have the field's collation. It must also contain
 * every row that could match, which an index that omits rows with nil (`excludeNull`) might not.
 */
function treeFor(
  space: SpaceDefinition,
  { operator, operand, values }: Condition,
): IndexDefinition | undefined {
  const trees = space.indexes.filter(({ type }) => type !== 'hash');
  const named = trees.find(({ name }) => name === operand);
  if (named !== undefined) return named;
  const field = fieldNumberOf(space, operand);
  if (field === undefined) return undefined;
  const collation = collationOf(space, field);
  // Nil sorts before every other value, so rows with nil match `<` and `<=`, as well as a comparison with nil. An index
  // that omits such rows (`excludeNull`) cannot serve those conditions.
  const fitsNil = operator.startsWith('<') || (values[0] ?? null) === null;
  return trees.find(({ parts }) => {
    const isOfField = parts[0]?.field === field && parts[0].collation === collation;
    return isOfField && !parts.some((part, at) => part.excludeNull && (at > 0 || fitsNil));
  });
}

/** Finds a hash index for the condition, which must be an equality on its full key. */
function hashFor(
  space: SpaceDefinition,
  { operator, operand, values }: Condition,
): IndexDefinition | undefined {
  if (operator !== '=' || values.some((value) => (value ?? null) === null)) return undefined;
  const field = fieldNumberOf(space, operand);
  const collation = field === undefined ? undefined : collationOf(space, field);
  return space.indexes.find(({ type, name, parts }) => {
    const isOfField = parts[0]?.field === field && parts[0]?.collation === collation;
    const isNamed = name === operand || isOfField;
    return type === 'hash' && isNamed && parts.length === values.length;
  });
}

function partsOf(
  space: SpaceDefinition,
  operand: string,
  composite: IndexDefinition | undefined,
): readonly ComparedPart[] | undefined {
  const index = space.indexes.find(({ name }) => name === operand) ?? composite;
  if (index !== undefined) return index.parts;
  const { field, path } = fieldIn(space, operand);
  if (field === undefined) return undefined;
  if (path.length > 0) return [{ field, type: 'any', isNullable: true, path }];
  const format = space.format[field];
  if (format === undefined) return undefined;
  const { type, isNullable } = format;
  const collation = collationOf(space, field);
  return [{ field, type, isNullable, ...(collation === undefined ? {} : { collation }) }];
}

/** Resolves an operand as a field name or else as a path, such as `[5]` for the fifth field. A path uses no index. */
function fieldIn(
  space: SpaceDefinition,
  operand: string,
): { readonly field: number | undefined; readonly path: readonly PathStep[] } {
  const named = fieldNumberOf(space, operand);
  if (named !== undefined) return { field: named, path: [] };
  const [first, ...path] = parseFieldPath(operand) ?? [];
  return { field: typeof first === 'string' ? fieldNumberOf(space, first) : first, path };
}

/**
 * Returns the collation with which to compare a field. Tarantool schemas often declare a collation on an index instead
 * of on the field. So if the field has none, that of the first tree index that starts with the field is used.
 */
function collationOf({ format, indexes }: SpaceDefinition, field: number): Collation | undefined {
  const first = indexes.find(({ type, parts }) => type !== 'hash' && parts[0]?.field === field);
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
  part: ComparedPart,
  { value: compared, bounds, field, name }: Given,
): { readonly part: ComparedPart; readonly value: Value } {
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

function nameOf(space: SpaceDefinition, part: ComparedPart | undefined): string {
  return space.format[part?.field ?? 0]?.name ?? `[${part?.field}]`;
}

function refusal(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
