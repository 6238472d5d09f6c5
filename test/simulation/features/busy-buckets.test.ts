/** Tests the line of a bucket that steps keep busy, and steps whose replica set is down. The disks are slow. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, connect } from '@tonearm/runtime/client';
import type { RebalancerOverview } from '@tonearm/runtime/internal/contract';
import { bucketIdStrCrc32 } from '../../../runtime/src/sharding/core/bucket-id.ts';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { waitUntil } from '../../support/wait-until.ts';
import { bank } from './fixtures/bank-role.ts';
import { type SimulatedCluster, startCluster } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const BUCKETS = 200;
const START = 100_000;
const DISK_MS = 15;

/** One account for each bucket. The first half of the buckets are on replica set `a`. */
const ACCOUNTS: string[] = [];
for (let number = 0, left = BUCKETS; left > 0; number++) {
  const at = bucketIdStrCrc32([`k${number}`], BUCKETS) - 1;
  if (ACCOUNTS[at] === undefined) left--;
  ACCOUNTS[at] ??= `k${number}`;
}
const HOT = ACCOUNTS[150]!;
const BYSTANDERS = [ACCOUNTS[0]!, ACCOUNTS[199]!];
const payer = (number: number): string => ACCOUNTS[1 + (number % 99)]!;

interface Ended {
  readonly code: string;
  readonly ms: number;
  readonly endedMs: number;
}

async function timed(call: Promise<unknown>): Promise<Ended> {
  const beganMs = performance.now();
  const code = await call.then(
    () => 'ok',
    (error: unknown) => (error as { code: string }).code,
  );
  return { code, ms: performance.now() - beganMs, endedMs: performance.now() };
}

/** Starts calls at a fixed rate, whether or not earlier ones have ended. */
async function offer(
  perSecond: number,
  seconds: number,
  call: (number: number) => Promise<unknown>,
): Promise<Ended[]> {
  const calls: Promise<Ended>[] = [];
  for (let number = 0; number < perSecond * seconds; number++) {
    calls.push(timed(call(number)));
    await sleep(1000 / perSecond);
  }
  return Promise.all(calls);
}

const codesOf = (ended: readonly Ended[]): string[] =>
  [...new Set(ended.map(({ code }) => code))].toSorted();
const longestOf = (ended: readonly Ended[]): number => Math.max(...ended.map(({ ms }) => ms));

describeSimulated('a busy bucket', () => {
  let cluster: SimulatedCluster;
  let client: Client;
  const role = () => client.role<typeof bank>('store');
  const pay = (number: number) => role().transfer({ from: payer(number), to: HOT, amount: 1 });
  const touch = (number: number) => role().open({ id: BYSTANDERS[number % 2]!, amount: START });

  before(async () => {
    cluster = await startCluster(
      { appName: 'bank', roles: [bank] },
      {
        replicaSets: [
          { name: 'router', roles: ['failover-coordinator'] },
          { name: 'a', roles: ['store'] },
          { name: 'b', roles: ['store'] },
        ],
        bucketCount: BUCKETS,
      },
    );
    client = await connect({ addresses: cluster.addresses, password: cluster.password });
    await Promise.all(ACCOUNTS.map((id) => role().open({ id, amount: START })));
    for (const { volume } of cluster.instances.slice(1)) volume.faults.slowMs = DISK_MS;
  });
  // A line admits only short waits until a second after an overload.
  beforeEach(() => sleep(1000));
  after(async () => {
    await client.close();
    await cluster.stop();
  });

  async function rateOf(call: (number: number) => Promise<unknown>): Promise<number> {
    const beganMs = performance.now();
    for (let number = 0; number < 5; number++) await call(number);
    return 5000 / (performance.now() - beganMs);
  }

  const loads = {
    'a step': pay,
    'a second step': (number: number) => role().audit([payer(number), payer(number + 50), HOT]),
    'a home': (number: number) => role().transfer({ from: HOT, to: payer(number), amount: 1 }),
  };
  for (const [name, call] of Object.entries(loads)) {
    it(`commits what it can as ${name}, and rejects the rest`, async () => {
      const rate = await rateOf(call);
      const usualMs = longestOf(await offer(5, 1, touch));
      const beganMs = performance.now();
      const [ended, others] = await Promise.all([offer(10 * rate, 14, call), offer(2, 14, touch)]);
      const inTime = ({ endedMs }: Ended): boolean => endedMs < beganMs + 14_000;
      const late = ended.filter((one) => inTime(one) && one.endedMs > beganMs + 10_000);
      const committed = late.filter(({ code }) => code === 'ok').length;
      assert.deepEqual(codesOf(ended), ['OVERLOADED', 'ok']);
      assert.ok(committed / 4 >= rate / 2, `${committed} in 4 s, at a usual rate of ${rate}`);
      assert.deepEqual(codesOf(others), ['ok']);
      assert.ok(longestOf(others) < 4 * usualMs);
      assert.equal(await role().total(), BUCKETS * START);
    });
  }

  it('commits a whole burst that can end in time', async () => {
    const count = Math.floor(6 * (await rateOf(pay)));
    const before = await role().balance(HOT);
    await Promise.all(Array.from({ length: count }, (_, number) => pay(number)));
    assert.equal(await role().balance(HOT), before + count);
  });

  async function whileBusy(callers: number, work: () => Promise<unknown>): Promise<void> {
    const load = { isOver: false };
    const paying = Array.from({ length: callers }, async (_, number) => {
      while (!load.isOver) await pay(number);
    });
    const worked = sleep(1000).then(work);
    await Promise.all([...paying, worked.finally(() => (load.isOver = true))]);
  }

  it('gives its jobs a turn', () =>
    whileBusy(8, async () => {
      const payment = { from: HOT, to: payer(50), amount: 1 };
      for (let round = 0; round < 3; round++)
        await role().transferLater(payment, { waitFor: 'mutationJobs', timeoutMs: 6000 });
    }));

  it('is not kept by steps that wait for a dead replica set', async () => {
    const [from, to] = [payer(0), payer(1)];
    const local = () => role().transfer({ from, to, amount: 1 });
    const usualMs = longestOf(await offer(2, 1, local));
    const [dead] = cluster.replicaSet('b');
    await dead!.kill();
    const doomed = offer(5, 4, () => pay(0));
    await sleep(1500);
    const healthy = await offer(2, 4, local);
    assert.deepEqual(codesOf(healthy), ['ok']);
    assert.ok(longestOf(healthy) < 2 * usualMs);
    assert.deepEqual(codesOf(await doomed), ['NOT_READY']);
    const waiting = role().transfer({ from, to: HOT, amount: 1 }, { timeoutMs: 60_000 });
    dead!.start();
    await waiting;
    assert.equal(await role().total(), BUCKETS * START);
  });

  it('moves while steps wait for it', () =>
    whileBusy(14, async () => {
      const setB = async () => {
        const reply = await cluster.request('GET', '/admin/rebalancer');
        const { groups } = bodyOf(reply) as RebalancerOverview;
        return groups[0]!.replicaSets.find(({ name }) => name === 'b')!;
      };
      const replicaSets = [{ uuid: (await setB()).uuid, weight: 0 }];
      bodyOf(await cluster.request('PATCH', '/admin/topology', { replicaSets }));
      await waitUntil('the set is drained', async () => (await setB()).buckets === 0, 30_000);
    }));
});
