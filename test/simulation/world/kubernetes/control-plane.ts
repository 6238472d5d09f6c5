/** The API server and the controllers of the simulated Kubernetes. The controllers use the object store directly. */

import { RESOURCES } from '@tonearm/operator/internal/api';
import { blockingBudget } from '../../../../cli/src/embedded/api/http/pod-subresources.ts';
import { equalJson } from '../../../../cli/src/embedded/api/json.ts';
import type { ObjectStore } from '../../../../cli/src/embedded/api/store/object-store.ts';
import { EventRecorder } from '../../../../cli/src/embedded/node/event-recorder.ts';
import {
  EVENTS,
  type NodeApi,
  type NodeResource,
  type ObjectName,
  PODS,
  PVCS,
  STATEFUL_SETS,
} from '../../../../cli/src/embedded/node/node-api.ts';
import {
  controllerUid,
  hasLabels,
  isReady,
  isTerminating,
  type NodeObject,
  type Pod,
} from '../../../../cli/src/embedded/node/objects.ts';
import { LOCAL_PORTS_ANNOTATION } from '../../../../cli/src/embedded/node/pods/local-address.ts';
import { StoreNodeApi } from '../../../../cli/src/embedded/node/store-node-api.ts';
import { StatefulSetController } from '../../../../cli/src/embedded/node/workloads/stateful-set-controller.ts';
import type { PodDisruptionBudget } from '../../../../operator/src/api/kube-object.ts';
import type { Host } from '../network/network.ts';
import type { Scheduled, VirtualProcess } from '../process.ts';
import type { World } from '../world.ts';
import { startApiServer } from './api-server.ts';
import { chooseNode } from './choose-node.ts';
import { LocalVolumes } from './local-volumes.ts';
import { NodeLifecycle } from './node-lifecycle.ts';
import { claimNamesOf, NODES, setCondition } from './objects.ts';
import { Services } from './services.ts';

const BUDGETS: NodeResource<NodeObject & PodDisruptionBudget & { readonly status?: object }> =
  RESOURCES.disruptionBudgets;
const WATCHED =
  /^(pods|statefulsets|persistentvolume.*|poddisruptionbudgets|nodes|resourcequotas)$/;
const REACTION_MS = 20;
const MONITOR_PERIOD_MS = 5000;
const EVENT_TTL_MS = 3_600_000;

export class ControlPlane {
  readonly host: Host;
  readonly store: ObjectStore;
  readonly api: NodeApi;
  readonly volumes: LocalVolumes;
  readonly lifecycle: NodeLifecycle;
  readonly process: VirtualProcess;
  readonly #sets: StatefulSetController;
  readonly #expiries = new Map<string, Scheduled>();
  #pass: Scheduled | undefined;

  constructor(world: World) {
    const { time, network } = world;
    this.host = network.addHost({ name: 'api-server' });
    this.store = startApiServer(world, this.host);
    const api = new StoreNodeApi(this.store);
    this.api = api;
    this.volumes = new LocalVolumes(time, api);
    this.lifecycle = new NodeLifecycle(time, api);
    this.process = time.spawn({ name: 'controller-manager' });
    const { clock } = this.process;
    this.#sets = new StatefulSetController(
      api,
      new EventRecorder(api, clock, 'statefulset-controller'),
      clock,
    );
    const services = new Services(world, api);
    network.dns.addZone((name) => services.resolve(name));
    api.subscribe((plural, object, isDeleted) => {
      if (plural === 'events') this.#expireLater(object, isDeleted);
      if (WATCHED.test(plural))
        this.#pass ??= this.process.after(REACTION_MS, () => this.#reconcile());
      // Kubernetes charges an eviction to its budget at once, so that a second one cannot slip through.
      if (plural === 'pods' && isTerminating(object)) queueMicrotask(() => this.#keepBudgets());
    });
    this.process.run(() => setInterval(() => this.lifecycle.monitor(), MONITOR_PERIOD_MS));
  }

  /** Returns false if a PodDisruptionBudget forbids the eviction. */
  evict(target: ObjectName): boolean {
    const { store } = this;
    const resource = store.resource(PODS);
    this.#keepBudgets();
    if (blockingBudget({ store, resource, target }) !== undefined) return false;
    store.delete(resource, target);
    return true;
  }

  #reconcile(): void {
    this.#pass = undefined;
    this.#sets.reconcile();
    for (const pod of this.api.list(PODS)) if (pod.spec.nodeName === undefined) this.#schedule(pod);
    this.volumes.reconcile(this.api.list(PODS));
    this.#keepBudgets();
  }

  #schedule(pod: Pod): void {
    const { api } = this;
    const { namespace } = pod.metadata;
    const claims = claimNamesOf(pod);
    const missing = claims.find((name) => {
      const pvc = api.get(PVCS, { namespace, name });
      return pvc === undefined || isTerminating(pvc);
    });
    const pinnedTo = claims.flatMap((name) => this.volumes.ofClaim(namespace, name)?.node ?? []);
    const choice =
      missing === undefined
        ? chooseNode({ pod, pinnedTo, pods: api.list(PODS), nodes: api.list(NODES) })
        : { message: `persistentvolumeclaim "${missing}" not found` };
    const outcome =
      'node' in choice
        ? { status: 'True' }
        : { status: 'False', reason: 'Unschedulable', ...choice };
    setCondition(api, PODS, pod, { type: 'PodScheduled', ...outcome });
    // As under `tonearm up`, all pods see the same backup directories, and the annotation tells the operator so.
    const metadata = { annotations: { [LOCAL_PORTS_ANNOTATION]: '' } };
    if ('node' in choice)
      api.patch(PODS, pod.metadata, { body: { metadata, spec: { nodeName: choice.node } } });
  }

  #keepBudgets(): void {
    const [pods, sets] = [this.api.list(PODS), this.api.list(STATEFUL_SETS)];
    for (const { metadata, spec, status: known } of this.api.list(BUDGETS)) {
      const covered = pods.filter(
        (pod) =>
          pod.metadata.namespace === metadata.namespace &&
          hasLabels(pod, spec.selector.matchLabels),
      );
      const expectedPods = sets
        .filter((set) => covered.some((pod) => controllerUid(pod) === set.metadata.uid))
        .reduce((sum, set) => sum + (set.spec.replicas ?? 1), 0);
      const currentHealthy = covered.filter((pod) => isReady(pod) && !isTerminating(pod)).length;
      const desiredHealthy = Math.max(0, expectedPods - (spec.maxUnavailable ?? 0));
      const disruptionsAllowed = Math.max(0, currentHealthy - desiredHealthy);
      const counts = { expectedPods, currentHealthy, desiredHealthy, disruptionsAllowed };
      const status = { ...counts, observedGeneration: metadata.generation };
      if (!equalJson(known, status))
        this.api.patch(BUDGETS, metadata, { body: { status }, subresource: 'status' });
    }
  }

  #expireLater(event: NodeObject, isDeleted: boolean): void {
    const { uid } = event.metadata;
    const expire = (): void => this.api.delete(EVENTS, event);
    this.#expiries.get(uid)?.cancel();
    if (isDeleted) this.#expiries.delete(uid);
    else this.#expiries.set(uid, this.process.after(EVENT_TTL_MS, expire));
  }
}
