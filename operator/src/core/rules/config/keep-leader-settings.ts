/**
 * Copies the failover priority, `electable` and `disabled` from the ReplicaSets into the cluster config. Settings that
 * a ReplicaSet does not declare are left alone, so users can change them through the admin API.
 */
import { editInstance, editReplicaSet, effectiveMode } from '@tonearm/runtime/internal/config';
import type { Server } from '@tonearm/runtime/internal/contract';
import type { ReplicaSet } from '../../../api/v1alpha1/replica-set.ts';
import { editTopology } from '../../config-draft.ts';
import { isInSync, leaderAmong } from '../../failover/in-sync.ts';
import { isCordoned, successorsOf, switchOver } from '../../failover/switchover.ts';
import { replicaSetUuidOf } from '../../identity.ts';
import { isPresent, type PodSlot, podSlotsOf } from '../../pods/pod-slots.ts';
import { planRollout } from '../../rollout/plan-rollout.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { isLeaving, memberSets } from '../../spec/wanted-sets.ts';
import { type KnownServer, readTopology } from '../../topology.ts';
import { type Verdict, wait } from '../../verdict.ts';
import { moveOf } from '../../volumes/temporary-members.ts';

/**
 * The label, on an instance in the cluster config, that lists which of `FLAGS` the ReplicaSet sets. It lets the
 * operator reset a flag to its default once the flag is removed from the spec.
 */
const DECLARED = 'tonearm.dev/declared';
const FLAGS = ['disabled', 'electable'] as const;

interface Member extends Pick<Server, 'disabled' | 'electable'> {
  readonly slot: PodSlot;
  readonly server: KnownServer;
  readonly declared: string;
}

export function keepLeaderSettings(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (snapshot.config === undefined) return [];
  return memberSets(snapshot)
    .filter((replicaSet) => !isLeaving(snapshot, replicaSet))
    .flatMap((replicaSet) => {
      const members = podSlotsOf(snapshot, replicaSet).flatMap((slot) =>
        wantedOf(replicaSet, slot),
      );
      return [
        ...keepFlags(snapshot, replicaSet, members),
        ...keepPriority(snapshot, replicaSet, members),
      ];
    });
}

function wantedOf({ spec }: ReplicaSet, slot: PodSlot): readonly Member[] {
  const { server } = slot;
  if (server === undefined || !slot.wanted) return [];
  const settings = spec.instances?.find(({ ordinal }) => ordinal === slot.ordinal);
  const before = server.labels[DECLARED]?.split(',') ?? [];
  return [
    {
      slot,
      server,
      disabled: settings?.disabled ?? (server.disabled && !before.includes('disabled')),
      electable: settings?.electable ?? (server.electable || before.includes('electable')),
      declared: FLAGS.filter((flag) => settings?.[flag] !== undefined).join(','),
    },
  ];
}

function mayLead({ electable, disabled }: Pick<Server, 'disabled' | 'electable'>): boolean {
  return electable && !disabled;
}

function keepFlags(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  members: readonly Member[],
): readonly Verdict[] {
  const changed = members.filter(
    (member) =>
      FLAGS.some((flag) => member[flag] !== member.server[flag]) ||
      member.declared !== (member.server.labels[DECLARED] ?? ''),
  );
  if (changed.length > 0 && !members.some(mayLead)) {
    const message = `spec.instances of ReplicaSet ${replicaSet.metadata.name} leaves no instance that may lead: keep one electable and enabled.`;
    return [{ kind: 'refuse', reason: 'NoElectableInstance', message }];
  }
  return changed.map(
    (member) => relieve(snapshot, replicaSet, members, member) ?? setFlags(member),
  );
}

/**
 * Moves leadership away from a leader that the spec makes disabled or unelectable, or waits until an in-sync member can
 * take over. Returns undefined if the setting can be applied now.
 */
