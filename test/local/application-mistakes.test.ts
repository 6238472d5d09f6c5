/** Common mistakes in an application are reported, or work as they do in Cartridge. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { describe, it } from 'node:test';
import { startInstance } from '@tonearm/runtime/testing';
import { NO_SPACE_YET, untilAccepted } from '../support/clients/until-accepted.ts';
import { ReplicaSet } from '../support/clusters/replica-set.ts';

describe('PUT /admin/config', () => {
  it('lists the sections that it removed', async () => {
    const sections = { schema: { spaces: {} }, kept: { a: 1 }, text: { b: 1 }, dropped: 1 };
    await using instance = await startInstance({ roles: [], sections });
    const body = { kept: { a: 2 }, text: 'plain', dropped: null, absent: null };
    const put = () => instance.request('PUT', '/admin/config', body);
    assert.deepEqual(await put(), { status: 200, body: { removed: ['dropped', 'schema'] } });
    assert.deepEqual(await put(), { status: 200, body: { removed: [] } });
  });
});

describe('a role that creates its space in init', () => {
  it('sees isLeader on the first leader, and the space reaches every instance', async (test) => {
    const application = path.join(import.meta.dirname, 'fixtures/init-application.ts');
    const set = await ReplicaSet.start({ instances: 2, application, role: 'notes' });
    test.after(() => set.stop());
    const leader = await set.settled();
    for (const instance of set.instances) {
      const { body } = await untilAccepted('the space exists', [NO_SPACE_YET], () =>
        instance.request('GET', '/notes'),
      );
      assert.deepEqual(body, { isLeader: instance === leader, count: 0 });
    }
  });
});
