/**
 * Parses a string that a condition compares with a nested decimal or datetime. Without an index, the database knows no
 * type for a path, and would sort every such value on one side of the string.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { DateTime } from '../../../net/core/values/datetime.ts';
import { Decimal } from '../../../net/core/values/decimal.ts';
import type { FieldType } from '../../../storage/core/spaces/field-types.ts';
import { parsePartPath } from '../../../storage/core/spaces/index-paths.ts';
import { showValue } from '../../../storage/core/spaces/show-value.ts';
import type { DeclaredSpace } from './define-space.ts';
import { stepsOfPath } from './field-shapes.ts';
import { NestedType } from './nested-types.ts';

/** The conditions must use stored names. Malformed ones are left for the planner to reject. */
export function withDeclaredTypes<List>(space: DeclaredSpace, conditions: List): List {
  if (!Array.isArray(conditions) || !conditions.some(isOnPath)) return conditions;
  return conditions.map((each: unknown, position) => {
    if (!isOnPath(each)) return each;
    const type = declaredType(space, each[1]);
    if (type !== 'decimal' && type !== 'datetime') return each;
    const field = `conditions[${position}]`;
    // The further parts of a key belong to other fields of an index.
    const key = (given: unknown): unknown =>
      Array.isArray(given)
        ? given.map((part: unknown, at) => (at === 0 ? parsed(part, type, field) : part))
        : parsed(given, type, field);
    const [operator, , value] = each;
    if (value === undefined) return each;
    return each.with(2, operator === 'in' && Array.isArray(value) ? value.map(key) : key(value));
  }) as List;
}

function isOnPath(condition: unknown): condition is readonly [unknown, string, ...unknown[]] {
  return Array.isArray(condition) && typeof condition[1] === 'string' && /[.[]/.test(condition[1]);
}

function declaredType(space: DeclaredSpace, operand: string): FieldType | undefined {
  const path = parsePartPath(operand);
  const [field, ...steps] = path === undefined ? [] : stepsOfPath(path);
  let nested = NestedType.fieldsOf(space).get(String(field));
  for (const step of steps) nested = nested?.at(step);
  return nested?.type;
}

function parsed(given: unknown, type: 'decimal' | 'datetime', field: string): unknown {
  if (typeof given !== 'string') return given;
  const value = type === 'decimal' ? Decimal.parse(given) : DateTime.parse(given);
  if (value !== undefined) return value;
  throw new ClusterError('REQUEST_INVALID', {
    field,
    message: `The path in ${field} is declared as ${type}, and cannot be compared with ${showValue(given)}.`,
  });
}
