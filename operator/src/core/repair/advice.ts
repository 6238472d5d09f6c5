/** Says what a person can do about an instance whose own disk or copy is the likely cause of its failure. */

import { adviseOnAside } from '@tonearm/runtime/internal';
import { hasBackups } from '../backup/restore-lost-sets.ts';
import { findNamed } from '../lookup.ts';
import { holdsNothing } from '../pods/pod-slots.ts';
import { pvcName } from '../resources/names.ts';
import { readSets } from '../rollout/members.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import type { Reason } from '../verdict.ts';
import { findReplaceable, isVolumeLost, replaceCommand } from './copies.ts';
import { REPAIR_STALLED } from './step.ts';

/** A rebuild that stalls for one of these reasons is unlikely to succeed on the same volume. */
const NEEDS_NEW_VOLUME = ['NoRoom', 'TooManyRepairs'];

/** Returns a sentence with a leading space, or nothing if the operator would reject the command. */
export function adviseReplacement(snapshot: ClusterSnapshot, pod: string, when: string): string {
  const copy = findReplaceable(snapshot, pod);
  return copy === undefined ? '' : ` ${when}, run ${replaceCommand(copy)}.`;
}

export function findStalledRebuild(snapshot: ClusterSnapshot): Reason | undefined {
  // A copy that can be put back is the way out for the other members too.
  const keeping = snapshot.instances.filter((one) => statusOf(one)?.repair?.keptCopy !== undefined);
  for (const instance of [...keeping, ...snapshot.instances]) {
    const { podName, terminating } = instance;
    const repair = statusOf(instance)?.repair;
    if (repair?.state !== 'stalled' || terminating) continue;
    const advice = NEEDS_NEW_VOLUME.includes(repair.reason)
      ? adviseOnAside(podName, statusOf(instance)?.disk?.asideBytes) +
        adviseReplacement(snapshot, podName, 'To give it a new volume instead')
      : adviseRestore(snapshot, instance.replicaSet);
    return { reason: REPAIR_STALLED, message: `Instance ${podName}: ${repair.message}${advice}` };
  }
  return undefined;
}

/** The operator restores a replica set only onto empty volumes, so a person must first give up the damaged ones. */
function adviseRestore(snapshot: ClusterSnapshot, set: string): string {
  const slots =
    readSets(snapshot)
      .find(({ name }) => name === set)
      ?.members.map(({ slot }) => slot) ?? [];
  const pods = slots.filter((slot) => !holdsNothing(slot));
  const areLost = pods.every(({ name, status }) =>
    status === undefined
      ? isVolumeLost(snapshot, name)
      : status.state === 'BootError' && status.repair?.state === 'stalled',
  );
  if (pods.length === 0 || !areLost || !hasBackups(snapshot)) return '';
  const commands = releaseCommands(
    snapshot,
    pods.map(({ name }) => name),
  );
  return ` No member of ${set} can read its data. If the backup destination has it, run ${commands}, and this condition then prints the command that restores it.`;
}

/** Returns the commands that give pods empty volumes without any guard, and keep the old PersistentVolumes. */
export function releaseCommands(
  { claims, volumes }: ClusterSnapshot,
  pods: readonly string[],
): string {
  const pvcs = pods.map(pvcName);
  const exposed = pvcs
    .filter((name) => !['retained', 'absent'].includes(volumes?.get(name)?.reclaim ?? ''))
    .flatMap((name) => findNamed(claims, name)?.spec.volumeName ?? [])
    .map((name) => `pv/${name}`);
  const objects = [...pvcs.map((name) => `pvc/${name}`), ...pods.map((name) => `pod/${name}`)];
  const deletion = `kubectl delete ${objects.join(' ')}`;
  if (exposed.length === 0) return deletion;
  return `kubectl patch ${exposed.join(' ')} -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}' and then ${deletion}`;
}

/** Returns undefined if the spec may be at fault: the pod's settings are untried, or all its peers fail too. */
export function adviseOnFailure(snapshot: ClusterSnapshot, pod: string): string | undefined {
  for (const { members, revisions, replicaSet } of readSets(snapshot)) {
    const own = members.find(({ slot }) => slot.name === pod);
    if (own === undefined || replicaSet.spec.volume === undefined) continue;
    const isAlone = members.length === 1 || members.some(({ hasFailed }) => !hasFailed);
    if (!isAlone || own.revision !== revisions.stable?.id) return undefined;
    const advice = adviseReplacement(snapshot, pod, 'If its disk has failed');
    return `Its settings have worked before, so check its volume and its node.${advice}`;
  }
  return undefined;
}
