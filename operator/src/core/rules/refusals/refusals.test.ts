import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { KubeObject, PersistentVolumeClaim } from '../../../api/kube-object.ts';
import type { Cluster } from '../../../api/v1alpha1/cluster.ts';
import { buildCluster, buildReplicaSetObject } from '../../../testing/cluster-objects.ts';
import { ModelWorld } from '../../../testing/model-world.ts';
import { settle, settledWorld } from '../../../testing/snapshots.ts';
import { planCluster } from '../../plan-cluster.ts';
import type { ClusterSnapshot } from '../../snapshot.ts';

interface RefusalCase {
  readonly name: string;
  readonly spec?: Readonly<Record<string, unknown>>;
  readonly edit?: (snapshot: ClusterSnapshot) => ClusterSnapshot;
  readonly want: string;
}

const OLD_UUID = '0e000000-0000-4000-8000-000000000001';

function pvc(name: string, uuid: string): PersistentVolumeClaim {
  const labels = {
    'tonearm.dev/cluster': 'employees',
    'tonearm.dev/cluster-uuid': uuid,
    'tonearm.dev/replica-set': 'employees-storage-1',
  };
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name, namespace: 'data', labels },
    spec: {},
  };
}

function foreign(kind: string, name: string): KubeObject {
  return { apiVersion: 'v1', kind, metadata: { name, namespace: 'data', uid: 'foreign' } };
}

const cases: readonly RefusalCase[] = [
  {
    name: 'fencing without a lease',
    spec: { failover: { fencing: { mode: 'None' } } },
    want: 'FencingModeUnsupported',
  },
  {
    name: 'a lease without a state provider',
    spec: { failover: { mode: 'Disabled', fencing: { mode: 'Lease' } } },
    want: 'FencingModeUnsupported',
  },
  {
    name: 'connectivity fencing outside mode Eventual',
    spec: {
      failover: {
        mode: 'Disabled',
        failoverTimeoutSeconds: 20,
        fencing: { mode: 'Connectivity' },
      },
    },
    want: 'FencingModeUnsupported',
  },
  {
    name: 'etcd with certificates',
    spec: {
      failover: { stateProvider: { etcd: { endpoints: ['http://e:2379'], tlsSecretName: 't' } } },
    },
    want: 'EtcdTlsUnsupported',
  },
  {
    name: 'credentials that do not exist',
    spec: {
      failover: {
        stateProvider: { etcd: { endpoints: ['http://e:2379'], credentialsSecretName: 'c' } },
      },
    },
    want: 'CredentialsMissing',
  },
  {
    name: 'the PVCs of an earlier cluster under a new one',
    spec: { bootstrap: { mode: 'New' } },
    edit: (snapshot) => ({ ...snapshot, claims: [pvc('data-a', OLD_UUID)] }),
    want: 'ClaimsExist',
  },
  {
    name: 'the PVCs of two earlier clusters',
    edit: (snapshot) => ({
      ...snapshot,
      claims: [pvc('data-a', OLD_UUID), pvc('data-b', '0e000000-0000-4000-8000-000000000002')],
    }),
    want: 'ClaimsAmbiguous',
  },
  {
    name: 'the PVCs of an earlier cluster whose template had another name',
    spec: { replicaSets: [{ name: 'shard', roles: ['vshard-storage'] }] },
    edit: (snapshot) => ({ ...snapshot, claims: [pvc('data-a', OLD_UUID)] }),
    want: 'ClaimsUnused',
  },
  {
    name: 'the PVCs of an earlier cluster whose instances are not wanted yet',
    spec: { replicaSets: [{ name: 'storage', replicas: 0 }] },
    edit: (snapshot) => ({ ...snapshot, claims: [pvc('data-a', OLD_UUID)] }),
    want: 'ClaimsUnused',
  },
  {
    name: 'a Service that somebody else has made',
    edit: (snapshot) => ({
      ...snapshot,
      services: [foreign('Service', 'employees-admin') as never],
    }),
    want: 'NameTaken',
  },
  {
    name: 'a ReplicaSet of a user under the name of a templated one',
    edit: (snapshot) => ({
      ...snapshot,
      replicaSets: [buildReplicaSetObject('employees-storage-1')],
    }),
    want: 'NameTaken',
  },
  {
    name: "a user's Secret without a cookie",
    edit: (snapshot) => ({ ...snapshot, cookie: { hasCookie: false, operatorKeys: '' } }),
    want: 'CookieMissing',
  },
];

