/**
 * Tests the core guarantees on the employees example. Leaders are killed, frozen, stopped and cut off under
 * write load. No acknowledged write may be lost or duplicated, and a replica set may never have two leaders.
 */
import assert from 'node:assert/strict';
import { after, before, it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventPageSchema, type InstanceStatus } from '@tonearm/runtime/internal/contract';
import { NOT_SERVING } from '../../support/clusters/local-instance.ts';
import { despite, waitUntil } from '../../support/wait-until.ts';
import { EmployeeWriter } from '../../support/workloads/employee-writer.ts';
import { LeaderWatch } from '../../support/workloads/leader-watch.ts';
import { employees } from './fixtures/employees.ts';
import { type SimulatedLocalCluster, startLocalCluster } from './support/clusters.ts';
import type { SimulatedInstance } from './support/simulated-instance.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';

const JANE = {
  employee_id: 'jane',
  name: 'Jane Doe',
  department: 'Delivery',
  position: 'Developer',
  salary: 20_000,
};
const SECTION = 'app.roles.storage';
const TTL_MS = 1000;

describeSimulated('a cluster with etcd', () => {
  const running = new AsyncDisposableStack();
  let cluster: SimulatedLocalCluster;
  let router: SimulatedInstance;
  let salaryFrom = 100_000;

  before(async () => {
    const starting = startLocalCluster(employees, {
      routers: 2,
      storages: [2, 1],
      fencingTtlSeconds: TTL_MS / 1000,
    });
    cluster = running.adopt(await starting, (started) => started.stop());
    router = cluster.router;
  });
  after(() => running.disposeAsync());

  function startWriter(set: number): EmployeeWriter {
    salaryFrom += 1000;
    const prefix = `w${salaryFrom / 1000}`;
    const writer = new EmployeeWriter({ cluster, prefix, set, salaryFrom, through: () => router });
    // A writer that a failed test leaves running would keep the process alive.
    return running.adopt(writer, () => writer.stop());
  }

  function startWatch(): LeaderWatch {
    return running.adopt(new LeaderWatch(cluster), (watch) => watch.stop());
  }

  async function followerOf(set: number, leader: SimulatedInstance): Promise<SimulatedInstance> {
    await cluster.settled(set);
    const follower = cluster.storages[set]?.find((instance) => instance !== leader);
    assert.ok(follower !== undefined);
    return follower;
  }

  /** Injects `fault` into the first storage's leader under write load, and checks that no write is lost. */
  async function underWrites(
    test: TestContext,
    fault: (leader: SimulatedInstance, writer: EmployeeWriter) => Promise<void>,
  ): Promise<void> {
    const leader = await cluster.settled(0);
    const watch = startWatch();
    const writer = startWriter(0);
    try {
      await writer.acknowledges(20);
      await fault(leader, writer);
      await writer.acknowledges(20);
      await cluster.settled(0);
    } finally {
      await writer.stop();
      await watch.stop();
    }
    test.diagnostic(
      `${writer.acknowledged.length} writes, longest gap ${writer.longestGapMs} ms, ` +
        `answers ${JSON.stringify(Object.fromEntries(writer.answers))}`,
    );
    assert.deepEqual(writer.surprises, []);
    assert.deepEqual(await writer.stored(), writer.acknowledged.toSorted());
    assert.deepEqual(watch.violations, []);
    assert.ok(watch.seen > 0);
  }

  /**
   * Crashes the first storage's leader while it has a row that no follower has received, and lets the follower take
   * over. Returns the former leader, once it has restarted as a follower.
   */
  async function leaveTail(employee: typeof JANE): Promise<SimulatedInstance> {
    for (;;) {
      const leader = await cluster.settled(0);
      const follower = await followerOf(0, leader);
      // The leader must write the row but never acknowledge it. With etcd paused, it cannot remove its dead follower
      // from the in-sync set, and so keeps waiting for that follower to confirm the row.
      world().etcd.outage = 'silent';
      await follower.crash();
      const [{ status }] = await Promise.all([
        router.request('POST', '/employee', employee),
        sleep(200).then(() => leader.crash()),
      ]);
      world().etcd.outage = undefined;
      follower.start();
      await waitUntil(
        'the follower leads',
        despite(NOT_SERVING, async () => {
          const { replicaSet } = await follower.status();
          return replicaSet?.writable === true;
        }),
      );
      leader.start();
      await assertFollows(leader);
      // The write should end with 504 (outcome unknown). The leader's lease can expire before the
      // write arrives. The status is then 503 and no row was written, so the loop starts over.
      if (status !== 503) {
        assert.equal(status, 504);
        return leader;
      }
    }
  }

  /** Asserts that the former leader now follows another instance, and has caught up. */
  async function assertFollows(former: SimulatedInstance): Promise<void> {
    const leader = await cluster.settled(0);
    assert.notEqual(leader.name, former.name);
  }

  it('stores an employee once, finds it, and rejects invalid requests', async () => {
    assert.deepEqual(await router.request('POST', '/employee', JANE), { status: 201, body: JANE });
    assert.deepEqual(await router.request('GET', '/employee/jane'), { status: 200, body: JANE });
    assert.deepEqual((await router.request('GET', '/employees?salary=20000')).body, [JANE]);
    const codes = await Promise.all(
      [
        router.request('POST', '/employee', JANE),
        router.request('GET', '/employee/john'),
        router.request('POST', '/employee', { ...JANE, salary: 'much' }),
        router.request('POST', '/employee', { ...JANE, employee_id: 'x', color: 'red' }),
      ].map(async (request) => {
        const { status, body } = await request;
        const { code, field } = body as { code: string; field?: string };
        return { status, code, field };
      }),
    );
    assert.deepEqual(codes, [
      { status: 409, code: 'DUPLICATE_KEY', field: undefined },
      { status: 404, code: 'NOT_FOUND', field: undefined },
      { status: 400, code: 'REQUEST_INVALID', field: 'salary' },
      { status: 400, code: 'REQUEST_INVALID', field: 'color' },
    ]);
  });

  it("applies a role's config section immediately on every instance", async () => {
    assert.equal((await cluster.patch(router, { [SECTION]: { maxSalary: 50_000 } })).status, 200);
    const rich = { ...JANE, employee_id: 'rich', salary: 50_001 };
    assert.deepEqual(await router.request('POST', '/employee', rich), {
      status: 400,
      body: {
        code: 'REQUEST_INVALID',
        field: 'salary',
        message: 'salary: must be at most 50000, not 50001',
      },
    });
    assert.equal((await cluster.patch(router, { [SECTION]: null })).status, 200);
    assert.equal((await router.request('POST', '/employee', rich)).status, 201);
  });

  it("keeps accepting writes after a leader's data process is killed", (test) =>
    underWrites(test, async (leader, writer) => {
      await leader.killDataProcess();
      await writer.acknowledges(20);
      leader.start();
      await assertFollows(leader);
    }));

  it('keeps accepting writes while a leader is frozen, which then rejoins', (test) =>
    underWrites(test, async (leader, writer) => {
      leader.pause();
      await writer.acknowledges(20);
      leader.resume();
      await assertFollows(leader);
    }));

  it('switches over when a leader is told to stop', (test) =>
    underWrites(test, async (leader, writer) => {
      await leader.stop();
      await writer.acknowledges(20);
      leader.start();
      await assertFollows(leader);
    }));

  it('keeps accepting writes without a follower, which then rejoins', (test) =>
    underWrites(test, async (leader, writer) => {
      const follower = await followerOf(0, leader);
      await follower.crash();
      await writer.acknowledges(20);
      const { replicaSet, uuid } = await leader.status();
      assert.deepEqual(replicaSet?.inSync, [uuid]);
      follower.start();
    }));

  it('keeps accepting writes when the coordinator is lost together with a leader', (test) =>
    underWrites(test, async (leader, writer) => {
      const [first, second] = cluster.routers;
      assert.ok(first !== undefined && second !== undefined);
      router = second;
      await Promise.all([first.crash(), leader.crash()]);
      await writer.acknowledges(20);
      first.start();
      leader.start();
      await assertFollows(leader);
    }));

  it('keeps writing with the same leader while etcd is frozen, and afterwards', (test) =>
    underWrites(test, async (leader, writer) => {
      world().etcd.outage = 'silent';
      try {
        // No event signals that the leader has survived the etcd outage, so the test simply waits for several lease
        // TTLs.
        await sleep(6 * TTL_MS);
        await writer.acknowledges(20);
      } finally {
        world().etcd.outage = undefined;
      }
      await writer.acknowledges(20);
      assert.equal(await cluster.leaderOf(0), leader);
    }));

  it('responds with 503 and a reason for a replica set that is down, and serves the other', async () => {
    const watch = startWatch();
    const other = startWriter(1);
    const instances = cluster.storages[0] ?? [];
    await cluster.settled(0);
    await Promise.all(instances.map((instance) => instance.stop()));
    const id = ['a', 'b', 'c', 'd', 'e', 'f'].find((one) => cluster.setOf(one) === 0);
    const { status, body } = await router.request('POST', '/employee', {
      ...JANE,
      employee_id: id,
    });
    const { code, message } = body as { code: string; message: string };
    assert.deepEqual({ status, code }, { status: 503, code: 'NO_LEADER' });
    assert.match(message, /Nothing was written or read within \d+ ms: .+ It is safe to try again/);
    await other.acknowledges(10);
    for (const instance of instances) instance.start();
    await cluster.settled(0);
    await other.stop();
    await watch.stop();
    assert.equal((await router.request('GET', `/employee/${id}`)).status, 404);
    assert.deepEqual(other.surprises, []);
    assert.deepEqual(await other.stored(), other.acknowledged.toSorted());
    assert.deepEqual(watch.violations, []);
  });

  it('sets aside the rows that a lost leader could not replicate, and raises no issue', async () => {
    const employee = { ...JANE, employee_id: idOf(cluster, 'tail') };
    // Earlier tests may have lost rows by killing a leader, so their reports are collected here and ignored below.
    const earlier = (await Promise.all(cluster.instances.map(lostRows))).flat();
    const leader = await leaveTail(employee);
    assert.equal((await router.request('GET', `/employee/${employee.employee_id}`)).status, 404);
    const lost = (await lostRows(leader)).filter(
      ({ message }) => !earlier.some((known) => known.message === message),
    );
    assert.deepEqual(lost, []);
    const { body } = await leader.request('GET', '/admin/events?kind=leader.rows-dropped');
    const message = eventPageSchema.parse(body).events[0]?.message ?? '';
    assert.match(message, /^The leader lacks 1 rows.* never acknowledged them/);
    assert.ok(message.endsWith(`That file is on ${leader.name}.`), message);
    const file = /kept in (lost\/\d+\.xlog)/.exec(message)?.[1] ?? '';
    assert.ok(Buffer.from(leader.volume.read(file) ?? []).includes(employee.employee_id));
  });

  it('has every row after all instances were killed at once', async (test) => {
    const writers = [startWriter(0), startWriter(1)];
    const watch = startWatch();
    for (const writer of writers) await writer.acknowledges(50);
    await Promise.all(cluster.instances.map((instance) => instance.crash()));
    for (const instance of cluster.instances) instance.start();
    for (const writer of writers) await writer.acknowledges(20);
    for (const set of writers.keys()) await cluster.settled(set);
    for (const writer of writers) await writer.stop();
    await watch.stop();
    assert.deepEqual(watch.violations, []);
    for (const writer of writers) {
      test.diagnostic(
        `${writer.acknowledged.length} writes, longest gap ${writer.longestGapMs} ms`,
      );
      assert.deepEqual(writer.surprises, []);
      assert.deepEqual(await writer.stored(), writer.acknowledged.toSorted());
    }
    assert.deepEqual(await router.request('GET', '/employee/jane'), { status: 200, body: JANE });
  });
});

async function lostRows(instance: SimulatedInstance): Promise<InstanceStatus['issues']> {
  const { issues } = await instance.status();
  return issues.filter(({ topic }) => topic === 'lost-rows');
}

/** Returns an employee ID that starts with `prefix` and is sharded to the first storage replica set. */
function idOf(cluster: SimulatedLocalCluster, prefix: string): string {
  for (let number = 0; ; number++) {
    if (cluster.setOf(`${prefix}-${number}`) === 0) return `${prefix}-${number}`;
  }
}
