import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildCluster } from '../../testing/cluster-objects.ts';
import type { ModelWorld } from '../../testing/model-world.ts';
import { settle, settledWorld } from '../../testing/snapshots.ts';
import { explainNoRouter } from './routers.ts';
import { singlePointOfFailure } from './single-points-of-failure.ts';

const ROUTER = { name: 'router', roles: ['app.roles.api'] };
const STORAGE = {
  name: 'storage',
  roles: ['app.roles.storage', 'failover-coordinator'],
  volume: { size: '1Gi' },
};

function worldOf(...replicaSets: readonly object[]): ModelWorld {
  return settledWorld(buildCluster({ replicaSets }));
}

function declare(world: ModelWorld, ...replicaSets: readonly object[]): readonly string[] {
  world.editSpec(() => buildCluster({ replicaSets }).spec);
  settle(world);
  return (world.cluster.status?.conditions ?? [])
    .filter(({ reason }) => reason === 'NoRouter' || reason === 'Serving')
    .map(({ type, status }) => `${type} ${status}`);
}

describe('a cluster without its routers', () => {
  const DOWN = ['Ready False', 'Degraded True', 'Stalled True'];

  it('is not serving until they return, however they were removed', () => {
    const world = worldOf(ROUTER, STORAGE);
    for (const left of [[], [{ ...ROUTER, count: 0 }], [{ ...ROUTER, replicas: 0 }]]) {
      assert.deepEqual(declare(world, ...left, STORAGE), DOWN);
      assert.deepEqual(declare(world, { ...ROUTER, replicas: 1 }, STORAGE), ['Ready True']);
    }
  });

  it('is not assumed because the running image lacks their role', () => {
    const snapshot = worldOf(ROUTER, STORAGE).snapshot();
    const roles = snapshot.roles?.filter(({ name }) => name !== 'app.roles.api');
    assert.equal(explainNoRouter({ ...snapshot, roles }), undefined);
  });

  it('is serving if it never had any, or if a storage has taken their place as the message says', () => {
    assert.deepEqual(declare(worldOf(STORAGE), STORAGE), ['Ready True']);
    const routing = { ...STORAGE, roles: [...STORAGE.roles, 'vshard-router'] };
    assert.deepEqual(declare(worldOf(ROUTER, STORAGE), routing), ['Ready True']);
  });
});

describe('a single pod behind a Service', () => {
  const said = (...templates: readonly object[]): string =>
    singlePointOfFailure(worldOf(...templates).snapshot()).message;
  const routing = { ...STORAGE, roles: [...STORAGE.roles, 'vshard-router'] };

  it('is a single point of failure, although other pods can route', () => {
    const message = said({ ...ROUTER, name: 'api', replicas: 2 }, ROUTER, routing);
    assert.match(message, /only one router behind Service employees-router: scale trs\//);
    assert.doesNotMatch(message, /employees-api/);
  });

  it('is none if the Service has several ReplicaSets, or only a spare coordinator', () => {
    const spare = { name: 'spare', roles: ['failover-coordinator'] };
    assert.doesNotMatch(said({ ...ROUTER, count: 2 }, spare, STORAGE), /Service/);
  });
});
