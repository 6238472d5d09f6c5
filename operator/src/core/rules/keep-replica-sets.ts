/**
 * Creates and updates the ReplicaSet objects for the Cluster's templates.
 *
 * A template's `replicas` is always enforced, whereas `initialReplicas` applies only at creation. This rule never
 * deletes ReplicaSets beyond a template's `count`, because `remove-replica-sets.ts` does that once they are drained. If
 * such a ReplicaSet is deleted before then, it is recreated so that its pods come back and can be drained.
 */

import { ANNOTATIONS, FINALIZER } from '../../api/names.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import { applyNeeded } from '../apply-needed.ts';
import { findNamed } from '../lookup.ts';
import { buildReplicaSet } from '../resources/build-replica-set.ts';
import { MEMORY } from '../resources/names.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { enforcedSize, firstSize } from '../spec/set-sizes.ts';
import { stuckTemplated } from '../spec/stuck-sets.ts';
import {
  isTemplated,
  lostSets,
  memberSets,
  ownershipOf,
  type WantedTemplated,
  wantedTemplated,
} from '../spec/wanted-sets.ts';
import type { Action, Verdict } from '../verdict.ts';
import { act } from '../verdict.ts';

export function keepReplicaSets(snapshot: ClusterSnapshot): readonly Verdict[] {
  const actions = [
    ...[
      ...wantedTemplated(snapshot),
      ...lostTemplated(snapshot),
      ...stuckTemplated(snapshot),
    ].flatMap((wanted) => keepTemplated(snapshot, wanted)),
    ...guardHandWritten(snapshot),
  ];
  if (actions.length === 0) return [];
  const names = actions.flatMap((action) => nameOf(action));
  return [act(actions, 'ApplyingReplicaSets', `Applying ReplicaSet ${names.join(', ')}.`)];
}

/** Whether an edit of its template is about to reach the ReplicaSet, whose spec is therefore outdated. */
export function awaitsTemplate(snapshot: ClusterSnapshot, { metadata }: ReplicaSet): boolean {
  const wanted = wantedTemplated(snapshot).find(({ name }) => name === metadata.name);
  if (wanted === undefined || snapshot.refusedActions.length > 0) return false;
  return keepTemplated(snapshot, wanted).length > 0;
}

function lostTemplated(snapshot: ClusterSnapshot): readonly WantedTemplated[] {
  return lostSets(snapshot).flatMap(({ name, template }) =>
    template === undefined ? [] : [{ name, template }],
  );
}

function keepTemplated(snapshot: ClusterSnapshot, wanted: WantedTemplated): readonly Action[] {
  const { cluster, operator } = snapshot;
  const found = findNamed(snapshot.replicaSets, wanted.name);
  const ownership = ownershipOf(found, cluster.metadata.name, cluster.metadata.uid);
  if (ownership === 'foreign' || ownership === 'leaving') return [];
  const intent = buildReplicaSet({
    cluster,
    ...wanted,
    found,
    size: found ? undefined : firstSize(snapshot, wanted.name, wanted.template),
    guarded: operator.guardsReplicaSets,
  });
  return [
    ...enforceReplicas(snapshot, wanted, found),
    ...applyNeeded(snapshot, 'replicaSets', intent),
  ];
}

/**
 * Scales a ReplicaSet to its template's `replicas`, with a warning if that reverts a user's change. An annotation holds
 * the number that was last enforced. If the template still has that number, it must be a user who scaled the
 * ReplicaSet. This must run before the ReplicaSet is applied, because the apply overwrites the annotation.
 */
function enforceReplicas(
  { cluster }: ClusterSnapshot,
  { template, name }: WantedTemplated,
  found: ReplicaSet | undefined,
): readonly Action[] {
  const replicas =
    found && enforcedSize(cluster, template, { replicas: found.spec.replicas, found });
  if (found === undefined || replicas === undefined || found.spec.replicas === replicas) return [];
  const scale: Action = { kind: 'scale', replicaSet: name, replicas };
  const wasEnforced = found.metadata.annotations?.[MEMORY.enforcedReplicas] === String(replicas);
  if (!wasEnforced) return [scale];
  return [
    scale,
    {
      kind: 'event',
      regarding: { kind: 'ReplicaSet', name },
      type: 'Warning',
      reason: 'ScaleReverted',
      action: 'Scale',
      note: `The template ${template.name} enforces ${replicas} replicas, so the scale to ${found.spec.replicas} was reverted; change replicas in the Cluster, or use initialReplicas to scale manually.`,
    },
  ];
}

/** Adds the drain finalizer to ReplicaSets that users wrote themselves. Their spec is left as it is. */
function guardHandWritten(snapshot: ClusterSnapshot): readonly Action[] {
  if (!snapshot.operator.guardsReplicaSets) return [];
  return memberSets(snapshot)
    .filter((replicaSet) => !isTemplated(snapshot, replicaSet))
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .filter(({ metadata }) => metadata.annotations?.[ANNOTATIONS.paused] === undefined)
    .filter(({ metadata }) => metadata.finalizers?.includes(FINALIZER) !== true)
    .map(({ metadata }) => ({ kind: 'add-finalizer', name: metadata.name }));
}

function nameOf(action: Action): readonly string[] {
  if (action.kind === 'apply') return [action.intent.metadata.name];
  return action.kind === 'add-finalizer' ? [action.name] : [];
}
