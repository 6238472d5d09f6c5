/**
 * Simulates PVCs for `ModelWorld`, the planner's test model. StatefulSets create the PVCs, which are bound and resized
 * immediately and outlive their pods.
 */
import type { PersistentVolumeClaim, StatefulSet } from '../api/kube-object.ts';

/** PVCs of this class are never bound. */
export const UNKNOWN_STORAGE_CLASS = 'mistyped';

export class ModelPvcs {
  readonly #pvcs = new Map<string, PersistentVolumeClaim>();
  #count = 0;

  list(): readonly PersistentVolumeClaim[] {
    return [...this.#pvcs.values()];
  }

  has(pod: string): boolean {
    return this.#pvcs.has(`data-${pod}`);
  }

  make(pod: string, set: StatefulSet | undefined): void {
    const template = set?.spec.volumeClaimTemplates?.[0];
    if (template === undefined || this.has(pod)) return;
    const name = `data-${pod}`;
    const metadata = {
      name,
      namespace: 'data',
      uid: `pvc-${this.#count++}`,
      labels: template.metadata.labels,
    };
    this.#put({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec: template.spec });
  }

  remove(name: string): void {
    this.#pvcs.delete(name);
  }

  /** A deleted PVC stays for as long as its pod does. */
  delete(name: string, pods: ReadonlySet<string>): void {
    const pvc = this.#pvcs.get(name);
    if (pvc === undefined || !pods.has(name.replace('data-', ''))) return this.remove(name);
    this.#put({ ...pvc, metadata: { ...pvc.metadata, deletionTimestamp: '2026-01-01T00:00:00Z' } });
  }

  release(pod: string): void {
    const name = `data-${pod}`;
    if (this.#pvcs.get(name)?.metadata.deletionTimestamp !== undefined) this.remove(name);
  }

  resize(name: string, size: string): void {
    const pvc = this.#pvcs.get(name);
    if (pvc === undefined) throw new Error(`there is no PVC ${name}`);
    this.#put({ ...pvc, spec: { ...pvc.spec, resources: { requests: { storage: size } } } });
  }

  #put(pvc: PersistentVolumeClaim): void {
    const { storage = '' } = pvc.spec.resources?.requests ?? {};
    const status =
      pvc.spec.storageClassName === UNKNOWN_STORAGE_CLASS
        ? { phase: 'Pending' }
        : { phase: 'Bound', capacity: { storage: String(storage) } };
    this.#pvcs.set(pvc.metadata.name, { ...pvc, status });
  }
}
