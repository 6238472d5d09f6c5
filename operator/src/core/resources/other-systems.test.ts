/** Tests what the operator's objects must say for service meshes, the Cluster Autoscaler and each etcd version. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { StatefulSet } from '../../api/kube-object.ts';
import { buildCluster, buildReplicaSetObject, CLUSTER_UID } from '../../testing/cluster-objects.ts';
import { settledWorld } from '../../testing/snapshots.ts';
import { keepServices } from '../rules/keep-services.ts';
import type { Intent } from '../verdict.ts';
import { buildEtcdService, buildEtcdStatefulSet, type DesiredEtcd } from './build-etcd.ts';
import { buildEtcdNetworkPolicy } from './build-etcd-network-policy.ts';
import { buildNetworkPolicy } from './build-network-policy.ts';
import { buildServices } from './build-services.ts';
import { buildStatefulSet, checkInstancePods } from './build-stateful-set.ts';

const cluster = buildCluster();

function templateOf(intent: Intent): StatefulSet['spec']['template'] {
  return (intent['spec'] as StatefulSet['spec']).template;
}

/** Returns the ports that a mesh proxy would try to read, as `service:port`. */
function inspectedPorts(services: readonly Intent[]): readonly string[] {
  return services.flatMap(({ metadata, spec }) =>
    (spec as { ports: { name: string; appProtocol?: string }[] }).ports
      .filter(({ appProtocol }) => appProtocol !== 'tcp')
      .map(({ name }) => `${metadata.name}:${name}`),
  );
}

describe('in a service mesh', () => {
  it('declares every port as TCP with sidecars, and leaves HTTP to gateways without them', () => {
    const meshed = buildServices(cluster, { hasTls: true, hasSidecars: true });
    assert.deepEqual(inspectedPorts([...meshed, buildEtcdService(cluster)]), []);
    assert.deepEqual(inspectedPorts(buildServices(cluster, { hasTls: true })), [
      'employees-admin:http',
      'employees-router:http',
      'employees-storage:http',
    ]);
  });

  it('updates the Services as soon as one pod has a sidecar', () => {
    const snapshot = settledWorld().snapshot();
    assert.deepEqual(keepServices(snapshot), []);
    const annotations = { 'sidecar.istio.io/status': '{}' };
    const pods = snapshot.pods.map((pod, at) =>
      at === 0 ? { ...pod, metadata: { ...pod.metadata, annotations } } : pod,
    );
    assert.equal(keepServices({ ...snapshot, pods })[0]?.message, 'Applying 3 Services.');
  });

  it('opens the tunnel of ambient mode to the operator, and never to everyone', () => {
    for (const build of [buildEtcdNetworkPolicy, buildNetworkPolicy]) {
      const { ingress } = build(cluster, 'system')['spec'] as {
        ingress: { from?: object[]; ports?: { port?: number }[] }[];
      };
      const tunnels = ingress.filter(({ ports = [] }) => ports.some(({ port }) => port === 15008));
      assert.equal(tunnels.length, 1);
      assert.match(JSON.stringify(tunnels[0]?.from), /"operator"/);
    }
  });
});

describe('for node autoscalers', () => {
  const key = 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes';
  const listed = (spec: Record<string, unknown>, name = key): string | undefined => {
    const replicaSet = buildReplicaSetObject('employees-a-1', spec);
    const ids = { clusterUuid: CLUSTER_UID, replicaSetUuid: CLUSTER_UID };
    const desired = { cluster, replicaSet, ...ids, replicas: 2, found: undefined };
    assert.equal(checkInstancePods(desired), undefined);
    return templateOf(buildStatefulSet(desired)).metadata.annotations?.[name];
  };

  it('lists the emptyDir volumes, except one that holds rows', () => {
    assert.equal(listed({}), 'tmp,data');
    assert.equal(listed({ volume: { size: '1Gi' } }), 'tmp');
    assert.equal(listed({ ephemeral: true }), 'tmp');
  });

  it('asks Karpenter to spare only the pods that take their rows with them', () => {
    const name = 'karpenter.sh/do-not-disrupt';
    assert.equal(listed({ ephemeral: true }, name), 'true');
    for (const spec of [{}, { volume: { size: '1Gi' } }])
      assert.equal(listed(spec, name), undefined);
    const podTemplate = { metadata: { annotations: { [name]: 'false' } } };
    assert.equal(listed({ ephemeral: true, podTemplate }, name), 'false');
  });

  it("keeps the user's own list", () => {
    const podTemplate = { metadata: { annotations: { [key]: 'tmp,cache' } } };
    assert.equal(listed({ podTemplate }), 'tmp,cache');
  });
});

describe('the managed etcd', () => {
  const podOf = (fields: Partial<DesiredEtcd>): StatefulSet['spec']['template']['spec'] => {
    const desired = {
      cluster,
      clusterUuid: CLUSTER_UID,
      replicas: 3,
      image: 'etcd',
      found: undefined,
    };
    return templateOf(buildEtcdStatefulSet({ ...desired, ...fields })).spec;
  };

  it('gets the one name of the SAN option that its version knows', () => {
    for (const [image, prefix] of [
      ['quay.io/coreos/etcd:v3.5.21', 'ETCD_EXPERIMENTAL'],
      ['quay.io/coreos/etcd:v3.6.16', 'ETCD_EXPERIMENTAL'],
      ['quay.io/coreos/etcd:v3.7.1', 'ETCD'],
      ['registry.example:5000/etcd:3.10.0-0@sha256:3a', 'ETCD'],
      ['registry.example:5000/etcd@sha256:37', 'ETCD_EXPERIMENTAL'],
    ] as const) {
      const env = podOf({ image, tls: { mode: 'require', stamp: '' } }).containers[0]?.env ?? [];
      assert.deepEqual(
        env.map(({ name }) => name).filter((name) => name.includes('_SAN_')),
        [`${prefix}_PEER_SKIP_CLIENT_SAN_VERIFICATION`],
        image,
      );
    }
  });

  it('finds its own name without DNS only if it has one member', () => {
    assert.partialDeepStrictEqual(podOf({ replicas: 1 }), {
      hostAliases: [{ ip: '127.0.0.1', hostnames: ['employees-etcd-0.employees-etcd.data.svc'] }],
    });
    assert.ok(!('hostAliases' in podOf({ replicas: 2 })));
  });
});
