import assert from 'node:assert/strict';
import { it } from 'node:test';
import { startCluster } from '@tonearm/runtime/testing';

it('keeps a note when the leader is killed', async () => {
  await using cluster = await startCluster({
    main: new URL('../../main.ts', import.meta.url),
    replicaSets: [
      { name: 'router', roles: ['app.roles.api'] },
      { name: 'storage', roles: ['app.roles.storage'], instances: 2 },
    ],
  });
  const note = { id: 'a', text: 'Milk' };
  assert.equal((await cluster.request('POST', '/notes', note)).status, 201);

  await cluster.killLeader('storage');
  await cluster.waitUntilHealthy();
  assert.deepEqual(await cluster.request('GET', '/notes/a'), { status: 200, body: note });
});
