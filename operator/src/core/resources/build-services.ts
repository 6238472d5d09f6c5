/** Builds the Services of a cluster: a headless one for peers, one for administrators, and one for each template. */
import { LABELS } from '../../api/names.ts';
import type { Cluster, ReplicaSetTemplate } from '../../api/v1alpha1/cluster.ts';
import type { Intent } from '../verdict.ts';
import { clusterLabels, instanceSelector } from './labels.ts';
import { OPAQUE } from './mesh.ts';
import { adminServiceName, namespaceOf, PORTS, templateServiceName } from './names.ts';
import { ownerReference } from './owner.ts';

const HTTP = { name: 'http', port: PORTS.http, targetPort: 'http', protocol: 'TCP' };
const IPROTO = {
  name: 'iproto',
  port: PORTS.iproto,
  targetPort: 'iproto',
  protocol: 'TCP',
  ...OPAQUE,
};
const IPROTO_TLS = {
  name: 'iproto-tls',
  port: PORTS.iprotoTls,
  targetPort: 'iproto-tls',
  protocol: 'TCP',
  ...OPAQUE,
};

export interface ServiceOptions {
  readonly hasTls?: boolean;
  /** Whether any pod of the cluster has an Istio sidecar. */
  readonly hasSidecars?: boolean;
}

export function buildServices(
  cluster: Cluster,
  { hasTls, hasSidecars }: ServiceOptions = {},
): readonly Intent[] {
  const binary = hasTls === true ? [IPROTO, IPROTO_TLS] : [IPROTO];
  const opaqueHttp = { ...HTTP, ...OPAQUE };
  // A sidecar needs all Services of its pod to declare the same protocol for a port. Without sidecars, the Services for
  // clients declare none for HTTP, because gateways such as Traefik refuse to route HTTP to a port declared as `tcp`.
  const http = hasSidecars === true ? opaqueHttp : HTTP;
  const name = cluster.metadata.name;
  const instances = instanceSelector(name);
  return [
    build(cluster, name, {
      clusterIP: 'None',
      // DNS must list pods that are not ready, because instances become ready only after they reach each other.
      publishNotReadyAddresses: true,
      selector: instances,
      ports: [opaqueHttp, ...binary],
    }),
    build(cluster, adminServiceName(name), { selector: instances, ports: [http] }),
    ...cluster.spec.replicaSets.map((template) =>
      buildTemplateService(cluster, template, [http, ...binary]),
    ),
  ];
}

function buildTemplateService(
  cluster: Cluster,
  template: ReplicaSetTemplate,
  ports: readonly object[],
): Intent {
  const { name } = cluster.metadata;
  const { labels, annotations, ...settings } = template.service ?? {};
  const service = build(cluster, templateServiceName(name, template.name), {
    ...settings,
    selector: { ...instanceSelector(name), [LABELS.template]: template.name },
    ports,
  });
  return {
    ...service,
    metadata: {
      ...service.metadata,
      labels: { ...labels, ...service.metadata.labels },
      ...(annotations === undefined ? {} : { annotations }),
    },
  };
}

function build(cluster: Cluster, name: string, spec: Record<string, unknown>): Intent {
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: {
      name,
      namespace: namespaceOf(cluster),
      labels: clusterLabels(cluster.metadata.name, 'cluster'),
      ownerReferences: [ownerReference(cluster)],
    },
    spec,
  };
}
