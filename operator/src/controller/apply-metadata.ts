/** Patches the labels and annotations of pods, PVCs and Secrets. */
import { FIELD_MANAGERS } from '../api/names.ts';
import { RESOURCES } from '../api/resources.ts';
import type { Action } from '../core/verdict.ts';
import { type Kube, KubeError } from '../ports/kube.ts';
import type { ClusterCaches } from './cluster-caches.ts';

export async function applyMetadata(
  { kube, caches }: { readonly kube: Kube; readonly caches: ClusterCaches },
  namespace: string,
  { resource, name, labels, annotations }: Extract<Action, { kind: 'patch-metadata' }>,
): Promise<void> {
  const target = { namespace, name };
  const change = {
    patch: { kind: 'merge', body: { metadata: { labels, annotations } } },
    options: { fieldManager: FIELD_MANAGERS.spec },
  } as const;
  try {
    if (resource === 'pods') caches.pods.offer(await kube.patch(RESOURCES.pods, target, change));
    else if (resource === 'secrets') await kube.patch(RESOURCES.secrets, target, change);
    else caches.claims.offer(await kube.patch(RESOURCES.claims, target, change));
  } catch (error) {
    // An earlier action of the same plan may have deleted the object.
    if (!(error instanceof KubeError) || error.status !== 404) throw error;
  }
}
