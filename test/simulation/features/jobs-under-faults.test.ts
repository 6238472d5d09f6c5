/** Jobs and a stream, while leaders die, buckets move, handlers fail, and calls about jobs are lost or arrive again later. */
import assert from 'node:assert/strict';
import { before, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, connect } from '@tonearm/runtime/client';
import {
  AppError,
  defineRole,
  defineSpace,
  job,
  mutation,
  mutationJob,
  query,
  stream,
  type Transaction,
} from '@tonearm/runtime/role';
import { z } from 'zod';
import { STORAGE_ROLE } from '../../../runtime/src/jobs/core/messages.ts';
import { Mirror } from '../../../runtime/src/test-doubles/storages/stream-mirror.ts';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { isSoak } from '../../support/soak.ts';
import { eventually } from '../../support/wait-until.ts';
import { interceptBucketCalls } from './support/bucket-calls.ts';
import { type SimulatedCluster, startCluster } from './support/clusters.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';

const ROUNDS = isSoak ? 20 : 6;
const CALLS_IN_A_ROUND = 10;
const ITEMS = 100;
const PATIENCE_MS = 300_000;

const byId = { primaryKey: ['id'], shardingKey: ['id'] } as const;
const wallets = defineSpace({
  name: 'wallet',
  fields: { id: 'string', balance: 'integer' },
  ...byId,
});
const items = defineSpace({ name: 'item', fields: { id: 'unsigned', text: 'string' }, ...byId });
/** One coin goes from key to key along `path`, and stays at the last. A key that starts with `closed` rejects it. */
const coin = z.object({ from: z.string(), path: z.array(z.string()) });
const entry = z.object({ key: z.string(), number: z.int(), rollsBack: z.boolean() });
const retries = { attempts: 1000, backoff: { firstMs: 50, maxMs: 50 } };

const below = (limit: number): number => Math.floor(Math.random() * limit);
const add = (tx: Transaction, id: string, amount: number): void => {
  tx(wallets).upsert({ id, balance: amount }, [['+', 'balance', amount]]);
};

function sometimesFail(): void {
  if (below(5) === 0) throw new Error('This attempt fails.');
}

function bankOf(posted: Record<string, number[]>, mirror: Mirror) {
  const refund = mutationJob({
    name: 'refund',
    input: coin,
    by: ({ from }) => from,
    run: (tx, { from }) => add(tx, from, 1),
  });
  const pass = mutationJob({
    ...{ name: 'pass', input: coin, onDead: refund, ...retries },
    by: ({ path }) => path[0] ?? '',
    run(tx, { from, path: [own = '', ...path] }): void {
      if (own.startsWith('closed')) throw new AppError('CLOSED');
      if (path.length === 0) add(tx, own, 1);
      else tx.enqueue(pass, { from, path });
      sometimesFail();
    },
  });
  const post = job({
    ...{ name: 'post', input: entry, ordered: true, ...retries },
    async run(_context, { key, number }, { signal }) {
      await sleep(below(40), undefined, { signal });
      sometimesFail();
      if (posted[key]?.at(-1) !== number) posted[key] = [...(posted[key] ?? []), number];
    },
  });
  const feed = stream({
    ...{ name: 'feed', spaces: [items], batchSize: 7 },
    async run(_context, events, { signal }) {
      await sleep(below(10), undefined, { signal });
      mirror.apply(events);
      sometimesFail();
    },
  });
  const functions = {
    pay: mutation({
      input: coin,
      by: ({ from }) => from,
      run(tx, input) {
        add(tx, input.from, -1);
        tx.enqueue(pass, input);
      },
    }),
    balance: query({
      input: z.string(),
      by: (id) => id,
      run: (tx, id) => tx(wallets).get(id)?.balance ?? 0,
    }),
    record: mutation({
      input: entry,
      by: ({ key }) => key,
      run(tx, input) {
        tx.enqueue(post, input);
        if (input.rollsBack) throw new AppError('ROLLED_BACK');
      },
    }),
    change: mutation({
      input: z.int(),
      by: (id) => id,
      run: (tx, id) =>
        below(4) === 0 ? tx(items).delete(id) : tx(items).replace({ id, text: `v${below(1e9)}` }),
    }),
  };
  return defineRole({
    name: 'bank',
    spaces: [wallets, items],
    jobs: [pass, refund, post],
    streams: [feed],
    functions,
  });
}

/** Loses some requests and replies, and delivers some requests again much later. */
function disturbJobCalls(): void {
  interceptBucketCalls(async ({ role }, deliver) => {
    if (role !== STORAGE_ROLE) return deliver();
    const draw = below(10);
    if (draw < 2) void Promise.allSettled([sleep(below(10) ** 5).then(deliver)]);
    const reply = draw === 0 ? undefined : await deliver();
    if (draw > 0 && draw < 8) return reply;
    world().time.count('lost calls');
    throw new ClusterError('OUTCOME_UNKNOWN');
  });
}

