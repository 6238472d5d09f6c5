/** Looks up the Secrets and ConfigMaps that may keep pods from starting. Running pods cause no request. */
import type { KubeObject, Pod } from '../api/kube-object.ts';
import { RESOURCES } from '../api/resources.ts';
import type { Cluster } from '../api/v1alpha1/cluster.ts';
import { describeReference, referencesToCheck } from '../core/references/pod-references.ts';
import { cookieSecretName, namespaceOf, tlsSecretName } from '../core/resources/names.ts';
import type { PodReference } from '../core/snapshot.ts';
import type { Kube } from '../ports/kube.ts';

/** Kubernetes does not validate the names that a pod refers to, but rejects a request for some invalid ones. */
const OBJECT_NAME = /^[a-z0-9][-a-z0-9.]*$/;

export async function observePodReferences(
  kube: Kube,
  cluster: Cluster,
  pods: readonly Pod[],
): Promise<ReadonlyMap<string, PodReference>> {
  // The operator and Kubernetes create these themselves.
  const managed = [
    `Secret ${cookieSecretName(cluster.metadata.name)}`,
    `Secret ${tlsSecretName(cluster.metadata.name)}`,
    'ConfigMap kube-root-ca.crt',
  ];
  const found = new Map<string, PodReference>();
  for (const { kind, name } of pods.flatMap(referencesToCheck)) {
    const key = describeReference({ kind, name });
    if (found.has(key) || managed.includes(key) || !OBJECT_NAME.test(name)) continue;
    const resource = kind === 'Secret' ? RESOURCES.secrets : RESOURCES.configMaps;
    const object = await kube.get<KubeObject>(resource, { name, namespace: namespaceOf(cluster) });
    const createdMs = Date.parse(object?.metadata.creationTimestamp ?? '');
    found.set(key, object === undefined ? 'missing' : { createdMs });
  }
  return found;
}
