import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { startCluster, type TestCluster } from '@tonearm/runtime/testing';

const jane = {
  employee_id: 'jane',
  name: 'Jane Doe',
  department: 'Delivery',
  position: 'Developer',
  salary: 20_000,
};

describe('a cluster of employees', () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await startCluster({
      main: new URL('../main.ts', import.meta.url),
      replicaSets: [
        { name: 'router', roles: ['app.roles.api'] },
        { name: 'storage', roles: ['app.roles.storage'], instances: 2 },
      ],
    });
  });
  after(() => cluster.stop());

  it('applies an uploaded config', async () => {
    await cluster.uploadConfig('app.roles.storage: { maxSalary: 30000 }');
    assert.deepEqual(await cluster.downloadConfig(), {
      'app.roles.storage': { maxSalary: 30_000 },
    });
    const { status } = await cluster.request('POST', '/employee', { ...jane, salary: 30_001 });
    assert.equal(status, 400);
  });

  it('keeps an employee when the leader is killed', async () => {
    assert.equal((await cluster.request('POST', '/employee', jane)).status, 201);

    const killed = await cluster.killLeader('storage');
    await cluster.waitUntilHealthy();
    assert.notEqual(await cluster.leader('storage'), killed);
    assert.deepEqual(await cluster.request('GET', '/employee/jane'), { status: 200, body: jane });

    killed.start();
    await cluster.waitUntilHealthy();
    const { replicaSet } = await (await cluster.leader('storage')).status();
    assert.equal(replicaSet?.inSync.length, 2);
  });
});
