/** Describes a query plan with index and field names, for finding out why a select is slow. */

import type { Value } from '../../../net/core/values/values.ts';
import type { PathStep } from '../../../storage/core/field-path.ts';
import { hasPaths, pathOf } from '../../../storage/core/spaces/index-paths.ts';
import type { IndexPart, SpaceDefinition } from '../../../storage/core/spaces/space-definition.ts';
import { positionRow } from './page-position.ts';
import type { SelectPlan } from './plan-select.ts';

export interface PlanExplanation {
  readonly index: string;
  readonly iterator: string;
  readonly key: readonly Value[];
  /** The conditions that are checked row by row, each as an operator, fields and values. */
  readonly filters: readonly (readonly [string, readonly string[], readonly Value[]])[];
  /** The fields by which the rows are sorted. */
  readonly order: readonly string[];
  /** The single bucket that holds all matching rows, or null if all replica sets are queried. */
  readonly bucketId: number | null;
  /**
   * Whether the scan reads only the rows with one index key. Any other scan fails if it examines too many rows, unless
   * the caller sets `fullscan`.
   */
  readonly isNarrow: boolean;
  readonly reasons: readonly string[];
  /** If `after` is given and the index has a path: that row, with only the values that determine its position. */
  readonly after?: Readonly<Record<string, Value>>;
}

export function explainPlan(definition: SpaceDefinition, plan: SelectPlan): PlanExplanation {
  const { format } = definition;
  const position = hasPaths(plan.index) ? plan.after : undefined;
  const nameOf = (field: number): string => format[field]?.name ?? `[${field}]`;
  return {
    index: plan.index.name,
    iterator: plan.iterator,
    key: plan.key,
    filters: plan.filters.map(({ operator, parts, values }) => [
      operator,
      parts.map((part) => nameOf(part.field) + stepsName(part)),
      values,
    ]),
    order: plan.order.map(({ field }) => nameOf(field)),
    bucketId: plan.bucketId ?? null,
    isNarrow: plan.isNarrow,
    reasons: plan.reasons,
    ...(position && { after: positionRow(definition, plan.order, position) }),
  };
}

function stepsName(part: IndexPart): string {
  const { steps, inItem } = pathOf(part);
  const toItem = inItem === undefined ? [] : ['[*]', ...inItem.map(stepName)];
  return [...steps.map(stepName), ...toItem].join('');
}

function stepName(step: PathStep): string {
  return typeof step === 'number' ? `[${step + 1}]` : `[${JSON.stringify(step)}]`;
}
