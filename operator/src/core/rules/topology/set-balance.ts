/** Copies `spec.balanceBy` to every vshard group. Without the field, a group keeps what its own option says. */
import type { Capability, VshardGroup } from '@tonearm/runtime/internal/contract';
import type { ConfigDraft, Edited } from '../../config-draft.ts';
import { type ClusterSnapshot, statusOf } from '../../snapshot.ts';
import { readGroups } from '../../topology.ts';
import type { Verdict } from '../../verdict.ts';

const NEEDED: Capability = 'bucket-costs';

export function setBalance({ cluster, config, instances }: ClusterSnapshot): readonly Verdict[] {
  const { balanceBy } = cluster.spec;
  const declared = (group: VshardGroup): VshardGroup['rebalancer_balance'] =>
    group.is_balance_declared === true ? group.rebalancer_balance : undefined;
  if (Object.values(readGroups(config)).every((group) => declared(group) === balanceBy)) return [];
  // An instance of 0.6.0 rejects the option, and with it every other edit of the same config change.
  const isTooOld = instances.some((one) => statusOf(one)?.capabilities?.includes(NEEDED) === false);
  if (isTooOld && balanceBy !== undefined) return [];
  const set = (group: VshardGroup): VshardGroup => {
    if (balanceBy !== undefined)
      return { ...group, rebalancer_balance: balanceBy, is_balance_declared: true };
    const { rebalancer_balance: _, is_balance_declared: isDeclared, ...rest } = group;
    return isDeclared === true ? rest : group;
  };
  const edit = (draft: ConfigDraft): Edited => {
    const groups = Object.entries(draft.groups).map(([name, group]) => [name, set(group)] as const);
    return { kind: 'edited', draft: { ...draft, groups: Object.fromEntries(groups) } };
  };
  const message = `Setting the rebalancer to balance by ${balanceBy ?? 'size'}.`;
  return [{ kind: 'edit', edit, reason: 'AssigningBuckets', message }];
}
