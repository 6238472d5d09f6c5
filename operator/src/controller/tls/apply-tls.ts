/** Writes the objects that hold a cluster's certificates. */
import { FIELD_MANAGERS } from '../../api/names.ts';
import { RESOURCES } from '../../api/resources.ts';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import { withMemory } from '../../core/diff/needs-apply.ts';
import { withTrackedMetadata } from '../../core/resources/inherited-metadata.ts';
import { ownerlessLabels } from '../../core/resources/labels.ts';
import { namespaceOf } from '../../core/resources/names.ts';
import type { TlsAction } from '../../core/verdict.ts';
import type { Kube } from '../../ports/kube.ts';
import { encodeBase64 } from '../secret-data.ts';

const OPTIONS = { fieldManager: FIELD_MANAGERS.spec, force: true };

/**
 * Applies a cert-manager Certificate or a TLS Secret. The Secret has no owner reference, so it outlives the Cluster as
 * the PVCs do. If the Cluster is recreated on those PVCs, their config still says to use TLS, so the pods need it.
 */
export async function applyTls(kube: Kube, cluster: Cluster, action: TlsAction): Promise<void> {
  if (action.kind === 'request-certificate') {
    await kube.apply(RESOURCES.certificates, withMemory(action.intent), OPTIONS);
    return;
  }
  const labels = ownerlessLabels(cluster.metadata.name, 'cluster');
  const data = Object.entries(action.files).map(
    ([key, text]) => [key, encodeBase64(text)] as const,
  );
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: withTrackedMetadata(cluster, {
      name: action.name,
      namespace: namespaceOf(cluster),
      labels,
    }),
    type: 'Opaque',
    data: Object.fromEntries(data),
  };
  await kube.apply(RESOURCES.secrets, secret, OPTIONS);
}
