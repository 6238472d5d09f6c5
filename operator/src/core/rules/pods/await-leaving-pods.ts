/** The cluster is not up to date until the pods of expelled instances are gone. */

import { podSlotsOf } from '../../pods/pod-slots.ts';
import { isBootstrapped } from '../../progress.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { memberSets } from '../../spec/wanted-sets.ts';
import type { Verdict } from '../../verdict.ts';
import { wait } from '../../verdict.ts';

export function awaitLeavingPods(snapshot: ClusterSnapshot): readonly Verdict[] {
  // Only the config can tell an expelled instance from a member.
  if (snapshot.config === undefined && isBootstrapped(snapshot)) return [];
  return memberSets(snapshot)
    .flatMap((replicaSet) => podSlotsOf(snapshot, replicaSet))
    .filter(({ wanted, server, instance }) => !wanted && !server && instance !== undefined)
    .map(({ name }) => wait('InstanceLeaving', `Pod ${name} is being removed.`));
}
