/**
 * Extends `ModelWorld`, the planner's simulated cluster, with etcd pods and PVCs that behave as on Kubernetes. A pod
 * keeps the template that it was created with, and a deleted PVC stays until its pod is gone. Subclasses decide whether
 * the pods run a simulated etcd or real processes.
 */
import type { ContainerStatus, PersistentVolumeClaim, Pod } from '../api/kube-object.ts';
import type { EtcdAction, EtcdStatus } from '../core/etcd/facts.ts';
import type { MetadataPatch } from '../core/resources/inherited-metadata.ts';
import type { ClusterSnapshot } from '../core/snapshot.ts';
import { patched } from './model-pvcs.ts';
import { ModelWorld } from './model-world.ts';

export const ETCD = 'employees-etcd';

export interface EtcdPod {
  readonly name: string;
  readonly ordinal: number;
  readonly uid: string;
  readonly volumeUid: string;
  readonly template: Pick<Pod, 'spec'> & { readonly metadata: Omit<Pod['metadata'], 'name'> };
  crashes: number;
  /** The exit code of the last process, set only while none is running. */
  exitCode: number | undefined;
}

export class EtcdWorld extends ModelWorld {
  readonly etcdPods = new Map<string, EtcdPod>();
  readonly etcdClaims = new Map<string, PersistentVolumeClaim>();
  statuses: ReadonlyMap<string, EtcdStatus> = new Map();
  addressOf = (ordinal: number): string => `10.0.0.${ordinal}`;
  #uids = 0;

  setManaged(managed: { replicas: 1 | 3 | 5; image?: string; networkPolicy?: boolean }): void {
    this.editSpec((spec) => ({
      ...spec,
      failover: { ...spec.failover, stateProvider: { etcd: { managed } } },
    }));
  }

  /** Deletes a member's PVC and pod, as `kubectl delete pvc,pod` does. */
  loseVolume(ordinal: number): void {
    this.#deletePvc(`data-${ETCD}-${ordinal}`);
    this.etcdPods.delete(`${ETCD}-${ordinal}`);
  }

  deleteObjects({ deleteClaim, deletePod }: Omit<EtcdAction, 'kind'>): void {
    if (deleteClaim !== undefined) this.#deletePvc(deleteClaim.name);
    if (deletePod !== undefined) this.etcdPods.delete(deletePod.name);
  }

  override tick(): void {
    super.tick();
    const set = this.statefulSets.get(ETCD);
    const replicas = set?.spec.replicas ?? 0;
    for (const pod of this.etcdPods.values()) {
      if (pod.ordinal >= replicas && !this.orphaned.has(ETCD)) this.etcdPods.delete(pod.name);
    }
    for (const [name, { metadata }] of this.etcdClaims) {
      const isInUse = this.etcdPods.has(name.replace('data-', ''));
      if (metadata.deletionTimestamp !== undefined && !isInUse) this.etcdClaims.delete(name);
    }
    for (let ordinal = 0; ordinal < replicas; ordinal++) this.#keepPod(ordinal);
  }

  override snapshot(): ClusterSnapshot {
    const snapshot = super.snapshot();
    const isOther = ({ metadata }: Pod | PersistentVolumeClaim): boolean =>
      !metadata.name.includes(ETCD);
    const pods = [...this.etcdPods.values()];
    const readyReplicas = pods.filter((pod) => this.#isReady(pod)).length;
    return {
      ...snapshot,
      statefulSets: snapshot.statefulSets.map((set) =>
        set.metadata.name === ETCD
          ? { ...set, status: { readyReplicas, observedGeneration: set.metadata.generation } }
          : set,
      ),
      pods: [...snapshot.pods.filter(isOther), ...pods.map((pod) => this.#describe(pod))],
      claims: [...snapshot.claims.filter(isOther), ...this.etcdClaims.values()],
      instances: snapshot.instances.filter(({ replicaSet }) => replicaSet !== ETCD),
      etcdStatuses: new Map([...this.statuses].filter(([name]) => this.etcdPods.has(name))),
    };
  }

  protected override patchMetadata(name: string, changes: MetadataPatch): void {
    const pvc = this.etcdClaims.get(name);
    if (pvc === undefined) super.patchMetadata(name, changes);
    else this.etcdClaims.set(name, patched(pvc, changes));
  }

  #keepPod(ordinal: number): void {
    const name = `${ETCD}-${ordinal}`;
    const spec = this.statefulSets.get(ETCD)?.spec;
    const wanted = spec?.volumeClaimTemplates?.[0];
    if (spec === undefined || wanted === undefined || this.etcdPods.has(name)) return;
    const pvc = this.etcdClaims.get(`data-${name}`) ?? {
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { ...wanted.metadata, name: `data-${name}`, uid: `volume-${this.#uids++}` },
      spec: wanted.spec,
      status: { phase: 'Bound' },
    };
    this.etcdClaims.set(pvc.metadata.name, pvc);
    this.etcdPods.set(name, {
      name,
      ordinal,
      uid: `pod-${this.#uids++}`,
      volumeUid: pvc.metadata.uid ?? '',
      template: spec.template,
      crashes: 0,
      exitCode: undefined,
    });
  }

  #deletePvc(name: string): void {
    const pvc = this.etcdClaims.get(name);
    if (pvc === undefined) return;
    const metadata = { ...pvc.metadata, deletionTimestamp: '2026-01-01T00:00:00Z' };
    this.etcdClaims.set(name, { ...pvc, metadata });
  }

  #isReady({ name }: EtcdPod): boolean {
    return this.statuses.get(name)?.members !== undefined;
  }

  #describe(pod: EtcdPod): Pod {
    const { name, uid, template, crashes, exitCode } = pod;
    const ready = this.#isReady(pod);
    const container: ContainerStatus = {
      name: 'etcd',
      ready,
      restartCount: crashes,
      state: exitCode === undefined ? { running: {} } : { terminated: { exitCode } },
    };
    return {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { ...template.metadata, name, uid },
      spec: template.spec,
      status: {
        phase: 'Running',
        podIP: this.addressOf(pod.ordinal),
        conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
        containerStatuses: [container],
      },
    };
  }
}
