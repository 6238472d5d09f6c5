/** A plan in words and names, for people who wonder why a select takes long. */

import type { Value } from '../../net/core/values/values.ts';
import type { PathStep } from '../../storage/core/field-path.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import type { SelectPlan } from './plan-select.ts';

export interface PlanExplanation {
  readonly index: string;
  readonly iterator: string;
  readonly key: readonly Value[];
  /** Conditions that rows are held against one by one: operator, fields, values. */
  readonly filters: readonly (readonly [string, readonly string[], readonly Value[]])[];
  /** Fields by which rows are sorted. */
  readonly order: readonly string[];
  /** The one bucket that has all rows; null: all replica sets are asked. */
  readonly bucketId: number | null;
  /** Without it the scan is bounded: `fullscan` lifts the bound. */
  readonly isNarrow: boolean;
  readonly reasons: readonly string[];
}

export function explainPlan({ format }: SpaceDefinition, plan: SelectPlan): PlanExplanation {
  const nameOf = (field: number): string => format[field]?.name ?? `[${field}]`;
  return {
    index: plan.index.name,
    iterator: plan.iterator,
    key: plan.key,
    filters: plan.filters.map(({ operator, parts, values }) => [
      operator,
      parts.map(({ field, path = [] }) => nameOf(field) + path.map(stepName).join('')),
      values,
    ]),
    order: plan.order.map(({ field }) => nameOf(field)),
    bucketId: plan.bucketId ?? null,
    isNarrow: plan.isNarrow,
    reasons: plan.reasons,
  };
}

function stepName(step: PathStep): string {
  return typeof step === 'number' ? `[${step + 1}]` : `[${JSON.stringify(step)}]`;
}
