/**
 * A model for testing the planner, with Kubernetes objects, pods and their instances, disks and the config.
 *
 * It behaves as the real system does: a StatefulSet deletes all surplus pods at once, a disk outlives its pod, and
 * objects are deleted with their owners. It carries out plans, and throws if an action would harm the cluster.
 */
import {
  buildConfig,
  effectiveMode,
  topologyOf,
  validateConfig,
} from '@tonearm/runtime/internal/config';
import type { ClusterConfig, InstanceStatus, Topology } from '@tonearm/runtime/internal/contract';
import type { KubeObject, PodDisruptionBudget, Service, StatefulSet } from '../api/kube-object.ts';
import { ANNOTATIONS, FINALIZER } from '../api/names.ts';
import type { Cluster } from '../api/v1alpha1/cluster.ts';
import { type ReplicaSet, replicaSetSchema } from '../api/v1alpha1/replica-set.ts';
import { withMemory } from '../core/diff/needs-apply.ts';
import type { EtcdAction } from '../core/etcd/facts.ts';
import { type ClusterPlan, planCluster } from '../core/plan-cluster.ts';
import type { MetadataPatch } from '../core/resources/inherited-metadata.ts';
import type { ClusterSnapshot, CookieSecret, InstanceFacts, Remembered } from '../core/snapshot.ts';
import type { Action, AppliedKind, ChangeAction, Intent } from '../core/verdict.ts';
import { NOTHING_REMEMBERED, OPERATOR_FACTS } from './cluster-objects.ts';
import { guardLowering, guardPodSlots } from './harm-guards.ts';
import { describePod, describeStatus } from './instance-statuses.ts';
import { isStorage, ROLES } from './known-roles.ts';
import { ModelBuckets } from './model-buckets.ts';
import { ModelPvcs, patched } from './model-pvcs.ts';

interface Disk {
  uuid: string;
  version: number;
}

const NOW_MS = Date.parse('2026-01-01T00:00:00Z');

