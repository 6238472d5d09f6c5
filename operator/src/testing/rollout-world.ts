/**
 * Extends the planner's test model with slow-starting pods, images that never start, and nodes. It throws if the
 * operator restarts a pod when that would harm the cluster.
 */
import assert from 'node:assert/strict';
import type { Pod } from '../api/kube-object.ts';
import type { ClusterSpec } from '../api/v1alpha1/cluster.ts';
import type { Condition } from '../api/v1alpha1/conditions.ts';
import { type ClusterPlan, planCluster } from '../core/plan-cluster.ts';
import type { ClusterSnapshot } from '../core/snapshot.ts';
import { statusOf } from '../core/snapshot.ts';
import type { Action } from '../core/verdict.ts';
import { ModelWorld } from './model-world.ts';

export const BROKEN_IMAGE = 'employees:broken';
/** A pod with this image starts, but its instance never responds. */
export const HANGING_IMAGE = 'employees:hanging';

const START_TICKS = 2;
const QUIET_ROUNDS = 3;
const ROUNDS_MAX = 300;

export class RolloutWorld extends ModelWorld {
  /** The cordoned nodes. Each pod runs on a node with the pod's own name. */
  readonly cordoned = new Set<string>();
  /** A log of what the operator did to pods and leaders. Pod names in it lack the cluster's name as a prefix. */
  readonly steps: string[] = [];
  /** The images whose pods crash. A test can add an image that has run well so far. */
  readonly crashing = new Set([BROKEN_IMAGE]);
  readonly #startsIn = new Map<string, number>();

  readonly #createdAt = new Map<string, string>();
  #writes = 0;

  override reconcile(steps = Number.POSITIVE_INFINITY): ClusterPlan {
    // The first of the `steps` writes is the status, so the operator can take one action fewer than that.
    this.#writes = Math.max(0, steps - 1);
    return super.reconcile(steps);
  }

  override plan(): ClusterPlan {
    const snapshot = this.snapshot();
    const plan = planCluster(snapshot);
    for (const action of plan.actions.slice(0, this.#writes)) this.#watch(action, snapshot);
    this.#writes = 0;
    return plan;
  }

  override tick(): void {
    const known = new Set(this.pods);
    super.tick();
    for (const pod of this.pods) {
      const left = known.has(pod) ? (this.#startsIn.get(pod) ?? 0) - 1 : START_TICKS;
      this.#startsIn.set(pod, left);
      if (!known.has(pod)) this.#createdAt.set(pod, new Date(this.nowMs).toISOString());
      const image = this.imageOf(pod);
      if (left > 0 || image === HANGING_IMAGE || this.crashing.has(image)) this.silent.add(pod);
      else this.silent.delete(pod);
    }
  }

  override snapshot(): ClusterSnapshot {
    const snapshot = super.snapshot();
    return {
      ...snapshot,
      pods: snapshot.pods.map((pod) => this.#withContainer(pod)),
      instances: snapshot.instances.map((instance) => ({ ...instance, node: instance.podName })),
      cordonedNodes: this.cordoned,
    };
  }

  /** Reconciles until the operator has had nothing to do or report for a while. */
  run(): this {
    for (let round = 0, quiet = 0; quiet < QUIET_ROUNDS; round++) {
      assert.ok(round < ROUNDS_MAX, `never at rest: ${JSON.stringify(this.plan().trace)}`);
      const { actions, status, trace } = this.reconcile();
      const awaitsTime = trace.some(
        ({ reason, message }) =>
          reason === 'Rechecking' || message.includes('has been the leader for'),
      );
      quiet = actions.length === 0 && status === undefined && !awaitsTime ? quiet + 1 : 0;
    }
    return this;
  }

  declare(fields: Partial<ClusterSpec>): this {
    this.editSpec((spec) => ({ ...spec, ...fields }));
    return this;
  }

  editTemplate(name: string, fields: Partial<ClusterSpec['replicaSets'][number]>): this {
    const { replicaSets } = this.cluster.spec;
    return this.declare({
      replicaSets: replicaSets.map((one) => (one.name === name ? { ...one, ...fields } : one)),
    });
  }

  annotateCluster(annotations: Readonly<Record<string, string>>): this {
    this.cluster = { ...this.cluster, metadata: { ...this.cluster.metadata, annotations } };
    return this;
  }

  imageOf(pod: string): string {
    return this.templates.get(pod)?.spec.containers[0]?.image ?? '';
  }

  podsWith(image: string): readonly string[] {
    return [...this.pods].filter((pod) => this.imageOf(pod) === image).toSorted();
  }

  condition(type: string): Condition | undefined {
    return this.cluster.status?.conditions?.find((condition) => condition.type === type);
  }

  #withContainer(bare: Pod): Pod {
    const creationTimestamp = this.#createdAt.get(bare.metadata.name) ?? '';
    const pod = { ...bare, metadata: { ...bare.metadata, creationTimestamp } };
    const { name } = pod.metadata;
    const isCrashing = this.crashing.has(this.imageOf(name));
    const isStarting = (this.#startsIn.get(name) ?? 0) > 0 || this.imageOf(name) === HANGING_IMAGE;
    if (!isCrashing && !isStarting) return pod;
    const run = isCrashing
      ? { restartCount: 3, state: { waiting: { reason: 'CrashLoopBackOff' } } }
      : {
          restartCount: 0,
          state: { running: { startedAt: creationTimestamp } },
        };
    const containerStatuses = [{ name: 'instance', ready: false, ...run }];
    return { ...pod, status: { ...pod.status, containerStatuses } };
  }

  #watch(action: Action, { instances }: ClusterSnapshot): void {
    const short = (pod = ''): string => pod.replace(`${this.cluster.metadata.name}-`, '');
    if (action.kind === 'promote') {
      const to = instances.find((instance) => statusOf(instance)?.uuid === action.to);
      this.steps.push(`promote ${short(to?.podName)}`);
    }
    if (action.kind !== 'evict-pod' && action.kind !== 'delete-pod') return;
    this.steps.push(`${action.kind === 'evict-pod' ? 'evict' : 'delete'} ${short(action.name)}`);
    const taken = instances.find(({ podName }) => podName === action.name);
    assert.ok(taken !== undefined);
    if (action.kind === 'delete-pod') {
      assert.equal(taken.ready, false, `${action.name} is deleted while it serves`);
      return;
    }
    const peers = instances.filter((one) => one !== taken && one.replicaSet === taken.replicaSet);
    const arePeersUp = peers.every(({ ready }) => ready);
    assert.ok(arePeersUp, `${action.name} is evicted while another member is down`);
    const isLeader = statusOf(taken)?.replicaSet?.writable === true;
    assert.ok(!isLeader || peers.length === 0, `${action.name} is evicted while it leads`);
  }
}
