/**
 * Delays the bootstrap of a cluster, which creates its first cluster config, until every instance of every replica set
 * responds and is blank (has no config).
 *
 * This is the only way to distinguish a new cluster from an existing one that is still restarting, because an
 * unresponsive instance may hold a config and rows. Until all instances respond, this rule stops the reconcile. After
 * that, the rules that follow it in `plan-cluster.ts` build the first config.
 */

import type { ReplicaSet } from '../../../api/v1alpha1/replica-set.ts';
import { explainManagedEtcd } from '../../failover/state-provider.ts';
import { inheritedSets } from '../../identity.ts';
import { isBlank, type PodSlot, podSlotsOf } from '../../pods/pod-slots.ts';
import { rememberedSize } from '../../pods/remembered-members.ts';
import { isBootstrapped } from '../../progress.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';
import { isLeaving, memberSets } from '../../spec/wanted-sets.ts';
import type { Reason, Verdict } from '../../verdict.ts';
import { POLL_MS, wait } from '../../verdict.ts';

/**
 * The poll interval before the bootstrap. It is short because a user is probably waiting, and no watch event announces
 * that an instance has started: a pod without a config never becomes ready.
 */
const FIRST_POLL_MS = 250;
const NEW_MS = 120_000;

export function awaitFirstInstances(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (snapshot.config !== undefined) return [];
  const members = memberSets(snapshot);
  const slotsIn = (replicaSets: readonly ReplicaSet[]): readonly PodSlot[] =>
    replicaSets.flatMap((replicaSet) =>
      podSlotsOf(snapshot, replicaSet).filter(
        ({ wanted, ordinal }) => wanted || ordinal < rememberedSize(snapshot, replicaSet),
      ),
    );
  // The search for the config includes replica sets that are being removed, because one of them may hold the only copy.
  if (isBootstrapped(snapshot)) return awaitConfig(snapshot, slotsIn(members));
  const slots = slotsIn(members.filter((replicaSet) => !isLeaving(snapshot, replicaSet)));
  const reason = explainManagedEtcd(snapshot) ?? explainWait(snapshot, slots);
  if (reason === undefined) return [];
  const pollMs = isNew(snapshot) ? FIRST_POLL_MS : POLL_MS;
  return [wait(reason.reason, reason.message, pollMs), { kind: 'stop', refused: false, ...reason }];
}

function isNew({ cluster, nowMs }: ClusterSnapshot): boolean {
  return nowMs - Date.parse(cluster.metadata.creationTimestamp ?? '') < NEW_MS;
}

/** Handles a bootstrapped cluster in which no responding instance has the config. */
function awaitConfig(snapshot: ClusterSnapshot, slots: readonly PodSlot[]): readonly Verdict[] {
  const blank = slots.filter(isBlank);
  if (slots.length > 0 && blank.length === slots.length) {
    const lost = unusedPvcs(snapshot) ?? {
      reason: 'DataLost',
      message:
        'The cluster was bootstrapped, but every instance is now blank: its data is lost. Restore the volumes, or ' +
        'start over by deleting the Cluster and its PVCs and applying it again.',
    };
    return [
      { kind: 'complain', ...lost },
      { kind: 'stop', refused: false, ...lost },
    ];
  }
  const silent = slots.filter(({ status }) => status === undefined).map(({ name }) => name);
  const [first] = silent;
  const advice =
    first === undefined ? '' : ` See kubectl describe pod ${first} and kubectl logs ${first}.`;
  const message = `No instance reports the cluster config, and there is no response from ${nameSome(silent)}.${advice}`;
  return [
    wait('ConfigUnknown', message),
    { kind: 'complain', reason: 'ConfigUnknown', message },
    { kind: 'stop', refused: false, reason: 'ConfigUnknown', message },
  ];
}

function explainWait(snapshot: ClusterSnapshot, slots: readonly PodSlot[]): Reason | undefined {
  if (slots.length === 0) {
    return {
      reason: 'NoInstances',
      message:
        'The cluster has no instances: add templates with a count and replicas to spec.replicaSets.',
    };
  }
  const missing = slots.filter((slot) => !isBlank(slot));
  if (missing.length > 0) {
    return {
      reason: 'WaitingForInstances',
      message: `The cluster will be bootstrapped once all ${slots.length} instances are up; waiting for ${nameSome(missing.map(explainSlot))}.`,
    };
  }
  const unused = unusedPvcs(snapshot);
  if (unused !== undefined) return unused;
  if (snapshot.roles === undefined) {
    return {
      reason: 'RolesUnknown',
      message: 'No instance has reported the roles of the application yet.',
    };
  }
  return undefined;
}

/**
 * Reports PVCs that an earlier Cluster with the same name left behind, and that no current replica set uses. This is
 * called when all running instances are empty. The data then looks lost, but it may still be on those PVCs.
 */
function unusedPvcs(snapshot: ClusterSnapshot): Reason | undefined {
  const wanted = memberSets(snapshot).filter(({ spec }) => spec.replicas > 0);
  const names = wanted.map(({ metadata }) => metadata.name);
  const unused = inheritedSets(snapshot).filter((name) => !names.includes(name));
  if (unused.length === 0) return undefined;
  return {
    reason: 'ClaimsUnused',
    message:
      `Every instance is blank, and an earlier cluster ${snapshot.cluster.metadata.name} left PVCs of ${nameSome(unused)}, which may hold ` +
      'its config and rows. Raise the count of the template to reuse them, or start over by ' +
      'deleting the Cluster and its PVCs and applying it again.',
  };
}

function explainSlot({ name, instance, status }: PodSlot): string {
  if (instance === undefined) return `${name} (no pod)`;
  if (status !== undefined) return `${name} (${status.state})`;
  return `${name} (${instance.answer.kind === 'silent' ? instance.answer.reason : 'no response'})`;
}

/** Shortens a list of names, so that the message fits into a condition however large the cluster is. */
function nameSome(names: readonly string[]): string {
  const shown = names.slice(0, 5).join(', ');
  return names.length > 5 ? `${shown} and ${names.length - 5} more` : shown;
}
