/** Changes the image of a replica set that has rows of the schema section and no volume. */
import assert from 'node:assert/strict';
import { before, it } from 'node:test';
import { defineRole } from '@tonearm/runtime/role';
import { operatedCluster } from './support/operated-cluster.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const keeper = defineRole({
  name: 'keeper',
  init(context) {
    context.http.register(async (app) => {
      app.post('/settings', async () => {
        await context.space('setting').insert({ name: 'kept' });
        return {};
      });
      app.get('/settings', () => context.space('setting').select());
    });
  },
});
const setting = {
  format: [{ name: 'name', type: 'string' }],
  indexes: [{ name: 'primary', parts: ['name'] }],
};
const manifest = {
  apiVersion: 'tonearm.dev/v1alpha1',
  kind: 'Cluster',
  metadata: { name: 'shop' },
  spec: {
    image: 'localhost/shop:1',
    bucketCount: 30,
    config: { schema: { spaces: { setting } } },
    replicaSets: [
      { name: 'router', roles: ['keeper'] },
      { name: 'edge', roles: ['failover-coordinator'] },
      { name: 'storage', initialReplicas: 1, roles: ['crud-storage'], volume: { size: '1Gi' } },
    ],
  },
};

describeSimulated('a replica set with rows and without a volume', () => {
  const up = operatedCluster(() => ({ appName: 'shop', roles: [keeper] }), 'shop');
  before(() => up.launch(JSON.stringify(manifest)));

  it('stops a rollout that passes a set with empty spaces, and keeps its rows once it is scaled up', async () => {
    assert.equal((await up.request('POST', '/settings', {})).status, 200);
    await up.editSpec({ image: 'localhost/shop:2' });
    assert.match(await up.reaches('RolloutWouldLoseData'), /shop-router-1-0 .* space "setting"/);
    const old = (await up.pods()).filter(({ spec }) => spec.containers[0]?.image.endsWith(':1'));
    assert.deepEqual(
      old.map(({ metadata }) => metadata.name),
      ['shop-router-1-0'],
    );
    await up.editTemplate('router', { replicas: 2 });
    await up.reaches('Realised');
    await up.reaches('StorageWithoutVolume', 'Degraded');
    assert.deepEqual((await up.request('GET', '/settings')).body, [{ name: 'kept' }]);
  });
});
