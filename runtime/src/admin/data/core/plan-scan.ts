/** Plans the scan of a space that each leader runs on its own rows. The instance that merges the rows makes the same plan. */
import { type CommonSpace, commonOf } from '../../../crud/core/common-space.ts';
import type { CrudSpace } from '../../../crud/core/crud-space.ts';
import { explainPlan, type PlanExplanation } from '../../../crud/core/select/explain-plan.ts';
import { planSelect, type SelectPlan } from '../../../crud/core/select/plan-select.ts';
import { isSplit } from '../../../crud/core/select/split-range.ts';
import { DEFAULT_SHARDING_FUNCTION } from '../../../sharding/core/sharding-functions.ts';
import { parseConditions } from '../../../storage/core/conditions.ts';
import type { SpaceDefinition } from '../../../storage/core/spaces/space-definition.ts';

/** Returns the space in the form that crud's planner takes. A scan computes no bucket, so the function does not matter. */
export function scannedSpace(definition: SpaceDefinition, key: readonly string[] = []): CrudSpace {
  return { definition, sharding: { key, func: DEFAULT_SHARDING_FUNCTION } };
}

export function planScan(definition: SpaceDefinition, given: unknown, index?: string): SelectPlan {
  // The admin API takes its conditions as JSON.
  const conditions = parseConditions(given).map((one) => ({ ...one, textType: 'any' as const }));
  // With `forceMapCall`, the planner ignores the bucket count.
  const plan = planSelect(scannedSpace(definition), { conditions, index, forceMapCall: true }, 1);
  // Crud scans the bucket index in place of a hash index, but a space that is not sharded has none.
  const isWholeHash = plan.index.type === 'hash' && plan.key.length === 0 && !isSplit(plan);
  return isWholeHash ? { ...plan, iterator: 'ALL' } : plan;
}

/** `where` says which replica sets are read. */
export function explainScan(
  definition: SpaceDefinition,
  plan: SelectPlan,
  where: string,
): PlanExplanation {
  return { ...explainPlan(definition, plan), reasons: [...plan.reasons.slice(0, 1), where] };
}

/**
 * Returns a definition in which the rows of several replica sets can be read, although a migration has reached only some.
 * `unfit` has the positions of the definitions whose rows cannot be read in it.
 */
export function commonDefinition(all: readonly [SpaceDefinition, ...SpaceDefinition[]]): {
  readonly definition: SpaceDefinition;
  readonly unfit: readonly number[];
} {
  let common: CommonSpace = scannedSpace(all[0]);
  const unfit: number[] = [];
  for (const [at, one] of [...all.entries()].slice(1)) {
    const wider = commonOf(common, scannedSpace(one));
    if (wider === undefined) unfit.push(at);
    else common = wider;
  }
  return { definition: common.definition, unfit };
}
