/** Carries out the actions on PVCs and PersistentVolumes. */
import { FIELD_MANAGERS } from '../api/names.ts';
import { RESOURCES } from '../api/resources.ts';
import type { VolumeAction } from '../core/verdict.ts';
import type { Kube } from '../ports/kube.ts';
import type { ClusterCaches } from './cluster-caches.ts';

export async function applyToVolume(
  { kube, caches }: { readonly kube: Kube; readonly caches: ClusterCaches },
  namespace: string,
  action: VolumeAction,
): Promise<void> {
  const { name } = action;
  switch (action.kind) {
    case 'resize-claim': {
      const change = merging({ resources: { requests: { storage: action.size } } });
      caches.claims.offer(await kube.patch(RESOURCES.claims, { namespace, name }, change));
      return;
    }
    case 'retain-volume': {
      const change = merging({ persistentVolumeReclaimPolicy: 'Retain' });
      await kube.patch(RESOURCES.volumes, { name }, change);
      return;
    }
    case 'delete-claim': {
      const preconditions = { uid: action.uid, resourceVersion: action.resourceVersion };
      await kube.delete(RESOURCES.claims, { namespace, name }, { preconditions });
      return;
    }
    default:
      return action satisfies never;
  }
}

function merging(spec: object): Parameters<Kube['patch']>[2] {
  return {
    patch: { kind: 'merge', body: { spec } },
    options: { fieldManager: FIELD_MANAGERS.spec },
  };
}
