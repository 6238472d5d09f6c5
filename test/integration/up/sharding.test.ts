/** Locks, adds, loses and fills the storages of two vshard groups, with as few processes as that takes. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { LONG_LEASE, OperatedCluster } from '../../support/clusters/operated-cluster.ts';
import { AUTOSCALED, itAutoscales } from './steps/autoscaling.ts';
import { itAcceptsDataLoss } from './steps/data-loss.ts';

const MANIFEST = `
apiVersion: tonearm.dev/v1alpha1
kind: Cluster
metadata: { name: employees }
spec:
  image: localhost/tonearm/employees:dev
  bucketCount: 100
  failover: ${JSON.stringify(LONG_LEASE)}
  vshardGroups: [{ name: hot, bucketCount: 20 }]
  replicaSets:
    - { name: router, initialReplicas: 1, roles: [failover-coordinator, app.roles.api] }
    - { name: hot, initialReplicas: 1, vshardGroup: hot, roles: [app.roles.storage], volume: { size: 1Gi } }
    - ${JSON.stringify(AUTOSCALED)}
`;

describe('sharding under the operator', () => {
  const up = new OperatedCluster();
  before(() => up.launch(MANIFEST));
  after(() => up.remove());

  describe('storages that are added and removed', () =>
    itAcceptsDataLoss(up, { 'hot-1': 10, spare: 10 }, { 'hot-1': 20, 'storage-1': 100 }));
  describe('a storage template with autoscaling', () => {
    before(() => up.api.patch('trs/employees-hot-1', { spec: { locked: true } }));
    itAutoscales(up);

    it('has left the locked replica set of another group alone', async () => {
      assert.match(await up.tonearm('rebalance', 'status'), /employees-hot-1 \(locked\) +1 +20 /);
    });
  });
});
