import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { describe, it } from 'node:test';
import { topologyOf } from '../../config/core/read-sections.ts';
import type { ClusterConfig } from '../../contract/cluster-config.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import { type StartedInstance, startInstance } from '../../testing/start-instance.ts';

const notes = defineRole({
  name: 'notes',
  init(context) {
    context.http.register(async (app) => {
      app.post('/notes', async () => ({ stored: true }));
    });
  },
});

async function enable(instance: StartedInstance, roles: readonly string[]): Promise<void> {
  const { body } = await instance.request('GET', '/admin/cluster-config?secrets=shown');
  const topology = topologyOf(body as ClusterConfig);
  const sets = Object.entries(topology.replicasets).map(
    ([uuid, set]) => [uuid, { ...set, roles: [...set.roles, ...roles] }] as const,
  );
  const answer = await instance.patch({
    topology: { ...topology, replicasets: Object.fromEntries(sets) },
  });
  assert.equal(answer.status, 200, JSON.stringify(answer.body));
}

describe('a request for the route of a role that is starting', () => {
  it('gets 503 if the role has started by the time its body arrives', async () => {
    await using instance = await startInstance({ roles: [notes], enabled: [] });
    assert.equal((await instance.request('POST', '/notes', {})).status, 404);
    const headers = { 'content-type': 'application/json', expect: '100-continue' };
    const early = request(`${instance.url}/notes`, { method: 'POST', headers, agent: false });
    await once(early, 'continue');

    await enable(instance, ['notes']);
    const [response] = (await once(early.end('{}'), 'response')) as [IncomingMessage];
    assert.equal(response.resume().statusCode, 503);
    assert.equal((await instance.request('POST', '/notes', {})).status, 200);
    assert.equal((await instance.request('POST', '/nothing', {})).status, 404);
  });

  it('gets 503 while a later role is still starting', async () => {
    const statuses: number[] = [];
    const later = defineRole({
      name: 'later',
      dependencies: ['notes'],
      async init() {
        statuses.push((await instance.request('POST', '/notes', {})).status);
      },
    });
    await using instance: StartedInstance = await startInstance({
      roles: [notes, later],
      enabled: [],
    });
    await enable(instance, ['later']);
    assert.deepEqual(statuses, [503]);
  });
});
