/**
 * Removes the `accept-data-loss` annotation from a replica set whose leader reports buckets, which shows that the data
 * is not lost. If the annotation stayed, the operator could discard those buckets much later, when the set briefly has
 * no leader during a drain.
 */
import { ANNOTATIONS } from '../../../api/names.ts';
import { isLossRefuted } from '../../buckets/drain.ts';
import { isPresent, podSlotsOf } from '../../pods/pod-slots.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { memberSets } from '../../spec/wanted-sets.ts';
import { readTopology } from '../../topology.ts';
import { act, type Verdict } from '../../verdict.ts';

export function withdrawAcceptedLoss(snapshot: ClusterSnapshot): readonly Verdict[] {
  return [...ofReplicaSets(snapshot), ...ofInstances(snapshot)];
}

/**
 * Removes an `accept-data-loss` annotation whose value is an instance's UUID, once that instance is expelled or has
 * returned with its data.
 */
function ofInstances(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { servers } = readTopology(snapshot.config);
  return memberSets(snapshot).flatMap((replicaSet) => {
    const { name, annotations } = replicaSet.metadata;
    const uuid = annotations?.[ANNOTATIONS.acceptDataLoss];
    if (uuid === undefined) return [];
    const isBack = podSlotsOf(snapshot, replicaSet).some(
      (slot) => slot.server?.uuid === uuid && isPresent(slot),
    );
    if (servers[uuid] !== 'expelled' && !isBack) return [];
    const message = `Removing ${ANNOTATIONS.acceptDataLoss} from ReplicaSet ${name}, because the instance that it names has been expelled or has returned.`;
    return [act([{ kind: 'withdraw-accepted-loss', name }], 'ReplacingInstance', message)];
  });
}

function ofReplicaSets(snapshot: ClusterSnapshot): readonly Verdict[] {
  return memberSets(snapshot)
    .filter((replicaSet) => isLossRefuted(snapshot, replicaSet))
    .map(({ metadata: { name } }) => {
      const reason = 'DataNotLost';
      const note = `ReplicaSet ${name} has a leader and buckets, so ${ANNOTATIONS.acceptDataLoss} was removed. The replica set will be drained before any removal.`;
      const regarding = { kind: 'ReplicaSet', name } as const;
      const event = { kind: 'event', regarding, type: 'Warning', action: 'Annotate' } as const;
      return act(
        [
          { kind: 'withdraw-accepted-loss', name },
          { ...event, reason, note },
        ],
        reason,
        note,
      );
    });
}
