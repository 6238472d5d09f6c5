import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { mergeStatusSchema } from '../../../runtime/src/contract/admin/merge.ts';
import { rowsApplication } from '../../soak/fixtures/rows.ts';
import { RowWriters } from '../../soak/row-writers.ts';
import { SHORT_LEASE_SECONDS, setUuid } from '../../support/clusters/first-config.ts';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import { NOT_SERVING } from '../../support/clusters/local-instance.ts';
import type { ReplicaSet } from '../../support/clusters/replica-set.ts';
import { despite, eventually, waitUntil } from '../../support/wait-until.ts';
import { startReplicaSet } from './support/clusters.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

const replicaSetUuid = setUuid(0);

describeSimulated('promotion in a replica set of three', () => {
  let set: ReplicaSet;
  let away: readonly LocalInstance[] = [];
  let written: unknown;
  before(async () => {
    const options = { instances: 3, role: 'soak.rows', ttlSeconds: SHORT_LEASE_SECONDS };
    set = await startReplicaSet(rowsApplication(), options);
  });
  after(() => set.stop());

  const uuidOf = async (instance: LocalInstance): Promise<string> => (await instance.status()).uuid;
  const promote = (
    through: LocalInstance,
    body: Record<string, unknown>,
  ): Promise<{ status: number; body: unknown }> =>
    through.request('POST', '/admin/promote', { replicaSetUuid, ...body });

  it('works through any instance, and reports how long writes were paused', async () => {
    const leader = await set.settled();
    const [next, through] = set.instances.filter((instance) => instance !== leader);
    assert.ok(next && through);
    const to = await uuidOf(next);
    const answer = await promote(through, { to });
    const { uuid, withoutWritesMs } = answer.body as { uuid: string; withoutWritesMs: number };
    assert.deepEqual([answer.status, uuid], [200, to], JSON.stringify(answer.body));
    assert.ok(withoutWritesMs >= 0);
    assert.equal((await next.status()).replicaSet?.writable, true);
  });

  it('gives up acknowledged rows only by force, and only if no other instance can be writable', async () => {
    const leader = await set.settled();
    const [lost, last] = set.instances.filter((instance) => instance !== leader);
    assert.ok(lost && last);
    const [holder, to] = [await uuidOf(leader), await uuidOf(last)];
    const load = await new RowWriters(set, world().time.random('rows')).load(leader, 'steady');
    await last.crash();
    await waitUntil('the last one is out of sync', async () => {
      const view = (await leader.status()).replicaSet;
      return view?.inSync.includes(to) === false ? true : undefined;
    });
    await load.finish();
    written = await set.rowsAt(leader, 'row');
    away = [leader, lost];
    await Promise.all([leader.crash(), lost.crash()]);
    last.start();
    await waitUntil(
      'it answers',
      despite(NOT_SERVING, () => last.status()),
    );
    const refused = async (body: Record<string, unknown>): Promise<unknown> =>
      waitUntil('the coordinator answers', async () => {
        const { body: error } = await promote(last, { to, ...body });
        const { code } = error as { code: string };
        return code === 'NO_COORDINATOR' || code === 'PROVIDER_UNAVAILABLE' ? undefined : code;
      });
    assert.equal(await refused({}), 'NOT_IN_SYNC');
    assert.equal(await refused({ force: true }), 'STATE_FORBIDS');
    const answer = await promote(last, { to, force: true, stopped: [holder] });
    assert.equal(answer.status, 200, JSON.stringify(answer.body));
    const { issues } = await last.status();
    assert.deepEqual(
      issues.filter(({ level }) => level === 'critical').map(({ topic }) => topic),
      ['forced-promotion'],
    );
  });

  it('recovers the rows that a forced promotion gave up, once from two copies', async () => {
    for (const instance of away) instance.start();
    const merged = await eventually('the lost rows are merged', async () => {
      const args = ['repair', 'merge', 'rows', '-o', 'json'];
      const { exitCode, output, problems } = await runTonearm(await set.settled(), args);
      assert.equal(exitCode, 0, problems);
      return mergeStatusSchema.parse(JSON.parse(output));
    });
    assert.equal(merged.unresolved, 0);
    assert.deepEqual(await set.rowsAt(await set.settled(), 'row'), written);
  });

  it('clears the issue of the forced promotion on request', async () => {
    const leader = await set.settled();
    const { output, problems } = await runTonearm(leader, ['failover', 'dismiss-loss', 'rows']);
    assert.match(
      output,
      /^The issues of rows about lost writes up to term \d+ are cleared\.\s*$/,
      problems,
    );
    for (const instance of [leader, ...away]) {
      const { issues } = await instance.status();
      assert.ok(issues.every(({ topic }) => topic !== 'forced-promotion'));
    }
  });
});
