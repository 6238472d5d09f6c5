/**
 * Simulates PVCs for `ModelWorld`, the planner's test model. StatefulSets create the PVCs, which are bound and resized
 * immediately and outlive their pods.
 */
import type { PersistentVolumeClaim, StatefulSet } from '../api/kube-object.ts';
import type { Metadata, MetadataPatch } from '../core/resources/inherited-metadata.ts';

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
    const metadata = { ...template.metadata, name, namespace: 'data', uid: `pvc-${this.#count++}` };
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

  patch(name: string, changes: MetadataPatch): void {
    const pvc = this.#pvcs.get(name);
    if (pvc !== undefined) this.#pvcs.set(name, patched(pvc, changes));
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

export function patched<T extends { readonly metadata: Metadata }>(
  object: T,
  changes: MetadataPatch,
): T {
  const merged = (kind: keyof MetadataPatch): Record<string, string> =>
    Object.fromEntries(
      Object.entries({ ...object.metadata[kind], ...changes[kind] }).filter(
        (entry): entry is [string, string] => entry[1] !== null,
      ),
    );
  const metadata = {
    ...object.metadata,
    labels: merged('labels'),
    annotations: merged('annotations'),
  };
  return { ...object, metadata };
}
