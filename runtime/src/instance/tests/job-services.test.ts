/** Jobs and streams on three real instances in this process, through a switchover, a restart and a drain. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { connect } from '../../client/connect.ts';
import { mutation, queryAll } from '../../roles/api/define-function.ts';
import { externalJob, mutationJob } from '../../roles/api/define-job.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import { stream } from '../../roles/api/define-stream.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import { despite, NOT_RUN, waitUntil } from '../../test-doubles/wait-until.ts';
import { firstSections } from '../../testing/cluster/first-config.ts';
import { COOKIE, OneInstance } from '../../testing/one-instance.ts';

const wallets = defineSpace({
  name: 'wallet',
  fields: { id: 'string', balance: 'integer' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const payment = z.object({ from: z.string(), to: z.string(), amount: z.int() });
const mirror = new Map<string, number>();
const positions = new Map<number, number>();
const gaps: string[] = [];
const contexts = new Map<string, RoleContext>();

const credit = mutationJob({
  name: 'credit',
  input: payment,
  by: ({ to }) => to,
  run: (tx, { to, amount }) =>
    tx(wallets).upsert({ id: to, balance: amount }, [['+', 'balance', amount]]),
});
const render = externalJob({ name: 'render', input: z.string() });

const bank = defineRole({
  name: 'bank',
  dependencies: ['crud-storage'],
  init: (context) => void contexts.set(context.instance.uuid, context),
  spaces: [wallets],
  jobs: [credit, render],
  streams: [
    stream({ name: 'outside', spaces: [wallets], from: 'now' }),
    stream({
      name: 'mirror',
      spaces: [wallets],
      run(_context, events) {
        for (const { id, bucket, number, after } of events) {
          const last = positions.get(bucket) ?? 0;
          if (number <= last) continue;
          if (number > last + 1) gaps.push(id);
          positions.set(bucket, number);
          if (after !== null) mirror.set(after.id, after.balance);
        }
      },
    }),
  ],
  functions: {
    transfer: mutation({
      input: payment,
      by: ({ from }) => from,
      run(tx, input) {
        tx(wallets).upsert({ id: input.from, balance: -input.amount }, [
          ['-', 'balance', input.amount],
        ]);
        tx.enqueue(credit, input);
      },
    }),
    all: queryAll({ run: (tx) => tx(wallets).select(), merge: (parts) => parts.flat() }),
  },
});

const A = '00000000-0000-4000-8000-00000000000a';
const B = '00000000-0000-4000-8000-00000000000b';
const PATIENT = { timeoutMs: 120_000 };

async function until(isMet: () => Promise<boolean>): Promise<void> {
  await waitUntil(String(isMet), despite([NOT_RUN], isMet), PATIENT.timeoutMs, 20);
}

async function memberOf(one: OneInstance, name: string) {
  const { uuid, uri } = await one.status();
  return { name, uuid, uri, httpUri: new URL(one.url).host };
}

it('jobs and streams lose and repeat nothing while leaders change and buckets move', async () => {
  await using b = await OneInstance.unconfigured([bank], {});
  await using a1 = await OneInstance.unconfigured([bank], {});
  await using a2 = await OneInstance.unconfigured([bank], {});
  const members = [await memberOf(a1, 'a1'), await memberOf(a2, 'a2')];
  const last = await memberOf(b, 'b1');
  const replicaSets = [
    { uuid: A, alias: 'a', roles: ['bank'], weight: 1, members },
    { uuid: B, alias: 'b', roles: ['bank'], weight: 1, members: [last] },
  ];
  const first = await b.patch(
    firstSections({ replicaSets, failover: { mode: 'disabled' }, bucketCount: 12 }),
  );
  assert.equal(first.status, 200, JSON.stringify(first.body));
  for (const one of [a1, a2, b]) await one.comesTo('RolesConfigured');
  const context = contexts.get(last.uuid)!;
  const { admin } = context;
  await until(async () => (await admin.getStreams()).streams.every((one) => one.replicaSets === 2));

  const expected = new Map<string, number>();
  let count = 0;
  const transferDuring = async (change: () => Promise<unknown>): Promise<void> => {
    const transfers = Array.from({ length: 40 }, async (_, at) => {
      const amount = ++count;
      const [from, to] = [`c${amount % 17}`, `c${(amount * 7) % 23}`];
      await sleep(at);
      await context.call(bank).transfer({ from, to, amount }, PATIENT);
      expected.set(from, (expected.get(from) ?? 0) - amount);
      expected.set(to, (expected.get(to) ?? 0) + amount);
    });
    await Promise.all([...transfers, change()]);
  };
  const { jobRouter, streamRouter } = b.work;
  const waiting = jobRouter.take({ group: 'default', name: 'render', count: 1, waitMs: 240_000 });
  await until(async () => (await fetch(`${a2.url}/health/ready`)).ok);
  const priority = members.map(({ uuid }) => uuid).toReversed();
  await transferDuring(() => admin.editReplicaSet(A, { failover_priority: priority }));
  await until(async () => (await a2.status()).replicaSet?.writable === true);
  await transferDuring(() => a2.stop().then(() => a2.run()));
  await context.jobs.enqueue(render, 'page', PATIENT);
  const [taken] = await waiting;
  await a2.comesTo('RolesConfigured');
  await transferDuring(() => admin.editReplicaSet(A, { weight: 0 }));
  await until(async () => (await b.status()).replicaSet?.buckets.counts.active === 12);
  assert.equal(
    (await jobRouter.act(taken!, { kind: 'cancel', force: true }, PATIENT)).outcome,
    'removed',
  );

  // An attempt that its leader had claimed when it stopped waits for the end of its lease, which this shortens.
  b.clock.shiftMs += 4000;
  b.work.wake();
  await until(async () =>
    (await admin.getJobs()).jobs.every(({ counts }) => Object.values(counts).every((n) => n === 0)),
  );
  await until(async () => (await admin.getStreams()).streams[0]?.events === 0);
  const stored = new Map((await context.call(bank).all()).map(({ id, balance }) => [id, balance]));
  assert.deepEqual([stored, mirror, gaps], [expected, expected, []]);

  const read = { name: 'outside', count: 1000, leaseMs: 60_000, waitMs: 60_000 };
  const batch = await streamRouter.read(read);
  assert.equal(batch?.events.length, 2 * count);
  await streamRouter.acknowledge(batch.handle);
  const next = streamRouter.read(read);
  await using client = await connect({ addresses: last.uri, password: COOKIE, ...PATIENT });
  await client.space(wallets).insert({ id: 'plain', balance: 1 });
  assert.partialDeepStrictEqual((await next)?.events, [{ operation: 'insert', key: ['plain'] }]);
  await assert.rejects(streamRouter.read({ ...read, name: 'mirror' }), /has a handler in a role/);
  await admin.dropStream('outside');
  assert.partialDeepStrictEqual((await admin.getStreams()).streams[1], {
    name: 'outside',
    events: 0,
  });
});
