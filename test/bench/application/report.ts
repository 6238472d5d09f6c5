/**
 * Runs the shop's report over many orders, on two replica sets of two instances, while another caller lists orders. It
 * then adds a third replica set, and repeats the report until the rebalance has ended. Every report must be exact.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type Client, connect } from '@tonearm/runtime/client';
import type { shop } from '../../../examples/shop/roles/shop.ts';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import { buildComparison, type Goal, type SuiteResult, type Unit } from '../comparison.ts';
import { isShared } from '../rebalance/rebalance.ts';
import type { Session } from '../session.ts';

const ORDERS_EACH = 50;
const WAIT_MS_MAX = 50;
const PROBE_EVERY_MS = 5;

interface Timed {
  readonly seconds: number;
  /** The longest call of the other caller. */
  readonly waitMs: number;
}

export async function runReport(session: Session): Promise<SuiteResult> {
  const { resources, options } = session;
  const cluster = resources.use(
    await LocalCluster.start({
      provider: 'stateboard',
      storages: [2, 2],
      bucketCount: 30_000,
      application: path.join(import.meta.dirname, '../targets/report-application.ts'),
    }),
  );
  await Promise.all([cluster.settled(0), cluster.settled(1)]);
  const addresses = `127.0.0.1:${cluster.router.port}`;
  const client = resources.use(await connect({ addresses, password: COOKIE, timeoutMs: 60_000 }));
  const customers = Math.ceil(options.rows / ORDERS_EACH);
  session.say(`writing ${customers * ORDERS_EACH} orders`);
  await fill(client, customers);
  const terms = await termsOf(cluster);

  const still: Timed[] = [];
  await timeReport(client, customers);
  for (let round = 0; round < options.rounds; round++)
    still.push(await timeReport(client, customers));

  session.say('adding a third replica set');
  await cluster.addStorage(2);
  const moving: Timed[] = [];
  do moving.push(await timeReport(client, customers));
  while (!(await isShared(cluster)));
  assert.deepEqual(await termsOf(cluster), terms, 'A leader has changed.');
  session.note(`${moving.length} reports during the rebalance were exact, and no leader changed.`);
  const goal: Goal = { bound: 'at-most', value: WAIT_MS_MAX, of: 'ours' };
  return {
    comparisons: [
      own(
        'report',
        'seconds',
        still.map(({ seconds }) => seconds),
      ),
      own(
        'longest wait of another call',
        'ms',
        still.map(({ waitMs }) => waitMs),
        goal,
      ),
      own(
        'report in a rebalance',
        'seconds',
        moving.map(({ seconds }) => seconds),
      ),
      own(
        'longest wait in a rebalance',
        'ms',
        moving.map(({ waitMs }) => waitMs),
      ),
    ],
    samples: { still, moving },
  };
}

async function fill(client: Client, customers: number): Promise<void> {
  let filled = 0;
  const work = async (): Promise<void> => {
    while (filled < customers) {
      const input = { customer_id: `customer-${filled++}`, count: ORDERS_EACH };
      await client.call('app.roles.storage.fill', [input]);
    }
  };
  await Promise.all(Array.from({ length: 8 }, work));
}

async function timeReport(client: Client, customers: number): Promise<Timed> {
  const store = client.role<typeof shop>('app.roles.shop');
  const ended = new AbortController();
  const probe = async (): Promise<number> => {
    let waitMs = 0;
    for (let at = 0; !ended.signal.aborted; at++) {
      const sentMs = performance.now();
      await store.listOrders({ customer_id: `customer-${at % customers}`, first: 1 });
      waitMs = Math.max(waitMs, performance.now() - sentMs);
      await delay(PROBE_EVERY_MS);
    }
    return waitMs;
  };
  const beganMs = performance.now();
  const report = store.report({ since: 0 }).finally(() => ended.abort());
  const [sales, waitMs] = await Promise.all([report, probe()]);
  const orders = customers * ORDERS_EACH;
  assert.deepEqual(sales, { orders, revenue: (orders * (ORDERS_EACH + 1)) / 2 });
  return { seconds: (performance.now() - beganMs) / 1000, waitMs };
}

function termsOf(cluster: LocalCluster): Promise<unknown[]> {
  return Promise.all(
    [0, 1].map(async (set) => (await (await cluster.leaderOf(set)).status()).replicaSet?.term),
  );
}

function own(title: string, unit: Unit, ours: number[], goal: Goal | null = null) {
  return buildComparison({ id: title, title, against: '', unit, goal, ours, theirs: [] });
}
