/**
 * Notifies an expelled instance by sending it the config in which it is expelled. The instance took no part in that
 * config change, so it still follows the previous config. Once notified, it moves its data aside and comes back as an
 * empty instance with a new UUID.
 */
import type { ClusterSnapshot, InstanceFacts } from '../../snapshot.ts';
import { statusOf } from '../../snapshot.ts';
import { memberSets } from '../../spec/wanted-sets.ts';
import { isExpelled, readTopology } from '../../topology.ts';
import type { Verdict } from '../../verdict.ts';
import { act, wait } from '../../verdict.ts';
import { wantedMembers } from '../../volumes/temporary-members.ts';

export function tellExpelled(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { config, instances } = snapshot;
  if (config === undefined) return [];
  const topology = readTopology(config);
  const expelled = instances.filter((instance) => {
    const status = statusOf(instance);
    return status !== undefined && isExpelled(topology, status.uuid);
  });
  return [
    ...expelled.map(({ podName, address }) =>
      act(
        [{ kind: 'tell-expelled', address, instance: podName }],
        'TellingExpelled',
        `Telling instance ${podName} that it was expelled.`,
      ),
    ),
    ...expelled
      .filter((instance) => isWanted(snapshot, instance))
      .map(({ podName }) =>
        wait(
          'ExpelledInstance',
          `Instance ${podName} was expelled and should set its data aside; if it does not, delete its PVC and then pod ${podName}.`,
        ),
      ),
  ];
}

/**
 * Whether the instance's ordinal is within `spec.replicas`, so that its pod should come back as a new, empty instance.
 */
function isWanted(snapshot: ClusterSnapshot, { replicaSet, ordinal }: InstanceFacts): boolean {
  return memberSets(snapshot).some(
    (one) => one.metadata.name === replicaSet && ordinal < wantedMembers(snapshot, one),
  );
}
