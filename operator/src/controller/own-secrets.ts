/** Reads the metadata of the Secrets that the operator has created for a cluster. */
import type { KubeObject } from '../api/kube-object.ts';
import { RESOURCES } from '../api/resources.ts';
import {
  caSecretName,
  cookieSecretName,
  MEMORY,
  namespaceOf,
  tlsSecretName,
} from '../core/resources/names.ts';
import { isOurs } from '../core/resources/owner.ts';
import type { ClusterSnapshot } from '../core/snapshot.ts';
import type { Kube } from '../ports/kube.ts';

/** Secrets are not cached, so they are read only while they may have `spec.inheritedMetadata` to gain or to lose. */
export async function readOwnSecrets(
  kube: Kube,
  { cluster, claims, pods }: Pick<ClusterSnapshot, 'cluster' | 'claims' | 'pods'>,
): Promise<readonly KubeObject[]> {
  const hasKeys = ({ metadata }: KubeObject): boolean =>
    metadata.annotations?.[MEMORY.inheritedKeys] !== undefined;
  if (cluster.spec.inheritedMetadata === undefined && ![...claims, ...pods].some(hasKeys))
    return [];
  const { name } = cluster.metadata;
  const secrets = await Promise.all(
    [cookieSecretName, caSecretName, tlsSecretName].map((nameOf) =>
      kube.get(RESOURCES.secrets, { namespace: namespaceOf(cluster), name: nameOf(name) }),
    ),
  );
  return secrets
    .flatMap((secret) => (secret !== undefined && isOurs(secret, name) ? [secret] : []))
    .map(({ apiVersion, kind, metadata }) => ({ apiVersion, kind, metadata }));
}
