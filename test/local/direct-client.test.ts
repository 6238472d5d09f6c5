/**
 * Tests a client that sends requests directly to storages, bypassing the router. To prove that a request did not pass
 * through an instance, the test freezes that instance. The suites of readiness and serving use the cluster first.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { connect } from '@tonearm/runtime/client';
import { employees } from '../../examples/employees/roles/employee-space.ts';
import { COOKIE, type LocalInstance } from '../support/clusters/local-instance.ts';
import { shareCluster } from '../support/clusters/shared-cluster.ts';
import { ignoring, waitUntil } from '../support/wait-until.ts';
import type { raises as role } from './fixtures/raises-application.ts';
import { consistentTotals } from './steps/consistent-totals.ts';
import { readiness } from './steps/readiness.ts';
import { serving } from './steps/serving-and-stopping.ts';
import { stuckIntent } from './steps/stuck-intent.ts';

/** The errors of a read whose deadline passes while it waits for a frozen instance, or follows a bucket. */
const TIMED_OUT =
  /\b(OUTCOME_UNKNOWN|NO_LEADER|PEER_UNREACHABLE|WRONG_BUCKET|BUCKET_MOVING|OVERLOADED)\b/;

const shared = shareCluster({
  storages: [3, 1],
  bucketCount: 20,
  application: path.join(import.meta.dirname, 'fixtures/raises-application.ts'),
});
const DIRECT = { password: COOKIE, direct: true, directFunctions: true, timeoutMs: 20_000 };
readiness(shared);
stuckIntent(shared);
consistentTotals(shared);
serving(shared);

async function whileFrozen<T>(
  instances: readonly LocalInstance[],
  work: () => Promise<T>,
): Promise<T> {
  for (const instance of instances) instance.pause();
  try {
    return await work();
  } finally {
    for (const instance of instances) instance.resume();
  }
}

it('a direct client needs only the leader of a row, also after its bucket has moved', async () => {
  await using running = new AsyncDisposableStack();
  const cluster = shared();
  const addresses = `127.0.0.1:${cluster.router.port}`;
  const client = await connect({ addresses, ...DIRECT });
  const staff = running.use(client).space(employees);
  const functions = client.role<typeof role>('app.roles.storage');
  const id = Array.from('abcdefgh').find((one) => cluster.setOf(one) === 1) ?? assert.fail();
  await staff.insert({ employee_id: id, name: 'Ann', department: '', position: '', salary: 0 });

  let raises = 0;
  const isAnsweredWithout = async (others: readonly LocalInstance[]): Promise<boolean> => {
    raises += 2;
    await staff.update(id, [['+', 'salary', 1]]);
    assert.equal(await functions.raise({ id }), raises);
    const soon = { timeoutMs: 300 };
    const read = async (): Promise<boolean> => {
      const reads = [staff.get(id, soon), functions.salary({ id }, soon)];
      return (await Promise.all(reads.map((one) => one.catch(ignoring(TIMED_OUT))))).every(Boolean);
    };
    return whileFrozen(others, read);
  };
  const [first = [], second = []] = cluster.storages;
  await waitUntil(
    'its leader is asked',
    () => isAnsweredWithout([cluster.router, ...first]),
    60_000,
  );
  // The client sends this to the other replica set, whose leader forwards it.
  const padded = Array.from({ length: 20 }, (_, count) => id + ' '.repeat(count));
  const misleading = padded.find((one) => cluster.setOf(one) === 0) ?? assert.fail();
  await waitUntil('a wrong guess is forwarded', () =>
    whileFrozen([cluster.router], () =>
      functions.salary({ id: misleading }, { timeoutMs: 300 }).catch(ignoring(TIMED_OUT)),
    ),
  );
  await cluster.weigh(1, 0);
  await waitUntil(
    'the next is asked',
    () => isAnsweredWithout([cluster.router, ...second]),
    60_000,
  );
  assert.equal((await staff.get(id))?.salary, raises);
});

it('a direct client fails no write while leaders are stopped, one after the other', async () => {
  await using running = new AsyncDisposableStack();
  const cluster = shared();
  await cluster.holds(20, 0);
  await cluster.settled(0);
  const addresses = `127.0.0.1:${cluster.router.port}`;
  const client = await connect({ addresses, ...DIRECT });
  const staff = running.use(client).space(employees);
  const functions = client.role<typeof role>('app.roles.storage');
  await staff.insert({ employee_id: 'ann', name: 'Ann', department: '', position: '', salary: 0 });

  const raises = { done: 0, failed: [] as unknown[], isOver: false };
  const raising = Array.from({ length: 16 }, async (_, at) => {
    const raise = (): Promise<unknown> =>
      at % 2 === 0 ? functions.raise({ id: 'ann' }) : staff.update('ann', [['+', 'salary', 1]]);
    while (!raises.isOver) {
      await raise().then(
        () => raises.done++,
        (error: unknown) => raises.failed.push(error),
      );
      // Blocking the event loop simulates a busy client, which is slow to notice that an instance is shutting down.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
    }
  });
  try {
    for (let stops = 0; stops < 2; stops++) {
      // The client needs time to refresh its routes before each stop. These writes give it over two seconds.
      const goal = raises.done + 1100;
      await waitUntil('writes continue', () => raises.done > goal, 60_000);
      const leader = await cluster.leaderOf(0);
      await leader.stop();
      // Even under writes, the stop leaves a synced WAL, so a reboot would lose nothing.
      assert.match(readFileSync(`${leader.workdir}/data/wal-end.json`, 'utf8'), /"isFinal":true/);
    }
  } finally {
    raises.isOver = true;
    await Promise.all(raising);
  }
  assert.deepEqual(raises.failed, []);
  assert.equal((await staff.get('ann'))?.salary, raises.done);
});
