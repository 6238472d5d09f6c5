/** One node of the simulated Kubernetes, with what people and accidents do to it. */
import { PODS } from '../../../../cli/src/embedded/node/node-api.ts';
import type { Machine } from '../machine/machine.ts';
import type { Host } from '../network/network.ts';
import { Kubelet } from './kubelet.ts';
import { NODES } from './objects.ts';
import type { NodeParts, Sandbox } from './sandbox.ts';

/** `kubectl drain` repeats a rejected eviction this often. */
const DRAIN_RETRY_MS = 5000;

export class KubeNode {
  readonly name: string;
  readonly machine: Machine;
  readonly #parts: NodeParts;
  readonly #host: Host;
  #kubelet: Kubelet;
  #reconnect: (() => void) | undefined;

  constructor(parts: NodeParts) {
    this.#parts = parts;
    this.machine = parts.machine;
    this.machine.network = parts.world.network;
    this.name = parts.machine.name;
    this.#host = parts.world.network.addHost({ name: `kubelet of ${this.name}`, node: this.name });
    this.#kubelet = new Kubelet(parts, this.#host);
  }

  get isUp(): boolean {
    return this.machine.isUp;
  }

  sandboxOf(podUid: string): Sandbox | undefined {
    return this.#kubelet.pods.get(podUid)?.sandbox;
  }

  cordon(): void {
    this.#patch({ unschedulable: true });
  }

  uncordon(): void {
    this.#patch({ unschedulable: null });
  }

  /** Cordons the node and evicts its pods. Resolves when they are gone, or the node is no longer cordoned. */
  async drain(): Promise<void> {
    const { plane } = this.#parts;
    this.cordon();
    while (plane.api.get(NODES, { namespace: '', name: this.name })?.spec?.unschedulable === true) {
      const pods = plane.api.list(PODS).filter(({ spec }) => spec.nodeName === this.name);
      if (pods.length === 0) return;
      for (const { metadata } of pods) plane.evict(metadata);
      await plane.process.clock.sleep(DRAIN_RETRY_MS);
    }
  }

  /** The operating system stops the containers with SIGTERM. Their Pod objects stay, and run again after a boot. */
  async shutDown(): Promise<void> {
    this.#kubelet.process.kill();
    await this.machine.shutDown();
  }

  cutPower(): void {
    this.machine.cutPower();
  }

  /** Starts the node. Its pods get new IP addresses. */
  boot(): void {
    if (this.isUp) return;
    for (const { sandbox } of this.#kubelet.pods.values()) sandbox.host.remove();
    this.machine.boot();
    this.#kubelet = new Kubelet(this.#parts, this.#host);
  }

  /** Cuts off only the kubelet from the API server. */
  disconnect(): void {
    this.#reconnect ??= this.#parts.world.network.cut(this.#host, this.#parts.plane.host);
  }

  reconnect(): void {
    this.#reconnect?.();
    this.#reconnect = undefined;
  }

  /** Deletes the Node object. */
  delete(): void {
    const { api } = this.#parts.plane;
    const node = api.get(NODES, { namespace: '', name: this.name });
    if (node !== undefined) api.delete(NODES, node);
  }

  #patch(spec: object): void {
    this.#parts.plane.api.patch(NODES, { namespace: '', name: this.name }, { body: { spec } });
  }
}