describe('planCluster, rejections', () => {
  for (const { name, spec, edit = (snapshot: ClusterSnapshot) => snapshot, want } of cases) {
    it(`rejects ${name}, and does nothing`, () => {
      const { actions, status } = planCluster(edit(new ModelWorld(buildCluster(spec)).snapshot()));
      assert.deepEqual(actions, []);
      const valid = status?.conditions?.find(({ type }) => type === 'SpecValid');
      assert.deepEqual([valid?.status, valid?.reason], ['False', want]);
      assert.equal(status?.uuid, undefined);
    });
  }

  const later: readonly (RefusalCase & {
    readonly edited: (spec: Cluster['spec']) => Cluster['spec'];
  })[] = [
    {
      name: 'a system section under its file name',
      edited: (spec) => ({ ...spec, config: { 'topology.yml': {} } }),
      want: 'SectionReserved',
    },
    {
      name: 'a bucket count that differs from that of existing data',
      edited: (spec) => ({ ...spec, bucketCount: 7 }),
      want: 'BucketCountFixed',
    },
  ];

  for (const { name, edited, want } of later) {
    it(`rejects ${name} once the cluster is bootstrapped, and changes nothing`, () => {
      const world = new ModelWorld(buildCluster());
      for (let round = 0; round < 20; round++) world.reconcile();
      world.editSpec(edited);
      const plan = world.reconcile();
      assert.deepEqual(plan.actions, []);
      const conditions = world.cluster.status?.conditions ?? [];
      const told = conditions
        .filter(({ type }) => ['SpecValid', 'Ready'].includes(type))
        .map(({ type, status, reason }) => `${type} ${status} ${reason}`);
      assert.deepEqual(told, ['Ready True Serving', `SpecValid False ${want}`]);
    });
  }

  for (const { name, edited } of later) {
    it(`still replaces and joins instances while it rejects ${name}`, () => {
      const world = settledWorld();
      const { failover } = world.topology();
      world.editSpec(edited);
      const lost = world.disks.get('employees-storage-1-1')?.uuid ?? assert.fail();
      world.loseDisk('employees-storage-1-1');
      world.scale('employees-storage-2', 3);
      settle(world);
      assert.equal(world.topology().servers[lost], 'expelled');
      assert.ok(world.joined().includes('employees-storage-2-2'));
      assert.equal(world.replicaSets.get('employees-storage-2')?.status?.replicas, 3);
      assert.deepEqual(world.topology().failover, failover);
    });
  }

  const taken: readonly {
    readonly name: string;
    readonly objects: 'services' | 'replicaSets' | 'statefulSets';
    readonly object: KubeObject;
  }[] = [
    {
      name: 'a Service',
      objects: 'services',
      object: foreign('Service', 'employees-admin'),
    },
    {
      name: 'a ReplicaSet of another cluster',
      objects: 'replicaSets',
      object: buildReplicaSetObject('employees-storage-3', { clusterName: 'other', replicas: 5 }),
    },
    {
      name: 'a StatefulSet',
      objects: 'statefulSets',
      object: { ...foreign('StatefulSet', 'employees-storage-3'), spec: { replicas: 0 } } as never,
    },
  ];

  for (const { name, objects, object } of taken) {
    it(`still replaces and joins instances while ${name} has a name that is needed`, () => {
      const world = settledWorld();
      const present = world[objects] as Map<string, KubeObject>;
      present.set(object.metadata.name, object);
      world.editSpec((spec) => ({
        ...spec,
        replicaSets: spec.replicaSets.map((one) =>
          one.name === 'storage' ? { ...one, count: 3, replicas: 2 } : one,
        ),
      }));
      const lost = world.disks.get('employees-storage-1-1')?.uuid ?? assert.fail();
      world.loseDisk('employees-storage-1-1');
      world.scale('employees-router-1', 2);
      for (let round = 0; round < 20; round++) world.reconcile();
      assert.equal(world.topology().servers[lost], 'expelled');
      assert.ok(world.joined().includes('employees-router-1-1'));
      assert.equal(present.get(object.metadata.name), object);
      const valid = world.cluster.status?.conditions?.find(({ type }) => type === 'SpecValid');
      assert.deepEqual([valid?.status, valid?.reason], ['False', 'NameTaken']);
    });
  }

  it('takes over the UUID from the PVCs of an earlier cluster', () => {
    const snapshot = new ModelWorld(buildCluster()).snapshot();
    const { status } = planCluster({ ...snapshot, claims: [pvc('data-a', OLD_UUID)] });
    assert.equal(status?.uuid, OLD_UUID);
  });

  it('starts a new cluster if only the etcd PVCs of an earlier one are left', () => {
    const snapshot = new ModelWorld(buildCluster()).snapshot();
    const old = pvc('data-employees-etcd-0', OLD_UUID);
    const { 'tonearm.dev/replica-set': _, ...labels } = old.metadata.labels ?? {};
    const left = { ...old, metadata: { ...old.metadata, labels } };
    const { status } = planCluster({ ...snapshot, claims: [left] });
    assert.equal(status?.uuid, snapshot.cluster.metadata.uid);
  });

  it('does not retry a rejected config until it changes', () => {
    const world = new ModelWorld(buildCluster());
    for (let round = 0; round < 20; round++) world.reconcile();
    world.editSpec((spec) => ({ ...spec, config: { section: { bad: true } } }));
    const change = world.plan().actions.find((action) => action.kind === 'change');
    assert.ok(change?.kind === 'change');
    const rejectedChanges = [{ wish: change.wish, message: 'bad is bad.' }];
    const refused = planCluster({ ...world.snapshot(), rejectedChanges });
    assert.deepEqual(refused.actions, []);
    const valid = refused.status?.conditions?.find(({ type }) => type === 'SpecValid');
    assert.equal(
      valid?.message,
      'The config was rejected, and none of it was applied: bad is bad.',
    );
    world.editSpec((spec) => ({ ...spec, config: { section: { bad: false } } }));
    const again = planCluster({ ...world.snapshot(), rejectedChanges });
    assert.deepEqual(
      again.actions.map(({ kind }) => kind),
      ['change'],
    );
  });
});
