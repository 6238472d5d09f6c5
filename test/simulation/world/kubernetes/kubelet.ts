/**
 * Runs the pods of one node, from one boot until the node goes down. While it cannot reach the API server, its
 * containers keep running and restarting, but it learns of no change to a pod, and its writes are lost.
 */
import { EventRecorder } from '../../../../cli/src/embedded/node/event-recorder.ts';
import { type NodeApi, PODS } from '../../../../cli/src/embedded/node/node-api.ts';
import type { Pod } from '../../../../cli/src/embedded/node/objects.ts';
import { PodWorker } from '../../../../cli/src/embedded/node/pods/pod-worker.ts';
import type { Host } from '../network/network.ts';
import type { Scheduled, VirtualProcess } from '../process.ts';
import { HOSTNAME_LABEL, NODES } from './objects.ts';
import { type NodeParts, Sandbox } from './sandbox.ts';

const HEARTBEAT_MS = 10_000;
const REACTION_MS = 20;

export class Kubelet {
  readonly process: VirtualProcess;
  /** The node's pods by their UID. */
  readonly pods = new Map<
    string,
    { readonly worker: PodWorker; readonly sandbox: Sandbox; pod: Pod | undefined }
  >();
  readonly #parts: NodeParts;
  readonly #host: Host;
  #pass: Scheduled | undefined;
  #isRegistered = false;

  constructor(parts: NodeParts, host: Host) {
    const { machine, plane } = parts;
    this.#parts = parts;
    this.#host = host;
    this.process = machine.spawn(`kubelet of ${machine.name}`);
    host.attach(this.process);
    const unsubscribe = plane.api.subscribe((plural) => {
      if (plural === 'pods') this.#pass ??= this.process.after(REACTION_MS, () => this.#sync());
    });
    this.process.onKill(unsubscribe);
    this.process.run(() => this.#heartbeat());
  }

  #isConnected(): boolean {
    const {
      world: { network },
      plane,
    } = this.#parts;
    return network.reaches(this.#host, plane.host) && network.reaches(plane.host, this.#host);
  }

  #heartbeat(): void {
    const {
      plane,
      machine: { name },
    } = this.#parts;
    this.process.after(HEARTBEAT_MS, () => this.#heartbeat());
    if (!this.#isConnected()) return;
    // A kubelet registers once, so a deleted Node comes back only with a reboot.
    const metadata = { namespace: '', name, labels: { [HOSTNAME_LABEL]: name } };
    if (!this.#isRegistered) plane.api.create(NODES, { metadata, spec: {} });
    this.#isRegistered = true;
    plane.process.run(() => plane.lifecycle.heartbeat(name));
    this.#sync();
    for (const { worker } of this.pods.values()) {
      worker.renewVolumes();
      worker.renewStatus();
    }
  }

  #sync(): void {
    this.#pass = undefined;
    if (!this.#isConnected()) return;
    const { plane, machine, emptyDirs } = this.#parts;
    const assigned = plane.api.list(PODS).filter(({ spec }) => spec.nodeName === machine.name);
    const pods = new Map(assigned.map((pod) => [pod.metadata.uid, pod]));
    for (const [uid, known] of this.pods) {
      if (known.pod === pods.get(uid)) continue;
      known.pod = pods.get(uid);
      known.worker.notice(known.pod);
    }
    for (const uid of emptyDirs.keys()) if (!pods.has(uid)) emptyDirs.delete(uid);
    for (const [uid, pod] of pods) if (!this.pods.has(uid)) void this.#run(pod);
  }

  async #run(pod: Pod): Promise<void> {
    const { clock } = this.process;
    const api = this.#api();
    const events = new EventRecorder(api, this.#parts.plane.process.clock, 'kubelet');
    const sandbox = new Sandbox(this.#parts, this.process, pod);
    const worker = new PodWorker({ api, events, sandbox, clock, pace: 'kubelet' }, pod);
    this.pods.set(pod.metadata.uid, { worker, sandbox, pod });
    await worker.run();
    this.pods.delete(pod.metadata.uid);
  }

  #api(): NodeApi {
    const { api } = this.#parts.plane;
    const write = (send: () => void): void => {
      if (this.#isConnected()) send();
    };
    return {
      list: (resource) => api.list(resource),
      get: (resource, name) => api.get(resource, name),
      subscribe: (listener) => api.subscribe(listener),
      create: (...args) => write(() => api.create(...args)),
      patch: (...args) => write(() => api.patch(...args)),
      delete: (...args) => write(() => api.delete(...args)),
    };
  }
}
