/**
 * Reads the PersistentVolumes of pods that do not respond, cannot repair themselves or are to be replaced, whether their
 * Nodes still exist, and whether they can be mounted. It also reads whether a replica set's only copy is on a local
 * volume. A healthy cluster with two copies of each set causes no request.
 */
import type { Clock } from '@tonearm/runtime/internal/foundation';
import pLimit from 'p-limit';
import type { PersistentVolume, PersistentVolumeClaim, Pod } from '../api/kube-object.ts';
import { RESOURCES } from '../api/resources.ts';
import { awaitsMount, findMountFailure, type MountFailure } from '../core/repair/mount-failures.ts';
import { judgeOnlyCopies } from '../core/repair/only-copies.ts';
import {
  type Host,
  isCloudDisk,
  isLost,
  isReplacementRequested,
  pinnedHost,
  type VolumeFacts,
} from '../core/repair/volume-facts.ts';
import { pvcName } from '../core/resources/names.ts';
import { type ClusterSnapshot, statusOf } from '../core/snapshot.ts';
import { volumeGroups } from '../core/volumes/misfits.ts';
import { moveOf } from '../core/volumes/temporary-members.ts';
import { type Kube, KubeError } from '../ports/kube.ts';

type Seen = Pick<ClusterSnapshot, 'cluster' | 'claims' | 'pods' | 'instances' | 'etcdStatuses'>;
type Kept<T> = Map<string, { readonly value: T; readonly untilMs: number }>;

const KEPT_MS = 10_000;
/** A volume's node affinity does not change, but the operator's permissions may. */
const AFFINITY_KEPT_MS = 10 * 60_000;
const CALLS_MAX = 8;
const FORBIDDEN = 403;

export class VolumeStates {
  readonly #kube: Pick<Kube, 'get' | 'list'>;
  readonly #clock: Clock;
  /** A deletion never rests on these: a lost volume is not kept here, and one that is due is read again. */
  readonly #known: Kept<VolumeFacts> = new Map();
  readonly #affinities: Kept<Pick<PersistentVolume, 'metadata' | 'spec'> | 'forbidden'> = new Map();

  constructor(kube: Pick<Kube, 'get' | 'list'>, clock: Clock) {
    this.#kube = kube;
    this.#clock = clock;
  }

  /** Returns the facts by the name of the PVC. API errors other than 403 and 404 are thrown. */
  async of(seen: Seen): Promise<ReadonlyMap<string, VolumeFacts>> {
    this.#expire(this.#known);
    const read = async (claim: PersistentVolumeClaim): Promise<[string, VolumeFacts]> => [
      claim.metadata.name,
      await this.#factsOf(claim, seen),
    ];
    return new Map(await pLimit(CALLS_MAX).map(suspects(seen), read));
  }

  /** Returns `snapshot.volumes` together with the volumes that are to be replaced because they do not match the spec. */
  async withMisfits(snapshot: ClusterSnapshot): Promise<ClusterSnapshot['volumes']> {
    if (snapshot.cluster.spec.rollout?.replaceVolumes !== true) return snapshot.volumes;
    const misfits = volumeGroups(snapshot).flatMap(({ name, misfits: own, temporaryMisfits }) =>
      [...own, ...temporaryMisfits].map(({ claim }) => ({
        claim,
        isDue: !!moveOf(snapshot, name),
      })),
    );
    const facts = await pLimit(CALLS_MAX).map(
      misfits,
      async ({ claim, isDue }) =>
        [claim.metadata.name, await this.#factsOf(claim, snapshot, isDue)] as const,
    );
    return new Map([...(snapshot.volumes ?? []), ...facts]);
  }

  /** Returns the value of `ClusterSnapshot.localVolumes`. */
  async localOnes(snapshot: ClusterSnapshot): Promise<ReadonlySet<string> | undefined> {
    this.#expire(this.#affinities);
    const bound = snapshot.claims.filter(({ spec }) => spec.volumeName);
    if (bound.length === 0) return undefined;
    const wanted = new Set(
      [...judgeOnlyCopies(snapshot)].flatMap(([pod, isOnly]) => (isOnly ? pvcName(pod) : [])),
    );
    const read = async (claim: PersistentVolumeClaim): Promise<string[]> =>
      (await this.#mayBeLocal(claim, snapshot)) ? [claim.metadata.name] : [];
    const claims = bound.filter(({ metadata }) => wanted.has(metadata.name));
    return new Set((await pLimit(CALLS_MAX).map(claims, read)).flat());
  }

  #expire(kept: Kept<unknown>): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [name, { untilMs }] of kept) if (untilMs <= nowMs) kept.delete(name);
  }

  async #mayBeLocal(claim: PersistentVolumeClaim, { cluster }: Seen): Promise<boolean> {
    const name = claim.spec.volumeName ?? '';
    let value = this.#affinities.get(name)?.value;
    if (value === undefined) {
      const reading = this.#kube
        .get(RESOURCES.volumes, { name })
        .then((one) => one ?? { metadata: { name }, spec: {} });
      value = (await reading.catch(ignoreForbidden)) ?? 'forbidden';
      this.#affinities.set(name, { value, untilMs: this.#clock.monotonicMs() + AFFINITY_KEPT_MS });
    }
    if (value === 'forbidden') return !isCloudDisk(claim);
    return pinnedHost(value, cluster.spec.repair?.localVolumeLabels) !== undefined;
  }