function relieve(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  members: readonly Member[],
  member: Member,
): Verdict | undefined {
  const slots = members.map(({ slot }) => slot);
  const leader = member.slot;
  if (mayLead(member) || leaderAmong(slots) !== leader) return undefined;
  const successor = successorsOf(snapshot, slots, leader).find((slot) =>
    members.some((other) => other.slot === slot && mayLead(other)),
  );
  if (successor === undefined) {
    const message = `Instance ${leader.name} stays the leader until another member is in sync and can take over.`;
    return wait('WaitingForSuccessor', message);
  }
  if (configNamesLeader(snapshot, replicaSet)) return undefined;
  const message = `Switching over from ${leader.name} to ${successor.name}.`;
  return switchOver(snapshot, { leader, successor }, { reason: 'HandingOver', message });
}

function setFlags({ server: { uuid, alias }, disabled, electable, declared }: Member): Verdict {
  return {
    kind: 'edit',
    edit: editTopology((topology) => {
      const server = topology.servers[uuid];
      // Another rule may have expelled the instance in the same config change, which leaves nothing to edit.
      if (typeof server !== 'object') return { kind: 'edited', topology };
      const { [DECLARED]: _, ...others } = server.labels;
      const labels = declared === '' ? others : { ...others, [DECLARED]: declared };
      return editInstance(topology, uuid, { disabled, electable, labels });
    }),
    reason: 'ChangingInstance',
    message: `Instance ${alias} becomes ${disabled ? 'disabled' : 'enabled'} and ${electable ? '' : 'not '}electable.`,
  };
}

function keepPriority(
  snapshot: ClusterSnapshot,
  replicaSet: ReplicaSet,
  members: readonly Member[],
): readonly Verdict[] {
  const { name } = replicaSet.metadata;
  const uuid = replicaSetUuidOf(snapshot, replicaSet);
  const present = readTopology(snapshot.config).replicasets[uuid]?.failover_priority ?? [];
  const ordered = [...new Set(replicaSet.spec.failoverPriority)].flatMap((ordinal) =>
    members.filter(({ slot }) => slot.ordinal === ordinal),
  );
  if (ordered.every(({ server }, at) => present[at] === server.uuid)) return [];
  const first = ordered.find(mayLead)?.slot;
  if (first !== undefined && configNamesLeader(snapshot, replicaSet)) {
    // In failover modes Disabled and Eventual, the operator moves the leader by reordering the failover priority. It
    // does so during a rollout or a volume move, and when a node is cordoned. Restoring the spec's order would undo that.
    const isBusy =
      planRollout(snapshot).status?.replicaSet === name || moveOf(snapshot, name) !== undefined;
    if (isBusy || isCordoned(snapshot, first)) return [];
    if (!canTakeOver(first, leaderAmong(podSlotsOf(snapshot, replicaSet)))) {
      const message = `Instance ${first.name} will be put first in the failover priority once it is in sync.`;
      return [wait('WaitingForSuccessor', message)];
    }
  }
  return [
    {
      kind: 'edit',
      edit: editTopology((topology) => {
        const uuids = ordered.map(({ server }) => server.uuid);
        const failover_priority = uuids.filter((one) => topology.servers[one] !== 'expelled');
        return editReplicaSet(topology, uuid, { failover_priority });
      }),
      reason: 'ChangingReplicaSet',
      message: `Setting the failover priority of ReplicaSet ${name} to ${ordered.map(({ slot }) => slot.name).join(', ')}.`,
    },
  ];
}

function configNamesLeader(snapshot: ClusterSnapshot, replicaSet: ReplicaSet): boolean {
  const mode = effectiveMode(readTopology(snapshot.config), replicaSetUuidOf(snapshot, replicaSet));
  return mode === 'disabled' || mode === 'eventual';
}

function canTakeOver(slot: PodSlot, leader: PodSlot | undefined): boolean {
  return isPresent(slot) && (leader === undefined || isInSync(slot, leader));
}
