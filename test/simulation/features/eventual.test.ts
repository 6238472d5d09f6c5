/**
 * Tests the failover mode `eventual`, in which gossip decides the leader, on three instances. The leader is
 * killed, restarted, and then stopped gracefully.
 */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { failoverSchema } from '../../../runtime/src/contract/cluster-config.ts';
import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import { ReplicaSet } from '../../support/clusters/replica-set.ts';
import { waitUntil } from '../../support/wait-until.ts';
import { application } from './fixtures/acknowledgement-application.ts';
import { startReplicaSet } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

const SPACE = 'usual';
const ROW_COUNT = 20;

async function write(set: ReplicaSet, to: LocalInstance, from: number): Promise<void> {
  const client = await set.connect(to);
  for (let id = from; id < from + ROW_COUNT; id++) {
    await client.request(requestType.REPLACE, [
      [key.SPACE_NAME, SPACE],
      [key.TUPLE, [id]],
    ]);
  }
  client.close();
}

async function count(set: ReplicaSet, at: LocalInstance): Promise<number> {
  const rows = await set.rowsAt(at, SPACE);
  return rows.length;
}

describeSimulated('a replica set in mode eventual', () => {
  let set: ReplicaSet;

  before(async () => {
    set = await startReplicaSet(application, {
      instances: 3,
      role: 'spaces',
      failover: { mode: 'eventual', failover_timeout: 1 },
    });
    await set.settled();
  });
  after(() => set.stop());

  it('fails over when the leader is killed, and switches back once it has caught up', async () => {
    const [first, second] = set.instances as [LocalInstance, LocalInstance];
    assert.equal(await set.settled(), first);
    await write(set, first, 0);
    await set.settled();
    await first.crash();
    const next = await set.leader();
    assert.equal(next, second);
    await write(set, next, ROW_COUNT);
    first.start();
    const isBack = async (): Promise<boolean> => (await set.settled()) === first;
    await waitUntil('the first of the priority leads again', isBack, 20_000);
    assert.equal(await count(set, first), 2 * ROW_COUNT);
  });

  it('switches over when the leader stops, without losing a row', async () => {
    const [first] = set.instances as [LocalInstance];
    await write(set, first, 2 * ROW_COUNT);
    await first.stop();
    assert.equal(await count(set, await set.leader()), 3 * ROW_COUNT);
  });

  it('does not move leadership while failover is paused on the reachable instances', async () => {
    const [first, second] = set.instances as [LocalInstance, LocalInstance];
    const paused = await second.request('POST', '/admin/failover/pause');
    assert.equal(paused.status, 504);
    assert.match(JSON.stringify(paused.body), /paused on 2 instances, but not on row-0/);
    assert.equal((await second.status()).isFailoverPaused, true);
    first.start();
    await set.settled();
    // The test waits two gossip periods, within which an unpaused failover would have switched back to `first`.
    await sleep(2500);
    assert.equal(await set.settled(), second);
    const refused = await second.request('PATCH', '/admin/failover', { mode: 'disabled' });
    assert.equal(refused.status, 409);
    assert.match(JSON.stringify(refused.body), /Failover is paused/);
    const resumed = await second.request('POST', '/admin/failover/resume');
    assert.equal(resumed.status, 200);
    const isBack = async (): Promise<boolean> => (await set.settled()) === first;
    await waitUntil('the first of the priority leads again', isBack, 20_000);
  });

  it('changes only the given failover parameters', async () => {
    const leader = await set.leader();
    const changed = await leader.request('PATCH', '/admin/failover', { autoreturn_delay: 60 });
    assert.equal(changed.status, 200);
    const { body } = await set.instances[2]!.request('GET', '/admin/failover');
    const { mode, failover_timeout: timeout, autoreturn_delay: delay } = failoverSchema.parse(body);
    assert.deepEqual({ mode, timeout, delay }, { mode: 'eventual', timeout: 1, delay: 60 });
    const refused = await leader.request('PATCH', '/admin/failover', { failover_timeout: 'long' });
    assert.equal(refused.status, 400);
    assert.match(JSON.stringify(refused.body), /failover.failover_timeout/);
  });

  it('reports its weaker guarantee, and explains how to move leadership', async () => {
    const leader = await set.leader();
    const { issues, replicaSet } = await leader.status();
    assert.match(issues.map(({ message }) => message).join(), /acknowledged by the leader alone/);
    const answer = await leader.request('POST', '/admin/promote', {
      replicaSetUuid: replicaSet?.uuid,
      to: (await set.instances[2]!.status()).uuid,
    });
    assert.equal(answer.status, 409);
    assert.match(JSON.stringify(answer.body), /failover priority/);
  });

  it('gets a role, loses an instance and changes its failover through the commands', async () => {
    const leader = await set.settled();
    const run = async (command: string): Promise<string> => {
      const { exitCode, output, problems } = await runTonearm(leader, command.split(' '));
      assert.equal(exitCode, 0, `${command}: ${output}${problems}`);
      return output;
    };
    const changed = await run('failover set eventual --params {"failover_timeout":20} -o json');
    assert.match(changed, /"failover_timeout": 20/);
    await run('replicasets add-roles --replicaset rows failover-coordinator');
    await run('replicasets expel row-2');
    const listed = await run('replicasets list');
    assert.match(listed, /^rows +row-0 .*failover-coordinator/m);
    assert.doesNotMatch(listed, /row-2/);
    await run('failover disable');
    const { body } = await leader.request('GET', '/admin/failover');
    assert.equal(failoverSchema.parse(body).mode, 'disabled');
  });
});
