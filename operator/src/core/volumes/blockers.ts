/** Decides whether the volumes that no longer match the spec may be replaced at all. */
import { ANNOTATIONS } from '../../api/names.ts';
import { parseBytes } from '../../api/quantity.ts';
import { instancesOf } from '../lookup.ts';
import { roundUp } from '../rollout/memory-fit.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import { type Verdict, wait } from '../verdict.ts';
import { type Misfit, misfitOf, type VolumeGroup, volumeGroupOf } from './misfits.ts';
import { countTemporary } from './temporary-members.ts';

export const MUST_MOVE = 'VolumeMustMove';
export const MOVING = 'MovingVolumes';

const MIB = 2 ** 20;
/** The share of a smaller volume that the data may take. A move that has begun is not stopped by a few more rows. */
const SHARE_MAX = { toBegin: 0.7, toContinue: 0.8 };
/** etcd keeps up to five WAL files of 64 MB, and prepares a sixth. */
const ETCD_WAL_BYTES = 6 * 64e6;

/** Returns undefined if there is nothing to replace, or if the move may proceed. */
export function findBlocker(snapshot: ClusterSnapshot, group: VolumeGroup): Verdict | undefined {
  const [first] = group.misfits;
  if (first === undefined) return undefined;
  const tooSmall = judgeSize(snapshot, group);
  if (tooSmall?.kind === 'refuse') return tooSmall;
  const cause = `The volumes of ${group.name} must be replaced, because ${first.why}.`;
  const advice =
    snapshot.cluster.spec.rollout?.replaceVolumes === true
      ? adviseRetaining(snapshot, group.misfits)
      : 'Set spec.rollout.replaceVolumes to true, and the operator adds a temporary member and replaces them one at a time. Otherwise, revert the edit.';
  if (advice === undefined) return tooSmall;
  return { kind: 'hold', reason: MUST_MOVE, message: `${cause} ${advice}` };
}

export function mayMove(snapshot: ClusterSnapshot, group: VolumeGroup | undefined): boolean {
  return group !== undefined && group.misfits.length > 0 && !findBlocker(snapshot, group);
}

export function isToBeReplaced(snapshot: ClusterSnapshot, pod: string): boolean {
  const group = volumeGroupOf(snapshot, pod.slice(0, pod.lastIndexOf('-')));
  return misfitOf(snapshot, pod) !== undefined && mayMove(snapshot, group);
}

/** Returns undefined unless the spec asks for smaller volumes, and the data is not known to fit them. */
export function judgeSize(snapshot: ClusterSnapshot, group: VolumeGroup): Verdict | undefined {
  const { name, volume, misfits } = group;
  if (volume.size === undefined || !misfits.some(({ isOversized }) => isOversized))
    return undefined;
  const needs = neededBytes(snapshot, group);
  if (needs.length === 0)
    return wait(MOVING, `No member of ${name} reports whether its data fits ${volume.size}.`);
  const share = countTemporary(snapshot, name) > 0 ? SHARE_MAX.toContinue : SHARE_MAX.toBegin;
  const needed = Math.max(...needs);
  if (needed <= share * parseBytes(volume.size)) return undefined;
  const enough = roundUp(needed / SHARE_MAX.toBegin) / MIB;
  const message = `The data of ${name} does not fit volumes of ${volume.size}, so they are not replaced. Set volume.size to at least ${enough}Mi.`;
  return { kind: 'refuse', reason: 'VolumeShrinkUnsupported', message };
}

function neededBytes(
  snapshot: ClusterSnapshot,
  { name, replicaSet }: VolumeGroup,
): readonly number[] {
  // A defragmentation of etcd writes a second copy of its database.
  if (replicaSet === undefined)
    return [...snapshot.etcdStatuses.values()].map((one) => 2 * one.sizeBytes + ETCD_WAL_BYTES);
  // A member that is still recovering or copying reports too little.
  const statuses = instancesOf(snapshot.instances, name).flatMap((one) => statusOf(one) ?? []);
  if (!statuses.some((one) => one.replicaSet?.writable)) return [];
  return statuses.flatMap(({ disk }) => disk?.neededBytes ?? []);
}

function adviseRetaining(
  { volumes }: ClusterSnapshot,
  misfits: readonly Misfit[],
): string | undefined {
  const { metadata, spec } =
    misfits
      .map(({ claim }) => claim)
      .filter(({ metadata: { name } }) => volumes?.get(name)?.reclaim === 'forbidden')
      .find(({ metadata: own }) => own.annotations?.[ANNOTATIONS.volumeRetained] !== own.uid) ?? {};
  if (metadata === undefined) return undefined;
  return (
    "The operator may not set their PersistentVolumes to Retain. Set rbac.volumeRepair to true in the operator's chart, or run " +
    `kubectl patch pv/${spec?.volumeName} -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}' and then ` +
    `kubectl annotate --overwrite pvc/${metadata.name} ${ANNOTATIONS.volumeRetained}=${metadata.uid}`
  );
}
