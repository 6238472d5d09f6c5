/**
 * Reads the PersistentVolumes of pods that do not respond, cannot repair themselves or are to be replaced, and whether
 * their Nodes still exist. A healthy cluster causes no request.
 */
import type { Clock } from '@tonearm/runtime/foundation';
import type { PersistentVolumeClaim } from '../api/kube-object.ts';
import { RESOURCES } from '../api/resources.ts';
import {
  type Host,
  isReplacementRequested,
  pinnedHost,
  type VolumeFacts,
} from '../core/repair/volume-facts.ts';
import { pvcName } from '../core/resources/names.ts';
import { type ClusterSnapshot, statusOf } from '../core/snapshot.ts';
import { type Kube, KubeError } from '../ports/kube.ts';
import { mapBounded } from './bounded.ts';

type Seen = Pick<ClusterSnapshot, 'cluster' | 'claims' | 'pods' | 'instances' | 'etcdStatuses'>;

const KEPT_MS = 10_000;
const CALLS_MAX = 8;
const FORBIDDEN = 403;

export class VolumeStates {
  readonly #kube: Pick<Kube, 'get' | 'list'>;
  readonly #clock: Clock;
  /** A deletion never rests on these: a lost volume is not kept here, and a requested one is read again. */
  readonly #known = new Map<string, { readonly facts: VolumeFacts; readonly untilMs: number }>();

  constructor(kube: Pick<Kube, 'get' | 'list'>, clock: Clock) {
    this.#kube = kube;
    this.#clock = clock;
  }

  /** Returns the facts by the name of the PVC. API errors other than 403 and 404 are thrown. */
  async of(seen: Seen): Promise<ReadonlyMap<string, VolumeFacts>> {
    const nowMs = this.#clock.monotonicMs();
    for (const [name, { untilMs }] of this.#known) if (untilMs <= nowMs) this.#known.delete(name);
    const read = async (claim: PersistentVolumeClaim): Promise<[string, VolumeFacts]> => [
      claim.metadata.name,
      await this.#factsOf(claim),
    ];
    return new Map(await mapBounded(suspects(seen), CALLS_MAX, read));
  }

  async #factsOf(claim: PersistentVolumeClaim): Promise<VolumeFacts> {
    const name = claim.spec.volumeName;
    if (!name) return { reclaim: 'absent' };
    const known = this.#known.get(name);
    if (known !== undefined && !isReplacementRequested(claim)) return known.facts;
    const facts = (await this.#read(name).catch(ignoreForbidden)) ?? { reclaim: 'forbidden' };
    if (facts.node?.isGone !== true)
      this.#known.set(name, { facts, untilMs: this.#clock.monotonicMs() + KEPT_MS });
    return facts;
  }

  async #read(name: string): Promise<VolumeFacts> {
    const volume = await this.#kube.get(RESOURCES.volumes, { name });
    if (volume === undefined) return { reclaim: 'absent' };
    const host = pinnedHost(volume);
    return {
      reclaim: volume.spec.persistentVolumeReclaimPolicy === 'Retain' ? 'retained' : 'deleted',
      node: host && (await this.#findNode(host).catch(ignoreForbidden)),
    };
  }

  /** On some clouds a Node's name differs from its hostname label, so a 404 for that label's value is not enough. */
  async #findNode({ name, label }: Host): Promise<VolumeFacts['node']> {
    let node = await this.#kube.get(RESOURCES.nodes, { name });
    if (node === undefined && label !== undefined)
      [node] = (
        await this.#kube.list(RESOURCES.nodes, { labelSelector: `${label}=${name}` })
      ).items;
    return { name: node?.metadata.name ?? name, isGone: node === undefined };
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
