/** Reacts to silent and deleted nodes, with the default timing of kube-controller-manager. */
import { type NodeApi, PODS } from '../../../../cli/src/embedded/node/node-api.ts';
import { isTerminating, type Pod } from '../../../../cli/src/embedded/node/objects.ts';
import type { VirtualTime } from '../virtual-time.ts';
import { type ClusterNode, conditionOf, isNodeReady, NODES, setCondition } from './objects.ts';

/** This is `--node-monitor-grace-period`. */
const SILENCE_MS = 50_000;
/** Every pod tolerates the taint of an unreachable node for this long. */
const TOLERATION_MS = 300_000;
/** The pod garbage collector waits this long for a deleted Node to come back. */
const QUARANTINE_MS = 40_000;
const TAINTS = ['NoSchedule', 'NoExecute'].map((effect) => ({
  key: 'node.kubernetes.io/unreachable',
  effect,
}));
const READY = { type: 'Ready', status: 'True', reason: 'KubeletReady' };
const SILENT = {
  type: 'Ready',
  status: 'Unknown',
  reason: 'NodeStatusUnknown',
  message: 'Kubelet stopped posting node status.',
};
const EVICTED = { type: 'DisruptionTarget', status: 'True', reason: 'DeletionByTaintManager' };

export class NodeLifecycle {
  readonly #time: VirtualTime;
  readonly #api: NodeApi;
  readonly #heardMs = new Map<string, number>();
  readonly #existedMs = new Map<string, number>();

  constructor(time: VirtualTime, api: NodeApi) {
    this.#time = time;
    this.#api = api;
  }

  heartbeat(name: string): void {
    this.#heardMs.set(name, this.#time.nowMs);
    const node = this.#api.get(NODES, { namespace: '', name });
    if (node !== undefined && !isNodeReady(node)) this.#mark(node, true);
  }

  monitor(): void {
    const { nowMs } = this.#time;
    for (const node of this.#api.list(NODES)) {
      const { name } = node.metadata;
      this.#existedMs.set(name, nowMs);
      if (isNodeReady(node) && nowMs - (this.#heardMs.get(name) ?? 0) > SILENCE_MS)
        this.#mark(node, false);
    }
    const nodes = this.#api.list(NODES);
    for (const pod of this.#api.list(PODS)) this.#monitorPod(pod, nodes);
  }

  #mark(node: ClusterNode, isReady: boolean): void {
    this.#time.trace(`${node.metadata.name} is ${isReady ? 'Ready' : 'NotReady'}`);
    setCondition(this.#api, NODES, node, isReady ? READY : SILENT);
    this.#api.patch(NODES, node.metadata, { body: { spec: { taints: isReady ? null : TAINTS } } });
  }

  #monitorPod(pod: Pod, nodes: readonly ClusterNode[]): void {
    const { nodeName } = pod.spec;
    if (nodeName === undefined) return;
    const node = nodes.find(({ metadata }) => metadata.name === nodeName);
    if (node === undefined) {
      const goneMs = this.#time.nowMs - (this.#existedMs.get(nodeName) ?? 0);
      if (goneMs > QUARANTINE_MS) this.#api.delete(PODS, pod, { gracePeriodSeconds: 0 });
      return;
    }
    if (isNodeReady(node)) return;
    setCondition(this.#api, PODS, pod, { type: 'Ready', status: 'False' });
    const taintedMs =
      this.#time.wallMs() - Date.parse(conditionOf(node, 'Ready')?.lastTransitionTime ?? '');
    // When every node is silent, Kubernetes suspects its own network, and evicts nothing.
    if (taintedMs < TOLERATION_MS || isTerminating(pod) || !nodes.some(isNodeReady)) return;
    setCondition(this.#api, PODS, pod, EVICTED);
    this.#api.delete(PODS, pod);
  }
}
