/** A TypeScript worker and a consumer of a tube receive everything that was stored, while storage leaders are killed. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@tonearm/runtime/client';
import type { ExternalJob } from '@tonearm/runtime/role';
import { startCluster } from '@tonearm/runtime/testing';

type Task = [id: number, status: string, data: number];

const STORAGES = ['a', 'b'];
const PER_ROUND = 500;
const PATIENCE_MS = 120_000;

it('outside workers lose no job and no task when leaders die', { timeout: 600_000 }, async () => {
  const roles = ['ledger', 'sharded_queue.storage'];
  await using cluster = await startCluster({
    main: new URL('fixtures/workers-application.ts', import.meta.url),
    replicaSets: [
      { name: 'router', roles: ['sharded_queue.api'] },
      ...STORAGES.map((name) => ({ name, roles, instances: 2 })),
    ],
    config: { tubes: { mail: { ttr: 5 } } },
    timeoutMs: PATIENCE_MS,
  });
  const { addresses, password } = cluster;
  await using client = await connect({ addresses, password, timeoutMs: 60_000 });
  const entries = client.job<ExternalJob<number, number>>('entry');
  const idsOfJobs = new Map<number, Set<string>>();
  const [stored, taken] = [new Set<number>(), new Set<number>()];
  const stop = new AbortController();
  const { signal } = stop;
  const worker = entries.work(
    (number, { id }) => idsOfJobs.set(number, (idsOfJobs.get(number) ?? new Set<string>()).add(id)),
    { signal, onError: () => undefined },
  );
  const takeOne = async (): Promise<void> => {
    const task = (await client.call('queue.tube.mail:take', [1])) as Task | null;
    if (task === null) return;
    taken.add(task[2]);
    await client.call('queue.tube.mail:ack', [task[0]]);
  };
  const consumers = Array.from({ length: 4 }, async () => {
    while (!signal.aborted) await takeOne().catch(() => sleep(100));
  });
  let count = 0;
  const produce = async (at: number): Promise<void> => {
    const number = count++;
    await sleep(4 * at);
    await entries.enqueue(number);
    // A put gives up after 10 seconds, which a failover may exceed. Only a confirmed one must arrive.
    const task = await client.call('queue.tube.mail:put', [number]).catch(() => undefined);
    if (task !== undefined) stored.add(number);
  };
  const missing = (): number[] => [...stored].filter((number) => !taken.has(number));
  try {
    for (const name of STORAGES) {
      const killed = sleep(1000).then(() => cluster.killLeader(name));
      await Promise.all([killed, ...Array.from({ length: PER_ROUND }, (_, at) => produce(at))]);
      (await killed).start();
      await cluster.waitUntilHealthy();
    }
    const endMs = performance.now() + PATIENCE_MS;
    while ((idsOfJobs.size < count || missing().length > 0) && performance.now() < endMs)
      await sleep(100);
  } finally {
    stop.abort();
    await Promise.all([worker, ...consumers]);
  }
  assert.ok(stored.size > 0);
  assert.deepEqual([idsOfJobs.size, missing()], [count, []]);
  const enqueuedTwice = [...idsOfJobs].filter(([, ids]) => ids.size > 1);
  assert.deepEqual(enqueuedTwice, []);
});
