/** Tests failover of a whole cluster in containers, under the faults that a container engine can inject. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { LEADER_PENDING } from '../support/clients/crud-calls.ts';
import { despite, waitUntil } from '../support/wait-until.ts';
import { EmployeeWriter } from '../support/workloads/employee-writer.ts';
import { LeaderWatch } from '../support/workloads/leader-watch.ts';
import { ContainerCluster } from './container-cluster.ts';
import { DirectRow } from './direct-row.ts';

/** The time after which any leader lease has expired, even one that had just been renewed. */
const LEASE_MS = 2500;

describe('failover in containers', () => {
  let cluster: ContainerCluster;
  let watch: LeaderWatch;
  let writers: readonly EmployeeWriter[];

  before(async () => {
    cluster = await ContainerCluster.start([2, 1]);
    watch = new LeaderWatch(cluster);
    writers = [0, 1].map(
      (set) =>
        new EmployeeWriter({
          cluster,
          set,
          prefix: `row${set}`,
          salaryFrom: 1000 * (set + 1),
          through: () => cluster.router,
        }),
    );
  });
  after(async () => {
    // The writers and the leader watch are stopped here, so that they also stop after a failed test.
    await Promise.all([...writers.map((writer) => writer.stop()), watch.stop()]);
    await cluster.remove();
  });

  const writesGoOn = async (): Promise<void> => {
    await Promise.all(writers.map((writer) => writer.acknowledges(20)));
  };

  /** Returns whether the successor still leads after the old leader has returned. */
  async function cutOffLeader(): Promise<boolean> {
    const old = await cluster.settled(0);
    const id = ['a', 'b', 'c', 'd', 'e'].find((one) => cluster.setOf(one) === 0) ?? assert.fail();
    const row = new DirectRow(id);
    await row.write(old, 'before the cut');
    assert.equal(await row.read(old), 'before the cut');

    await old.container.cut();
    const next = await cluster.leaderOf(0, old);
    await row.write(next, 'at the successor');
    await Promise.all([
      assert.rejects(row.read(old), LEADER_PENDING),
      assert.rejects(row.write(old, 'at the old leader'), LEADER_PENDING),
      assert.rejects(row.update(old, 'at the old leader'), /error 7: .* accepts no writes/),
    ]);
    await writesGoOn();
    assert.equal((await old.status()).replicaSet?.writable, false);

    await old.container.mend();
    const leader = await cluster.settled(0);
    assert.equal(await row.read(leader), 'at the successor');
    return leader === next;
  }

  it('replaces a leader that is cut off, which then serves no stale read and accepts no write', async (t) => {
    if (await cutOffLeader()) return;
    // A stall of the machine can cost the successor its lease. A leader that takes over by returning does so every time.
    t.diagnostic(`The successor was replaced too:\n${await cluster.events()}`);
    assert.ok(await cutOffLeader(), await cluster.events());
  });

  it('replaces a leader whose container was killed, which rejoins with its rows', async () => {
    const old = await cluster.settled(0);
    await old.container.kill();
    await cluster.leaderOf(0, old);
    await writesGoOn();
    await old.container.start();
    await cluster.settled(0);
  });

  it('keeps its leaders while an etcd member is down, and while the link to etcd is slow', async () => {
    const leaders = await Promise.all([cluster.settled(0), cluster.settled(1)]);
    const [member] = cluster.etcd;
    await member!.kill();
    await writesGoOn();
    await sleep(LEASE_MS);
    await writesGoOn();
    await cluster.link.delay(100);
    await sleep(LEASE_MS);
    await writesGoOn();
    await cluster.link.delay(0);
    await member!.start();
    const now = await Promise.all([cluster.settled(0), cluster.settled(1)]);
    assert.ok(
      now.every((leader, set) => leader === leaders[set]),
      await cluster.events(),
    );
  });

  it('has lost no acknowledged write, and never had two leaders', async () => {
    await writesGoOn();
    await Promise.all(writers.map((writer) => writer.stop()));
    await watch.stop();
    assert.deepEqual(watch.violations, []);
    assert.ok(watch.seen > 0);
    for (const writer of writers) {
      assert.deepEqual(writer.surprises, []);
      const stored = new Set(
        await waitUntil(
          'the rows can be listed',
          despite([/"status":50[34]/], () => writer.stored()),
        ),
      );
      assert.deepEqual(
        writer.acknowledged.filter((id) => !stored.has(id)),
        [],
      );
    }
  });
});
