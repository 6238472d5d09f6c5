/**
 * Finds the volumes that their pods could not reach with the placement settings that they are about to get. Without
 * permission to read PersistentVolumes, it takes all but the disks of the large clouds for local.
 */
import type { Clock } from '@tonearm/runtime/internal/foundation';
import pLimit from 'p-limit';
import type { Node, PersistentVolume } from '../api/kube-object.ts';
import { RESOURCES } from '../api/resources.ts';
import { type Host, isCloudDisk, pinnedHost } from '../core/repair/volume-facts.ts';
import type { ClusterSnapshot } from '../core/snapshot.ts';
import { admits, contradicts, liesOutside } from '../core/volumes/placement.ts';
import { type PlacementQuestion, placementQuestions } from '../core/volumes/placement-questions.ts';
import { type Kube, KubeError } from '../ports/kube.ts';

const KEPT_MS = 10_000;
const CALLS_MAX = 8;
const FORBIDDEN = 403;
const EXCLUDED = 'where the new pod settings do not let its pod run';
const UNSEEN =
  "may be out of its new pod's reach, which the operator can check only with rbac.volumeRepair: true in its chart";

export class VolumeReach {
  readonly #kube: Pick<Kube, 'get' | 'list'>;
  readonly #clock: Clock;
  readonly #reads = new Map<
    string,
    { readonly value: Promise<unknown>; readonly untilMs: number }
  >();

  constructor(kube: Pick<Kube, 'get' | 'list'>, clock: Clock) {
    this.#kube = kube;
    this.#clock = clock;
  }

  /** Returns the value of `ClusterSnapshot.unreachableVolumes`. API errors other than 403 and 404 are thrown. */
  async of(snapshot: ClusterSnapshot): Promise<ReadonlyMap<string, string>> {
    const nowMs = this.#clock.monotonicMs();
    for (const [key, { untilMs }] of this.#reads) if (untilMs <= nowMs) this.#reads.delete(key);
    const labels = snapshot.cluster.spec.repair?.localVolumeLabels;
    const answer = async (question: PlacementQuestion): Promise<[string, string][]> => {
      const why = await this.#explain(question, labels);
      return why === undefined ? [] : [[question.claim.metadata.name, why]];
    };
    return new Map((await pLimit(CALLS_MAX).map(placementQuestions(snapshot), answer)).flat());
  }

  async #explain(
    question: PlacementQuestion,
    labels: readonly string[] | undefined,
  ): Promise<string | undefined> {
    const present = question.node === undefined ? undefined : await this.#node(question.node);
    if (present !== undefined && admits(present, question)) return undefined;
    const name = question.claim.spec.volumeName ?? '';
    const volume = await this.#read(`pv/${name}`, () =>
      this.#kube.get(RESOURCES.volumes, { name }),
    );
    if (volume === 'forbidden') return suspect(question);
    if (volume === undefined) return undefined;
    const host = pinnedHost(volume, labels);
    if (host === undefined) return this.#findZone(question, volume);
    const node = present ?? (await this.#nodeOf(host));
    // The volume of a Node that is gone is a case for the repair.
    return node && !admits(node, question)
      ? `is on node ${node.metadata.name}, ${EXCLUDED}`
      : undefined;
  }

  async #findZone(
    question: PlacementQuestion,
    { spec }: PersistentVolume,
  ): Promise<string | undefined> {
    const affinity = spec.nodeAffinity?.required?.nodeSelectorTerms;
    if (affinity === undefined) return undefined;
    const isOutside =
      contradicts(affinity, question.wanted) ||
      liesOutside(affinity, question, await this.#nodes());
    const places = affinity
      .flatMap(({ matchExpressions = [] }) => matchExpressions)
      .map(({ key, values = [] }) => `${key}=${values.join(',')}`);
    return isOutside ? `is in ${places.join(' ')}, ${EXCLUDED}` : undefined;
  }

  async #nodeOf({ name, label = '' }: Host): Promise<Node | undefined> {
    const isLabelled = ({ metadata }: Node): boolean => metadata.labels?.[label] === name;
    return (await this.#node(name)) ?? (await this.#nodes()).find(isLabelled);
  }

  async #node(name: string): Promise<Node | undefined> {
    const node = await this.#read(`node/${name}`, () => this.#kube.get(RESOURCES.nodes, { name }));
    return node === 'forbidden' ? undefined : node;
  }

  async #nodes(): Promise<readonly Node[]> {
    const list = await this.#read('nodes', () => this.#kube.list(RESOURCES.nodes, {}));
    return list === 'forbidden' ? [] : list.items;
  }

  #read<T>(key: string, request: () => Promise<T>): Promise<T | 'forbidden'> {
    const known = this.#reads.get(key)?.value as Promise<T | 'forbidden'> | undefined;
    if (known !== undefined) return known;
    const value = request().catch((error: unknown) => {
      if (error instanceof KubeError && error.status === FORBIDDEN) return 'forbidden' as const;
      this.#reads.delete(key);
      throw error;
    });
    this.#reads.set(key, { value, untilMs: this.#clock.monotonicMs() + KEPT_MS });
    return value;
  }
}

function suspect({ isNarrowed, claim }: PlacementQuestion): string | undefined {
  return isNarrowed && !isCloudDisk(claim) ? UNSEEN : undefined;
}
