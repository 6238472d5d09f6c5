/** Says which volume belongs to which pod, and what to do about one that is in the wrong pod. */

import { findNamed } from '../../lookup.ts';
import { findReplaceable, replaceCommand } from '../../repair/copies.ts';
import { pvcName } from '../../resources/names.ts';
import {
  type ClusterSnapshot,
  type MisplacedVolume,
  misplacedVolumeOf,
  statusOf,
} from '../../snapshot.ts';
import { memberSets } from '../../spec/wanted-sets.ts';
import { readTopology } from '../../topology.ts';
import type { Verdict } from '../../verdict.ts';

const GUIDE = 'docs/guides/self-repair.md#a-volume-in-the-wrong-pod';
const SHOWN_MAX = 4;

/** All pods share one message, because a condition shows only a few, and half of a swap cannot be put back. */
export function reportWrongVolumes(snapshot: ClusterSnapshot): readonly Verdict[] {
  const wrong = snapshot.instances.flatMap((instance) => {
    const volume = misplacedVolumeOf(instance);
    return volume === undefined ? [] : [{ pod: instance.podName, ...volume }];
  });
  if (wrong.length === 0) return [];
  const shown = wrong.slice(0, SHOWN_MAX).map((one) => describe(snapshot, one));
  const more =
    wrong.length > SHOWN_MAX ? [`${wrong.length - SHOWN_MAX} more pods have wrong volumes.`] : [];
  const message = [...shown, ...more, ...advise(snapshot, wrong)].join(' ');
  return [{ kind: 'complain', reason: 'WrongVolume', message }];
}

interface Wrong extends MisplacedVolume {
  readonly pod: string;
}

function describe(snapshot: ClusterSnapshot, wrong: Wrong): string {
  const { pod, owner, uuid } = wrong;
  if (owner === undefined)
    return `Pod ${pod} has the volume of instance ${uuid}, which is no member of this cluster.`;
  if (isCopy(snapshot, wrong)) return `Pod ${pod} has a copy of the volume of ${owner}.`;
  // Under `tonearm up`, a PVC names a volume for which there is no PersistentVolume.
  const exists = snapshot.volumes?.get(pvcName(pod))?.reclaim !== 'absent';
  const volume = exists && findNamed(snapshot.claims, pvcName(pod))?.spec.volumeName;
  return `Pod ${pod} has the volume of ${owner}${volume ? ` (PersistentVolume ${volume})` : ''}.`;
}

function advise(snapshot: ClusterSnapshot, wrong: readonly Wrong[]): readonly string[] {
  if (wrong.every((one) => isOfOtherName(snapshot, one))) {
    return [
      'Volumes work only under the names of their Cluster and ReplicaSets: use those names, or restore a backup into new volumes.',
    ];
  }
  const [copy] = wrong.flatMap(({ pod }) => findReplaceable(snapshot, pod) ?? []);
  const isSwap = wrong.some((one) => one.owner !== undefined && !isCopy(snapshot, one));
  const putBack = `Give each pod its own volume back; see ${GUIDE}.`;
  if (copy === undefined) return [putBack];
  const command = `run ${replaceCommand(copy)}`;
  return isSwap
    ? [putBack, `To copy the data from the leaders instead, one pod at a time, ${command}.`]
    : [`To give ${copy.name} a new volume, ${command}.`];
}

function isCopy({ instances }: ClusterSnapshot, { uuid }: Wrong): boolean {
  return instances.some((instance) => statusOf(instance)?.uuid === uuid);
}

/** Whether the volume is of a replica set that this Cluster lacks, as after all PVCs were cloned for another Cluster. */
function isOfOtherName(snapshot: ClusterSnapshot, { uuid }: Wrong): boolean {
  const { servers, replicasets } = readTopology(snapshot.config);
  const server = servers[uuid];
  if (typeof server !== 'object') return false;
  const alias = replicasets[server.replicaset_uuid]?.alias;
  return memberSets(snapshot).every(({ metadata }) => metadata.name !== alias);
}