  async #factsOf(
    claim: PersistentVolumeClaim,
    seen: Seen,
    isDue = isReplacementRequested(claim),
  ): Promise<VolumeFacts> {
    const name = claim.spec.volumeName;
    if (!name) return { reclaim: 'absent' };
    const waiting = seen.pods.find(
      (pod) =>
        pvcName(pod.metadata.name) === claim.metadata.name &&
        awaitsMount(pod, this.#clock.wallMs()),
    );
    const key = waiting === undefined ? name : `${name}/${waiting.metadata.uid}`;
    const known = this.#known.get(key);
    if (known !== undefined && !isDue) return known.value;
    const volume = await this.#read(name, seen).catch(ignoreForbidden);
    const mountFailure = waiting && (await this.#readMountFailure(waiting, name));
    const value: VolumeFacts = {
      ...(volume ?? { reclaim: 'forbidden' }),
      ...(mountFailure && { mountFailure }),
    };
    if (!isLost(value))
      this.#known.set(key, { value, untilMs: this.#clock.monotonicMs() + KEPT_MS });
    return value;
  }

  async #read(name: string, { cluster }: Seen): Promise<VolumeFacts> {
    const volume = await this.#kube.get(RESOURCES.volumes, { name });
    if (volume === undefined) return { reclaim: 'absent' };
    const host = pinnedHost(volume, cluster.spec.repair?.localVolumeLabels);
    return {
      reclaim: volume.spec.persistentVolumeReclaimPolicy === 'Retain' ? 'retained' : 'deleted',
      node: host && (await this.#findNode(host, volume).catch(ignoreForbidden)),
    };
  }

  /** On some clouds a Node's name differs from its hostname label, so a 404 for that label's value is not enough. */
  async #findNode({ name, label }: Host, volume: PersistentVolume): Promise<VolumeFacts['node']> {
    let node = await this.#kube.get(RESOURCES.nodes, { name });
    if (node === undefined && label !== undefined) {
      const labelSelector = `${label}=${name}`;
      const { items } = await this.#kube.list(RESOURCES.nodes, { labelSelector });
      // A label that several Nodes share does not tie the volume to one of them.
      if (items.length > 1) return undefined;
      [node] = items;
    }
    if (node === undefined) return { name, isGone: true };
    const isNewer =
      Date.parse(node.metadata.creationTimestamp ?? '') >
      Date.parse(volume.metadata.creationTimestamp ?? '');
    return { name: node.metadata.name, isGone: false, ...(isNewer && { isNewer }) };
  }

  async #readMountFailure(
    { metadata: { namespace, uid } }: Pod,
    volume: string,
  ): Promise<MountFailure | undefined> {
    try {
      const fieldSelector = `regarding.uid=${uid},reason=FailedMount`;
      const { items } = await this.#kube.list(RESOURCES.events, { namespace, fieldSelector });
      return findMountFailure(items, volume, this.#clock.wallMs());
    } catch (error) {
      // Without the events the volume does not count as lost, so the reconcile can continue.
      if (error instanceof KubeError) return undefined;
      throw error;
    }
  }
}

function suspects(seen: Seen): readonly PersistentVolumeClaim[] {
  // Kubernetes deletes and recreates the pods of a deleted Node, which must not restart the delay.
  const recorded = (seen.cluster.status?.repairs ?? []).map(({ pod }) => pod);
  const silent = new Set(
    [...seen.pods.map(({ metadata }) => metadata.name), ...recorded].map(pvcName),
  );
  for (const pod of seen.etcdStatuses.keys()) silent.delete(pvcName(pod));
  for (const one of seen.instances)
    if (statusOf(one) && statusOf(one)?.repair?.state !== 'stalled')
      silent.delete(pvcName(one.podName));
  return seen.claims.filter(
    (claim) => silent.has(claim.metadata.name) || isReplacementRequested(claim),
  );
}

function ignoreForbidden(error: unknown): undefined {
  if (error instanceof KubeError && error.status === FORBIDDEN) return undefined;
  throw error;
}
