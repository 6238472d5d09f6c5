import assert from 'node:assert/strict';
import { it } from 'node:test';
import { connect } from '@tonearm/runtime/client';
import { employees } from '../../../examples/employees/roles/employee-space.ts';
import { outputOf, runTonearm } from '../../support/clients/tonearm-command.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import type { SharedCluster } from '../../support/clusters/shared-cluster.ts';
import { eventually } from '../../support/wait-until.ts';
import type { raises } from '../fixtures/raises-application.ts';

/** The second replica set must have one member, so that nobody replaces it while it is frozen. */
export function stuckIntent(shared: SharedCluster): void {
  it('names the holder of a lock whose home is frozen, and discards its intent', async () => {
    const cluster = shared();
    const tonearm = async (...args: string[]): Promise<string> =>
      outputOf(await runTonearm(cluster.router, args));
    const addresses = `127.0.0.1:${cluster.router.port}`;
    await using client = await connect({ addresses, password: COOKIE, timeoutMs: 120_000 });
    const role = client.role<typeof raises>('app.roles.storage');
    const [id = '', home = ''] = [0, 1].map((set) =>
      Array.from('ijklmnopqrstuvwxyz').find((one) => cluster.setOf(one) === set),
    );
    const staff = client.space(employees);
    const row = { employee_id: id, name: 'Ivy', department: '', position: '', salary: 0 };
    const bucket = String((await staff.insert(row)).bucket_id);
    const [frozen, other] = [await cluster.leaderOf(1), await cluster.leaderOf(0)];
    const ended = assert.rejects(role.raiseAndFreeze({ id, home }));
    try {
      await eventually('the intent waits', async () => {
        const { body } = await other.request('GET', '/admin/_tonearm/intents');
        assert.partialDeepStrictEqual(body, { intents: [{ state: 'waiting' }] });
      });
      const [listed, top] = await Promise.all([
        runTonearm(cluster.router, ['intent', 'list', bucket]),
        tonearm('top', '--seconds', '0'),
      ]);
      assert.match(listed.output, /raiseAndFreeze .* waiting\n.*\nHeld: write to employee /);
      assert.match(listed.problems, /the list is incomplete/);
      assert.match(top, /Oldest locks:\n.*\n.*raiseAndFreeze/);
      assert.match(await tonearm('intent', 'discard', bucket, '--yes'), /is unlocked/);
      assert.equal(await role.raise({ id }), 1);
    } finally {
      // A repeat of the call would freeze it again, so the step must fail from now on.
      await staff.delete(id, { timeoutMs: 10_000 }).finally(() => frozen.resume());
    }
    await ended;
    await cluster.ready();
  });
}
