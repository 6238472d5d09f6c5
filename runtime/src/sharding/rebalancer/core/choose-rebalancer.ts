/**
 * Which replica set's leader balances the buckets of a group.
 *
 * All instances choose by the same rule, from what each knows of the others. Two may differ for a moment: then two
 * instances make the same plan, and give the same orders.
 */
import type { VshardGroup } from '../../../contract/cluster-config.ts';

export interface RebalancerCandidate {
  readonly uuid: string;
  /** The flag `rebalancer` of the replica set. */
  readonly flag: boolean | undefined;
  /** Has it a leader that seems to be alive? */
  readonly isLed: boolean;
}

/** The flagged one, whether it is led or not; else the first by UUID that has a leader. Undefined: nobody does. */
export function chooseRebalancer(
  candidates: readonly RebalancerCandidate[],
  mode: VshardGroup['rebalancer_mode'],
): string | undefined {
  const flagged = candidates.find(({ flag }) => flag === true);
  if (flagged !== undefined || mode === 'manual') return flagged?.uuid;
  return candidates
    .filter(({ flag, isLed }) => isLed && flag !== false)
    .map(({ uuid }) => uuid)
    .toSorted()[0];
}
