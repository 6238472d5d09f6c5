/** Parses the conditions of select and count queries. Each is `[operator, field or index, value or list of values]`. */

import { ClusterError } from '../../foundation/errors.ts';
import type { FieldType } from './spaces/field-types.ts';
import { showValue } from './spaces/show-value.ts';

export const operators = ['=', '>', '>=', '<', '<='] as const;
export type Operator = (typeof operators)[number];

export const conditionOperators = [...operators, '!=', 'in'] as const;
export type ConditionOperator = (typeof conditionOperators)[number];

const IN_VALUES_MAX = 1000;

export interface Condition {
  readonly operator: ConditionOperator;
  /** The name of an index or, if no index has that name, of a field. */
  readonly operand: string;
  /**
   * The values to compare `operand` with: a full index key or a prefix of one. An empty list matches every row. For
   * `in`, each item is what `=` would take, and an empty list matches no row.
   */
  readonly values: readonly unknown[];
  /**
   * It is set if the condition came as JSON, where a string may stand for a datetime or another type. It is the type that
   * the operand is declared with, or `any`, and matters only for a path that no index gives a type.
   */
  readonly textType?: FieldType;
}

/** An unparsed condition with its `textType`. Neither JSON nor MessagePack can give a list such a property. */
export type JsonCondition = readonly unknown[] & Pick<Condition, 'textType'>;

const spellings: Readonly<Record<string, ConditionOperator>> = {
  ...Object.fromEntries(conditionOperators.map((operator) => [operator, operator])),
  '==': '=',
};

/** Validates a caller's list of conditions. Null and undefined mean that there are no conditions. */
export function parseConditions(given: unknown): readonly Condition[] {
  if (given === undefined || given === null) return [];
  if (!Array.isArray(given)) throw refusal('conditions', 'must be a list of conditions');
  return given.map((each: unknown, position) => {
    const condition = parseCondition(each, position);
    const { textType } = each as JsonCondition;
    return textType === undefined ? condition : { ...condition, textType };
  });
}

function parseCondition(given: unknown, position: number): Condition {
  const field = `conditions[${position}]`;
  if (!Array.isArray(given) || given.length < 2 || given.length > 3) {
    throw refusal(field, 'must be [operator, field or index, value]');
  }
  const [sign, operand, value] = given as readonly unknown[];
  const operator =
    typeof sign === 'string' && Object.hasOwn(spellings, sign) ? spellings[sign] : undefined;
  if (operator === undefined) {
    const known = conditionOperators.join(' ');
    throw refusal(field, `has the operator ${showValue(sign)}; operators are ${known}`);
  }
  if (typeof operand !== 'string') throw refusal(field, 'must name a field or an index');
  if (operator === 'in') return { operator, operand, values: listOf(field, value) };
  if (given.length === 2) return { operator, operand, values: [] };
  return { operator, operand, values: Array.isArray(value) ? value : [value] };
}

function listOf(field: string, given: unknown): readonly unknown[] {
  if (!Array.isArray(given)) throw refusal(field, 'must have a list of values for "in"');
  if (given.length <= IN_VALUES_MAX) return given;
  const what = `has ${given.length} values, and "in" takes at most ${IN_VALUES_MAX}. Split the query`;
  throw refusal(field, what);
}

function refusal(field: string, what: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message: `${field} ${what}.` });
}
