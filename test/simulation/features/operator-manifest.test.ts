/** What a manifest says, and what it leaves unsaid, holds through edits and through the deletion of its Cluster. */
import assert from 'node:assert/strict';
import { before, it } from 'node:test';
import { RESOURCES, type Resource } from '@tonearm/operator/internal/api';
import { operatedCluster } from './support/operated-cluster.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const SET = 'employees-storage-1';
const STORAGE = { roles: ['app.roles.storage'], volume: { size: '1Gi' } };
const apiVersion = 'tonearm.dev/v1alpha1';
const MANIFEST = {
  apiVersion,
  kind: 'Cluster',
  metadata: { name: 'employees' },
  spec: {
    image: 'employees:1',
    bucketCount: 12,
    replicaSets: [
      { name: 'router', roles: ['failover-coordinator', 'app.roles.api'] },
      { name: 'storage', ...STORAGE },
    ],
  },
};

describeSimulated('a cluster whose manifest states no sizes', () => {
  const up = operatedCluster();
  before(() => up.launch(JSON.stringify(MANIFEST)));

  async function hasMembers(name: string, replicas: number): Promise<void> {
    await up.wait(`${name} has ${replicas} members`, () => {
      const { spec, status } = up.kube.get(RESOURCES.replicaSets, name) ?? {};
      return [spec?.replicas, status?.replicas, status?.readyReplicas].every((n) => n === replicas);
    });
    await up.reaches('Realised');
  }

  it('passes new labels on to every object and to later PVCs, and restarts no pod', async () => {
    await hasMembers(SET, 2);
    const pods = (): readonly unknown[] =>
      up.kube.list(RESOURCES.pods).map((one) => one.metadata.uid);
    const old = pods();
    const { replicaSets, statefulSets, services, disruptionBudgets, claims, secrets } = RESOURCES;
    const kinds: readonly Resource[] = [
      replicaSets,
      statefulSets,
      services,
      disruptionBudgets,
      claims,
      secrets,
      RESOURCES.pods,
    ];
    for (const team of ['a', null]) {
      await up.editSpec({ inheritedMetadata: team && { labels: { team } } });
      await up.reaches('Realised');
      const template = up.kube.get(statefulSets, SET)?.spec.volumeClaimTemplates?.[0];
      const others = [template ?? assert.fail(), ...kinds.flatMap((kind) => up.kube.list(kind))]
        .filter(({ metadata }) => (metadata.labels?.['team'] ?? null) !== team)
        .map(({ metadata }) => metadata.name);
      assert.deepEqual(others, []);
    }
    assert.deepEqual(pods(), old);
  });

  it('keeps its copies when it is deleted and applied again', async () => {
    await up.api.patch(`trs/${SET}`, { spec: { replicas: 3 } });
    await hasMembers(SET, 3);
    const members = (): unknown => up.kube.get(RESOURCES.replicaSets, SET)?.status?.members;
    const old = members();
    up.kube.delete(RESOURCES.clusters, 'employees');
    await up.wait('the pods are gone', () => up.kube.list(RESOURCES.pods).length === 0);
    await up.launch(JSON.stringify(MANIFEST));
    await hasMembers(SET, 3);
    assert.deepEqual(members(), old);
  });

  it('gives two members to a ReplicaSet that a user adds', async () => {
    const spec = { clusterName: 'employees', ...STORAGE };
    up.kube.apply({ apiVersion, kind: 'ReplicaSet', metadata: { name: 'own' }, spec });
    await hasMembers('own', 2);
  });
});