export class ModelWorld {
  cluster: Cluster;
  readonly replicaSets = new Map<string, ReplicaSet>();
  readonly statefulSets = new Map<string, StatefulSet>();
  readonly services = new Map<string, Service>();
  readonly disruptionBudgets = new Map<string, PodDisruptionBudget>();
  readonly networkPolicies = new Map<string, KubeObject>();
  readonly pods = new Set<string>();
  /** The template that each pod was created from, by pod name. */
  readonly templates = new Map<string, StatefulSet['spec']['template'] | undefined>();
  /** The pods whose process does not respond. */
  readonly silent = new Set<string>();
  /** The disks by pod name. They outlive all other objects. */
  readonly disks = new Map<string, Disk>();
  cookie: CookieSecret | undefined;
  config: ClusterConfig | undefined;
  changes = 0;
  nowMs = NOW_MS;
  remembered: Remembered = NOTHING_REMEMBERED;
  /** Decides whether the application rejects a config change. */
  refuses: (change: ChangeAction) => boolean = () => false;
  readonly buckets = new ModelBuckets();
  /** The UUID of each replica set's leader, by the UUID of the set. */
  protected readonly leaders = new Map<string, string>();
  readonly pvcs = new ModelPvcs();
  /** The StatefulSets that were deleted without their pods. */
  protected readonly orphaned = new Set<string>();
  #count = 100;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  editSpec(edit: (spec: Cluster['spec']) => Cluster['spec']): void {
    const { cluster } = this;
    const generation = (cluster.metadata.generation ?? 0) + 1;
    this.cluster = {
      ...cluster,
      metadata: { ...cluster.metadata, generation },
      spec: edit(cluster.spec),
    };
  }

  scale(name: string, replicas: number): void {
    const found = this.replicaSets.get(name);
    if (found === undefined) return;
    this.replicaSets.set(name, this.#bump(found, { ...found.spec, replicas }));
  }

  /** Deletes a ReplicaSet as a user would. The object remains until the operator removes its finalizer. */
  deleteReplicaSet(name: string): void {
    this.#editMetadata(name, { deletionTimestamp: '2026-01-01T00:00:00Z' });
    this.#collect();
  }

  /** Adds to the existing annotations. A null value removes one. */
  annotate(name: string, changes: Readonly<Record<string, string | null>>): void {
    const all = Object.entries({ ...this.replicaSets.get(name)?.metadata.annotations, ...changes });
    const kept = all.filter((entry): entry is [string, string] => entry[1] !== null);
    this.#editMetadata(name, { annotations: Object.fromEntries(kept) });
  }

  loseDisk(pod: string): void {
    this.disks.set(pod, { uuid: this.#newUuid(), version: 0 });
  }

  /**
   * Simulates deleting the Cluster and creating `cluster` in its place. Owned objects are deleted, and volumes stay.
   */
  replaceCluster(cluster: Cluster): void {
    this.replicaSets.clear();
    this.statefulSets.clear();
    this.services.clear();
    this.disruptionBudgets.clear();
    this.networkPolicies.clear();
    this.leaders.clear();
    for (const pod of this.pods) this.#removePod(pod);
    this.cluster = cluster;
  }

  setReady(statefulSet: string, readyReplicas: number): void {
    const found = this.statefulSets.get(statefulSet);
    if (found === undefined) return;
    this.statefulSets.set(statefulSet, { ...found, status: { readyReplicas } });
  }

  plan(): ClusterPlan {
    return planCluster(this.snapshot());
  }

  /**
   * Runs one reconcile. To simulate a killed operator, it stops after `steps` writes. The first write updates the
   * statuses, and each further write is one action. To make the plan stale, the model advances by `ticksMeanwhile`
   * seconds between planning and acting.
   */
  reconcile(steps = Number.POSITIVE_INFINITY, ticksMeanwhile = 0): ClusterPlan {
    const plan = this.plan();
    this.remembered = { ...this.remembered, symptoms: plan.symptoms };
    for (let tick = 0; tick < ticksMeanwhile; tick++) this.tick();
    if (steps > 0) this.#applyStatuses(plan);
    for (const action of plan.actions.slice(0, Math.max(0, steps - 1))) this.#act(action);
    this.tick();
    return plan;
  }

  /** Advances everything other than the operator by one second. */
  tick(): void {
    this.nowMs += 1000;
    for (const [name, { spec }] of this.statefulSets) this.#keepPods(name, spec.replicas ?? 0);
    for (const pod of this.pods)
      if (!this.statefulSets.has(setOf(pod)) && !this.orphaned.has(setOf(pod)))
        this.#removePod(pod);
    this.#elect();
    this.#spreadConfig();
    this.buckets.tick(this.config, [...this.leaders.keys()]);
  }

  snapshot(): ClusterSnapshot {
    const known = [...this.pods].filter((pod) => !this.silent.has(pod));
    const hasConfig = known.some((pod) => (this.disks.get(pod)?.version ?? 0) > 0);
    return {
      nowMs: this.nowMs,
      operator: OPERATOR_FACTS,
      cluster: this.cluster,
      replicaSets: [...this.replicaSets.values()],
      statefulSets: [...this.statefulSets.values()],
      services: [...this.services.values()],
      disruptionBudgets: [...this.disruptionBudgets.values()],
      networkPolicies: [...this.networkPolicies.values()],
      etcdStatuses: new Map(),
      pods: [...this.pods].map((pod) =>
        describePod(pod, this.templates.get(pod), this.#isReady(pod)),
      ),
      claims: this.pvcs.list(),
      cookie: this.cookie,
      providerCredentials: undefined,
      configSources: [],
      instances: [...this.pods].toSorted().map((pod) => this.#describeInstance(pod)),
      nodeZones: new Map(),
      cordonedNodes: new Set(),
      config: hasConfig ? this.config : undefined,
      roles: known.length > 0 ? ROLES : undefined,
      ...this.remembered,
    };
  }

  /** Throws on an etcd action, because this model has no etcd. The models that have one override this method. */
  protected onEtcd(action: EtcdAction): void {
    throw new Error(`no etcd runs here: ${JSON.stringify(action)}`);
  }

  /** Only a CoordinatedWorld restricts which running instance may become the leader. */
  protected mayLead(_replicaSetUuid: string, _uuid: string): boolean {
    return true;
  }

  topology(): Topology {
    return topologyOf(this.config);
  }

  /** Returns the sorted pod names of the instances in the config. */
  joined(): readonly string[] {
    return Object.values(this.topology().servers)
      .flatMap((server) => (server === 'expelled' ? [] : [server.alias]))
      .toSorted();
  }

  #keepPods(set: string, replicas: number): void {
    for (let ordinal = 0; ordinal < replicas; ordinal++) {
      const pod = `${set}-${ordinal}`;
      if (!this.pods.has(pod)) this.templates.set(pod, this.statefulSets.get(set)?.spec.template);
      this.pods.add(pod);
      if (!this.disks.has(pod)) this.loseDisk(pod);
      this.pvcs.make(pod, this.statefulSets.get(set));
    }
    for (const pod of this.#podsOf(set)) if (ordinalOf(pod) >= replicas) this.#removePod(pod);
  }

  #removePod(pod: string): void {
    this.pods.delete(pod);
    this.pvcs.release(pod);
    if (!this.pvcs.has(pod)) this.disks.delete(pod);
  }

  /** Gives the current config to every responding member, as a commit and replication between peers would. */
  #spreadConfig(): void {
    for (const pod of this.pods) {
      const disk = this.disks.get(pod);
      if (disk === undefined || this.silent.has(pod) || this.config === undefined) continue;
      if (this.#serverOf(disk.uuid) !== undefined) disk.version = this.config.meta.version;
    }
  }

  #applyStatuses(plan: ClusterPlan): void {
    if (plan.status !== undefined) this.cluster = { ...this.cluster, status: plan.status };
    for (const [name, status] of plan.replicaSetStatuses) {
      const found = this.replicaSets.get(name);
      if (found !== undefined) this.replicaSets.set(name, { ...found, status });
    }
  }

  #act(action: Action): void {
    if ('keys' in action) this.cookie = { hasCookie: true, operatorKeys: action.keys };
    switch (action.kind) {
      case 'apply':
        return this.#apply(action.resource, withMemory(action.intent));
      case 'scale':
        return this.scale(action.replicaSet, action.replicas);
      case 'size-replica-set':
        this.scale(action.name, action.replicas);
        return this.annotate(action.name, action.annotations);
      case 'patch-metadata':
        return this.patchMetadata(action.name, action);
      case 'discard':
        if (action.resource === 'claims') this.pvcs.remove(action.name);
        else if (this.statefulSets.delete(action.name)) this.orphaned.add(action.name);
        return;
      case 'delete-claim':
        return this.pvcs.delete(action.name, this.pods);
      case 'resize-claim':
        return this.pvcs.resize(action.name, action.size);
      case 'delete':
        return this.#delete(action.resource, action.name);
      case 'evict-pod':
      case 'delete-pod':
        return this.#removePod(action.name);
      case 'drop-finalizer':
        this.#editMetadata(action.name, { finalizers: [] });
        return this.#collect();
      case 'add-finalizer':
        return this.#editMetadata(action.name, { finalizers: [FINALIZER] });
      case 'withdraw-accepted-loss':
        return this.annotate(action.name, { [ANNOTATIONS.acceptDataLoss]: null });
      case 'withdraw-restore':
        return this.annotate(action.name, { [ANNOTATIONS.restoreFromBackup]: null });
      case 'promote':
        this.leaders.set(action.replicaSetUuid, action.to);
        return;
      case 'tell-expelled':
        return this.loseDisk(action.instance);
      case 'change':
        return this.#change(action);
      case 'etcd':
        return this.onEtcd(action);
      default: // The model ignores events, and its instances learn of commits immediately.
        return;
    }
  }

  protected patchMetadata(name: string, changes: MetadataPatch): void {
    const template = this.templates.get(name);
    if (template !== undefined) this.templates.set(name, patched(template, changes));
    else this.pvcs.patch(name, changes);
  }

  #delete(resource: AppliedKind, name: string): void {
    if (resource === 'replicaSets') this.deleteReplicaSet(name);
    else this[resource].delete(name);
  }

  #apply(resource: AppliedKind, intent: Intent): void {
    const { name } = intent.metadata;
    const found: KubeObject | undefined = this[resource].get(name);
    const object = {
      ...intent,
      metadata: {
        ...intent.metadata,
        uid: found?.metadata.uid ?? this.#newUuid(),
        resourceVersion: String(this.#count++),
        generation: (found?.metadata.generation ?? 0) + 1,
      },
    };
    if (resource === 'replicaSets') {
      const status = this.replicaSets.get(name)?.status;
      this.replicaSets.set(name, { ...replicaSetSchema.parse(object), status });
    } else if (resource === 'statefulSets') {
      this.orphaned.delete(name);
      const next = object as unknown as StatefulSet;
      if (!name.endsWith('-etcd')) guardLowering(this.statefulSets.get(name), next, this.joined());
      const status = { observedGeneration: object.metadata.generation };
      this.statefulSets.set(name, { ...next, status });
    } else {
      (this[resource] as Map<string, KubeObject>).set(name, object);
    }
  }

  #change(change: ChangeAction): void {
    const { wish, sections, message } = change;
    if (this.refuses(change)) {
      const rejectedChanges = [...this.remembered.rejectedChanges, { wish, message: 'no' }];
      this.remembered = { ...this.remembered, rejectedChanges };
      return;
    }
    const issues = validateConfig(sections, { previous: this.config, storesBuckets: isStorage });
    if (issues.length > 0) throw new Error(`not a valid config: ${JSON.stringify(issues)}`);
    guardPodSlots(this.topology(), topologyOf({ sections }), {
      leaders: this.leaders,
      ownsRows: isStorage,
      buckets: (uuid) => (this.buckets.mayLose.has(uuid) ? 0 : this.buckets.count(uuid)),
    });
    this.changes += 1;
    const base = {
      version: this.config?.meta.version ?? 0,
      checksum: this.config?.meta.checksum ?? '',
    };
    this.config = buildConfig(sections, {
      base,
      changeId: String(this.changes),
      clusterUuid: this.cluster.status?.uuid ?? '',
      author: 'operator',
      message,
      time: '2026-01-01T00:00:00Z',
    });
    this.#spreadConfig();
  }

  /** In the modes `disabled` and `eventual`, the failover priority alone decides who leads. */
  #candidates(uuid: string, priority: readonly string[]): readonly string[] {
    const mode = effectiveMode(this.topology(), uuid);
    const allowed = mode === 'disabled' ? priority.slice(0, 1) : priority;
    const alive = allowed.filter((one) => this.isAlive(one));
    return mode === 'eventual' ? alive.slice(0, 1) : alive;
  }

  #elect(): void {
    const { replicasets } = this.topology();
    for (const uuid of this.leaders.keys()) if (!(uuid in replicasets)) this.leaders.delete(uuid);
    for (const [uuid, { failover_priority: priority }] of Object.entries(replicasets)) {
      const alive = this.#candidates(uuid, priority);
      const leader = this.leaders.get(uuid);
      if (leader !== undefined && alive.includes(leader)) continue;
      const next = alive.find((one) => this.mayLead(uuid, one));
      if (next === undefined) this.leaders.delete(uuid);
      else this.leaders.set(uuid, next);
    }
  }

  protected isAlive(uuid: string): boolean {
    return [...this.pods].some(
      (pod) => this.disks.get(pod)?.uuid === uuid && !this.silent.has(pod),
    );
  }

  #serverOf(uuid: string): Exclude<Topology['servers'][string], 'expelled'> | undefined {
    const server = this.topology().servers[uuid];
    return server === 'expelled' ? undefined : server;
  }

  #isReady(pod: string): boolean {
    return !this.silent.has(pod) && (this.disks.get(pod)?.version ?? 0) > 0;
  }

  #describeInstance(pod: string): InstanceFacts {
    return {
      podName: pod,
      replicaSet: setOf(pod),
      ordinal: ordinalOf(pod),
      address: `${pod}:8081`,
      ready: this.#isReady(pod),
      terminating: false,
      node: '',
      createdMs: NOW_MS - 60_000,
      answer: this.silent.has(pod)
        ? { kind: 'silent', reason: 'no response' }
        : { kind: 'status', status: this.#status(pod) },
    };
  }

  #status(pod: string): InstanceStatus {
    const disk = this.disks.get(pod) ?? { uuid: '', version: 0 };
    const set = this.#serverOf(disk.uuid)?.replicaset_uuid;
    const [balancer] = this.leaders.values();
    const peers = Object.entries(this.topology().servers).filter(
      ([, other]) => other !== 'expelled' && other.replicaset_uuid === set,
    );
    return describeStatus({
      pod,
      replicaSet: setOf(pod),
      uuid: disk.uuid,
      clusterUuid: this.cluster.status?.uuid ?? '',
      version: disk.version,
      checksum: disk.version === 0 ? '' : (this.config?.meta.checksum ?? ''),
      replicaSetUuid: set,
      leader: set === undefined ? undefined : this.leaders.get(set),
      inSync: peers.map(([uuid]) => uuid).filter((uuid) => this.isAlive(uuid)),
      buckets: set === undefined ? 0 : this.buckets.count(set),
      rebalancers: disk.uuid === balancer ? this.buckets.describe(this.config) : [],
    });
  }

  #podsOf(set: string): readonly string[] {
    return [...this.pods].filter((pod) => setOf(pod) === set);
  }

  #editMetadata(name: string, fields: Partial<ReplicaSet['metadata']>): void {
    const found = this.replicaSets.get(name);
    if (found === undefined) return;
    this.replicaSets.set(name, { ...found, metadata: { ...found.metadata, ...fields } });
  }

  /** Removes deleted objects that have no finalizer, together with the objects that they own. */
  #collect(): void {
    for (const [name, { metadata }] of this.replicaSets) {
      const isGuarded = (metadata.finalizers ?? []).length > 0;
      if (metadata.deletionTimestamp === undefined || isGuarded) continue;
      if (this.joined().some((pod) => setOf(pod) === name)) {
        throw new Error(`${name} is removed with instances that the config knows`);
      }
      this.replicaSets.delete(name);
      this.statefulSets.delete(name);
      this.disruptionBudgets.delete(name);
    }
  }

  #bump(found: ReplicaSet, spec: ReplicaSet['spec']): ReplicaSet {
    const generation = (found.metadata.generation ?? 0) + 1;
    const resourceVersion = String(this.#count++);
    return { ...found, metadata: { ...found.metadata, generation, resourceVersion }, spec };
  }

  #newUuid(): string {
    return `0c000000-0000-4000-8000-${String(this.#count++).padStart(12, '0')}`;
  }
}

function setOf(pod: string): string {
  return pod.replace(/-\d+$/, '');
}

function ordinalOf(pod: string): number {
  return Number(/\d+$/.exec(pod)?.[0]);
}
