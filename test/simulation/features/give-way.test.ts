/** Tests that a leader with a slow or hung disk, or one that the routers cannot reach, gives way only when that helps. */
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { outputOf } from '../../support/clients/tonearm-command.ts';
import { eventually, waitUntil } from '../../support/wait-until.ts';
import { EmployeeWriter } from '../../support/workloads/employee-writer.ts';
import { employees } from './fixtures/employees.ts';
import { type SimulatedLocalCluster, startLocalCluster } from './support/clusters.ts';
import type { SimulatedInstance } from './support/simulated-instance.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

const PATIENCE_MS = 90_000;

function issueOf(instance: SimulatedInstance, topic: string): Promise<string> {
  const find = async () =>
    (await instance.status()).issues.find((one) => one.topic === topic)?.message;
  return waitUntil(`${instance.name} has the issue ${topic}`, find, PATIENCE_MS);
}

async function leads(instance: SimulatedInstance): Promise<boolean> {
  return (await instance.status()).replicaSet?.writable === true;
}

async function takesOver(instance: SimulatedInstance): Promise<void> {
  for (let seconds = 0; !(await leads(instance)); seconds++) {
    assert.ok(seconds * 1000 < PATIENCE_MS, `${instance.name} does not take over.`);
    await sleep(1000);
  }
}

describeSimulated('a leader that cannot do its job', () => {
  let cluster: SimulatedLocalCluster;
  let leader: SimulatedInstance;
  let follower: SimulatedInstance;
  let writer: EmployeeWriter;
  let salaryFrom = 0;
  const heals: (() => void)[] = [];

  before(async () => {
    cluster = await startLocalCluster(employees, {
      routers: 2,
      storages: [2],
      fencingTtlSeconds: 2,
    });
  });
  after(() => cluster.stop());

  beforeEach(async () => {
    leader = await cluster.settled(0);
    follower = cluster.storages[0]?.find((one) => one !== leader) ?? assert.fail();
    salaryFrom += 1000;
    const rows = { prefix: `w${salaryFrom}`, salaryFrom, set: 0, pauseMs: 300 };
    writer = new EmployeeWriter({ ...rows, cluster, through: () => cluster.router });
    await writer.acknowledges(2);
  });

  afterEach(async () => {
    heal();
    await writer.stop();
    assert.deepEqual(writer.surprises, []);
    assert.deepEqual(await writer.stored(), writer.acknowledged.toSorted());
    await eventually('the alarms have ended', async () => {
      for (const instance of cluster.instances) {
        const { issues, unfitToLead = 'recovering' } = await instance.status();
        assert.deepEqual(
          issues.filter(({ topic }) => /^(disk|leader)-/.test(topic)),
          [],
        );
        assert.equal(unfitToLead, 'recovering');
      }
    });
  });

  function heal(): void {
    for (const undo of heals.splice(0)) undo();
    for (const { volume } of cluster.instances) volume.heal();
  }

  function cutFrom(routers: readonly SimulatedInstance[]): void {
    const { network } = world();
    for (const { host } of routers)
      heals.push(network.cutOneWay(host, leader.host), network.cutOneWay(leader.host, host));
  }

  const tonearm = async (command: string): Promise<string> =>
    outputOf(await runTonearm(cluster.router, command.split(' ')));
  const inSyncCount = async (on: SimulatedInstance) =>
    (await on.status()).replicaSet?.inSync.length;
  const configure = async (failover: object) =>
    bodyOf(await cluster.router.request('PATCH', '/admin/failover', failover));

  it('stays while all disks are slow, then yields to a fast one, and is not returned to at once', async () => {
    await configure({ leader_autoreturn: true, autoreturn_delay: 1, immunity_timeout: 1 });
    for (const { volume } of [leader, follower]) volume.faults.slowMs = 300;
    assert.match(await issueOf(leader, 'leader-unfit'), /disk is slow, but .* has a slow disk too/);
    assert.equal(await inSyncCount(leader), 2);
    follower.volume.heal();
    await takesOver(follower);
    await sleep(5000);
    assert.equal(await inSyncCount(follower), 1);
    assert.match(await issueOf(leader, 'disk-latency'), /is slow/);
    heal();
    await writer.stop();
    await sleep(30_000);
    assert.equal(await cluster.settled(0), follower);
    await takesOver(leader);
    await configure({ leader_autoreturn: null, immunity_timeout: null });
  });

  it('gives way when its syncs hang, however new its term is', async (test) => {
    leader.volume.hang('syncs');
    await takesOver(follower);
    await writer.acknowledges(2);
    test.diagnostic(`Writes paused for ${writer.longestGapMs} ms.`);
    assert.match(await issueOf(leader, 'disk-latency'), /does not respond/);
  });

  it('gives way only once most routers cannot reach it', async () => {
    cutFrom([cluster.router]);
    await issueOf(cluster.router, 'leader-unreachable');
    await sleep(5000);
    assert.ok(await leads(leader));
    cutFrom(cluster.routers.slice(1));
    await takesOver(follower);
    await writer.acknowledges(2);
  });

  for (const [fault, inject] of Object.entries({
    'a cut': () => cutFrom(cluster.routers),
    'a hung disk': () => leader.volume.hang('syncs'),
  })) {
    it(`stays while failover is paused, and prints a command that works despite ${fault}`, async () => {
      await tonearm('failover pause');
      inject();
      const message = await issueOf(leader, 'leader-unfit');
      assert.ok(await leads(leader));
      await tonearm(/"tonearm (.*)"/.exec(message)?.[1] ?? assert.fail(message));
      assert.ok(await leads(follower));
      await writer.acknowledges(2);
    });
  }
});