/** Returns the tuples of a space on all leaders. */
async function select(space: string): Promise<(readonly unknown[])[]> {
  const parts = [...world().instances].map(({ name, process, instance }) =>
    process.run(async () => {
      const set = name.startsWith('router') ? undefined : instance?.replicaSet;
      return set?.isWritable === true
        ? set.storage.read((rows) => [...rows.select(space, [])])
        : [];
    }),
  );
  return (await Promise.all(parts)).flat();
}

/** Sends half of the buckets the other way, and kills a leader at about the same time. */
async function moveAndKill(cluster: SimulatedCluster, round: number): Promise<void> {
  const uuid = (await cluster.instance('b-0').status()).replicaSet?.uuid;
  const replicaSets = [{ uuid, weight: round % 2 === 0 ? 3 : 1 / 3 }];
  bodyOf(await cluster.request('PATCH', '/admin/topology', { replicaSets }));
  await sleep(below(1000));
  (await cluster.killLeader(round % 2 === 0 ? 'a' : 'b')).start();
  await cluster.waitUntilHealthy();
}

describeSimulated('through lost calls, failovers and moves', () => {
  const posted: Record<string, number[]> = {};
  const recorded: Record<string, number[]> = {};
  const balances: Record<string, number> = {};
  const waits: { readonly found: unknown; readonly wanted: unknown }[] = [];
  const mirror = new Mirror();
  const bank = bankOf(posted, mirror);

  before(async () => {
    disturbJobCalls();
    const storages = ['a', 'b'].map((name) => ({ name, roles: ['bank'], instances: 2 }));
    const cluster = await startCluster(
      { roles: [{ ...bank, streams: [] }] },
      {
        replicaSets: [{ name: 'router', roles: ['failover-coordinator'] }, ...storages],
        bucketCount: 8,
      },
    );
    await using client = await connect({
      addresses: cluster.addresses,
      password: cluster.password,
      timeoutMs: 60_000,
    });
    const role = client.role<typeof bank>('bank');
    await Promise.all(Array.from({ length: ITEMS }, (_, id) => role.change(id)));
    // The stream comes with the restarts, so that it has to copy the existing rows during the faults.
    for (const one of cluster.instances) one.application = { roles: [bank] };

    async function pay(at: number): Promise<unknown> {
      const isClosed = at % 9 === 0;
      const [from, to] = [`from${at}`, isClosed ? `closed${at}` : `to${at}`];
      Object.assign(balances, isClosed ? { [from]: 0 } : { [from]: -1, [to]: 1 });
      if (at % 3 !== 0) return role.pay({ from, path: [to] });
      const ending = await role
        .pay({ from, path: [`a${at}`, `b${at}`, to] }, { waitFor: 'mutationJobs' })
        .then(
          () => 'done',
          (error: unknown) =>
            (error as ClusterError).details?.['isCompensated'] === true ? 'compensated' : error,
        );
      const found = [ending, await role.balance(from), await role.balance(to)];
      return waits.push({ found, wanted: isClosed ? ['compensated', 0, 0] : ['done', -1, 1] });
    }

    async function record(number: number): Promise<void> {
      const input = { key: `key${number % 7}`, number, rollsBack: number % 10 === 0 };
      if (input.rollsBack) return assert.rejects(role.record(input), { code: 'ROLLED_BACK' });
      await role.record(input);
      recorded[input.key] = [...(recorded[input.key] ?? []), number];
    }

    const payments: Promise<unknown>[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      const faults = moveAndKill(cluster, round);
      for (let count = 0; count < CALLS_IN_A_ROUND; count++) {
        const at = payments.push(pay(payments.length));
        await Promise.all([record(at), role.change(below(ITEMS)), sleep(below(150))]);
      }
      await faults;
    }
    await Promise.all(payments);
    assert.ok(world().time.counts['lost calls'] !== undefined);
  });

  it('only the compensated jobs are left, and no receipt or event', async () => {
    const compensated = Object.values(balances).filter((balance) => balance === 0).length;
    const sizes = (): Promise<number[]> =>
      Promise.all(
        ['_job', '_receipt', '_stream_log:feed'].map(async (space) => (await select(space)).length),
      );
    await eventually(
      'the work is done',
      async () => assert.deepEqual(await sizes(), [compensated, 0, 0]),
      PATIENCE_MS,
      5000,
    );
  });

  it('a mutation job takes effect once', async () => {
    assert.deepEqual(
      Object.fromEntries((await select('wallet')).map((tuple) => tuple.slice(1))),
      balances,
    );
  });

  it('a wait for mutation jobs tells the truth', () => {
    for (const { found, wanted } of waits) assert.deepEqual(found, wanted);
  });

  it('a handler gets every committed job and no other, in the order of its key', () => {
    assert.deepEqual(posted, recorded);
  });

  it('a stream keeps a mirror exact, starting from existing rows', () => mirror.check({ select }));
});
