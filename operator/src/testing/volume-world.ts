/**
 * Extends the planner's test model with node pools and PersistentVolumes, for replica sets and the managed etcd. A volume
 * belongs to the pool of its first pod. The model throws if the operator strands a pod or loses a volume.
 */
import assert from 'node:assert/strict';
import type { PersistentVolumeClaim, Pod } from '../api/kube-object.ts';
import type { ClusterPlan } from '../core/plan-cluster.ts';
import type { VolumeFacts } from '../core/repair/volume-facts.ts';
import { pvcName } from '../core/resources/names.ts';
import type { ClusterSnapshot, InstanceFacts } from '../core/snapshot.ts';
import type { Action } from '../core/verdict.ts';
import { placementQuestions } from '../core/volumes/placement-questions.ts';
import { ETCD } from './etcd-world.ts';
import { ModelEtcdWorld } from './model-etcd.ts';

interface Volume {
  readonly pool: string | undefined;
  readonly storageClassName: string;
  readonly creationTimestamp: string;
  reclaim: VolumeFacts['reclaim'];
}

export class VolumeWorld extends ModelEtcdWorld {
  /** The PersistentVolumes, each under the UID of its PVC. */
  readonly volumes = new Map<string, Volume>();
  /** The class that Kubernetes writes into a PVC that names none. */
  defaultClass = 'standard';
  neededBytes = 2 ** 20;
  mayRetain = true;
  /** The pods whose PVCs the operator has deleted, without the name of the cluster. */
  readonly replaced: string[] = [];

  override reconcile(steps = Number.POSITIVE_INFINITY): ClusterPlan {
    const plan = super.reconcile(steps);
    for (const action of plan.actions.slice(0, Math.max(0, steps - 1))) this.#follow(action);
    return plan;
  }

  override snapshot(): ClusterSnapshot {
    const bare = super.snapshot();
    const claims = bare.claims.map((claim) => this.#bind(claim));
    const pods = bare.pods.map((pod) => this.#schedule(pod, claims));
    const instances = bare.instances.map((instance) => this.#withDisk(instance));
    const seen = { ...bare, claims, pods, instances };
    const unreachable = placementQuestions(seen).filter(
      ({ claim, wanted }) => wanted.nodeSelector?.['pool'] !== this.#volumeOf(claim).pool,
    );
    const factsOf = (claim: PersistentVolumeClaim): VolumeFacts => ({
      reclaim: this.mayRetain ? this.#volumeOf(claim).reclaim : 'forbidden',
    });
    return {
      ...seen,
      volumes: new Map(claims.map((claim) => [claim.metadata.name, factsOf(claim)])),
      unreachableVolumes: new Map(
        unreachable.map(({ claim }) => [claim.metadata.name, 'is in another pool']),
      ),
    };
  }

  #follow(action: Action): void {
    const retained = action.kind === 'retain-volume' ? this.volumes.get(action.name) : undefined;
    if (retained !== undefined) retained.reclaim = 'retained';
    if (action.kind === 'delete-pod' && action.name.includes(ETCD))
      this.deleteObjects({ deletePod: action });
    if (action.kind === 'resize-claim') this.#resizeEtcd(action.name, action.size);
    if (action.kind !== 'delete-claim') return;
    this.replaced.push(action.name.replace(pvcName(`${this.cluster.metadata.name}-`), ''));
    this.deleteObjects({ deleteClaim: action });
  }

  #resizeEtcd(name: string, storage: string): void {
    const claim = this.etcdClaims.get(name);
    if (claim === undefined) return;
    this.etcdClaims.set(name, {
      ...claim,
      spec: { ...claim.spec, resources: { requests: { storage } } },
    });
  }

  #poolOf(pod: string): string | undefined {
    const template = this.etcdPods.get(pod)?.template ?? this.templates.get(pod);
    return template?.spec.nodeSelector?.['pool'];
  }

  #volumeOf({ metadata: { name, uid = '' }, spec }: PersistentVolumeClaim): Volume {
    const pool = this.#poolOf(name.slice(pvcName('').length));
    const creationTimestamp = new Date(this.nowMs).toISOString();
    const { storageClassName = this.defaultClass } = spec;
    if (!this.volumes.has(uid))
      this.volumes.set(uid, { pool, storageClassName, creationTimestamp, reclaim: 'deleted' });
    return this.volumes.get(uid) ?? assert.fail();
  }

  #bind(claim: PersistentVolumeClaim): PersistentVolumeClaim {
    const { metadata, spec } = claim;
    const uid = metadata.uid ?? '';
    const { storageClassName, creationTimestamp } = this.#volumeOf(claim);
    const storage = String(spec.resources?.requests?.['storage']);
    return {
      ...claim,
      metadata: { ...metadata, creationTimestamp },
      spec: { ...spec, storageClassName, volumeName: uid },
      status: { phase: 'Bound', capacity: { storage } },
    };
  }

  #schedule(pod: Pod, claims: readonly PersistentVolumeClaim[]): Pod {
    const { name } = pod.metadata;
    const claim = claims.find(({ metadata }) => metadata.name === pvcName(name));
    const isPlaced = claim === undefined || this.#volumeOf(claim).pool === this.#poolOf(name);
    assert.ok(isPlaced || !this.joined().includes(name), `${name} cannot reach its volume`);
    if (isPlaced) this.down.delete(name);
    else this.down.add(name);
    if (isPlaced) this.silent.delete(name);
    else this.silent.add(name);
    return { ...pod, spec: { ...pod.spec, nodeName: isPlaced ? name : undefined } };
  }

  #withDisk(instance: InstanceFacts): InstanceFacts {
    if (instance.answer.kind !== 'status') return instance;
    const disk = { freeBytes: 2 ** 30, totalBytes: 2 ** 30, neededBytes: this.neededBytes };
    return { ...instance, answer: { kind: 'status', status: { ...instance.answer.status, disk } } };
  }
}
