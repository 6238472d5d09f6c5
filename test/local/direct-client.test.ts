/** A client that routes by itself, against real processes. Who is frozen cannot have taken part in an answer. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { connect } from '@tonearm/runtime/client';
import { employees } from '../../examples/employees/roles/employee-space.ts';
import { LocalCluster } from '../support/local-cluster.ts';
import { COOKIE, type LocalInstance } from '../support/local-instance.ts';
import { startStateboard } from '../support/stateboard.ts';
import { waitUntil } from '../support/wait-until.ts';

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
  const board = running.adopt(await startStateboard(), (started) => started.stop());
  const layout = { storages: [1, 1], bucketCount: 20, fencingTtlSeconds: 10 };
  const starting = LocalCluster.start({ provider: board.provider('/direct'), ...layout });
  const cluster = running.adopt(await starting, (started) => started.stop());
  const addresses = `127.0.0.1:${cluster.router.port}`;
  const client = await connect({ addresses, password: COOKIE, direct: true, timeoutMs: 20_000 });
  const staff = running.use(client).space(employees);
  const id = Array.from('abcdefgh').find((one) => cluster.setOf(one) === 1) ?? assert.fail();
  await staff.insert({ employee_id: id, name: 'Ann', department: '', position: '', salary: 0 });

  let raises = 0;
  const isAnsweredWithout = async (others: readonly LocalInstance[]): Promise<boolean> => {
    await staff.update(id, [['+', 'salary', 1]]);
    raises += 1;
    return whileFrozen(others, () => staff.get(id, { timeoutMs: 300 }).then(Boolean, () => false));
  };
  const [first = [], second = []] = cluster.storages;
  await waitUntil(
    'its leader is asked',
    () => isAnsweredWithout([cluster.router, ...first]),
    60_000,
  );
  await cluster.weigh(1, 0);
  await waitUntil(
    'the next is asked',
    () => isAnsweredWithout([cluster.router, ...second]),
    60_000,
  );
  assert.equal((await staff.get(id))?.salary, raises);
});
