/** Starts the shop's wallets on Tonearm and on PostgreSQL, with synchronous followers as in `shops.ts`. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { connect } from '@tonearm/runtime/client';
import type pg from 'pg';
import type { payments } from '../../../examples/shop/roles/payments.ts';
import type { shop } from '../../../examples/shop/roles/shop.ts';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { LocalCluster, type LocalClusterOptions } from '../../support/clusters/local-cluster.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import { eventually } from '../../support/wait-until.ts';
import type { Session } from '../session.ts';
import { cpuOfFamily } from './server-process.ts';
import { poolOf } from './shop-postgres.ts';
import { type Account, BALANCE } from './shop-store.ts';
import {
  connectionsOf,
  hasSynchronousFollower,
  mapCustomers,
  startPostgresPair,
  TONEARM_MEMORY_BYTES,
  tonearmDiskOf,
} from './shops.ts';

export interface Payment {
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

export type Pay = (payment: Payment) => Promise<unknown>;
export type Wallet = Omit<Account, 'orders'>;

export interface Bank<Way extends string = string> {
  /** Each resolves once both wallets have changed. */
  readonly ways: Readonly<Record<Way, Pay>>;
  cpuSeconds(): Readonly<Record<'router' | 'leaders' | 'followers', number>>;
  /** Returns every wallet. It rejects if a follower is not synchronous, or if a lock is left. */
  wallets(): Promise<readonly Wallet[]>;
}

export async function startTonearmBank(
  session: Session,
  layout: Pick<LocalClusterOptions, 'storages' | 'bucketCount' | 'fencingTtlSeconds'>,
): Promise<Bank<'step' | 'job'> & { readonly cluster: LocalCluster }> {
  const { resources } = session;
  const cluster = resources.use(
    await LocalCluster.start({
      ...layout,
      provider: 'stateboard',
      application: path.join(import.meta.dirname, 'payments-application.ts'),
      environment: {
        TONEARM_LOG_LEVEL: 'info',
        ...tonearmDiskOf(session),
        TONEARM_MEMTX_MEMORY: String(TONEARM_MEMORY_BYTES),
      },
    }),
  );
  const settled = () => Promise.all(cluster.storages.map((_, set) => cluster.settled(set)));
  const leaders = await settled();
  const followers = cluster.storages.flat().filter((instance) => !leaders.includes(instance));
  const addresses = `127.0.0.1:${cluster.router.port}`;
  const client = resources.use(await connect({ addresses, password: COOKIE, timeoutMs: 60_000 }));
  const store = client.role<typeof shop>('app.roles.shop');
  const cashier = client.role<typeof payments>('app.roles.payments');
  await mapCustomers(session, async (customer_id) => {
    await store.register({ customer_id, name: customer_id });
    await store.deposit({ customer_id, amount: BALANCE });
  });
  const cpuOf = (instances: readonly { readonly pid: number }[]): number =>
    instances.reduce((sum, { pid }) => sum + cpuOfFamily(pid), 0);
  return {
    cluster,
    ways: {
      step: (payment) => cashier.pay(payment),
      job: (payment) => store.transfer(payment, { waitFor: 'mutationJobs' }),
    },
    cpuSeconds: () => ({
      router: cpuOf(cluster.routers),
      leaders: cpuOf(leaders),
      followers: cpuOf(followers),
    }),
    async wallets() {
      await eventually('no lock is left', () => assertNothingUnsettled(cluster));
      for (const leader of await settled()) {
        const { replicaSet } = await leader.status();
        assert.equal(replicaSet?.inSync.length, 2, 'A follower has left the in-sync set.');
      }
      return mapCustomers(session, (customer_id) => store.account({ customer_id }));
    },
  };
}

async function assertNothingUnsettled({ storages }: LocalCluster): Promise<void> {
  for (const instance of storages.flat()) {
    const left = bodyOf(await instance.request('GET', '/unsettled'));
    const message = `${instance.name} still has ${JSON.stringify(left)}.`;
    assert.deepEqual(left, { intents: 0, decisions: 0 }, message);
  }
}

const CHANGE =
  'update wallet set balance = balance + $2 where customer_id = $1 and balance + $2 >= 0';

export async function startPostgresBank(
  session: Session,
): Promise<Bank<'transaction' | 'storedFunction'>> {
  const { leader, follower } = await startPostgresPair(session);
  await leader.execute(readFileSync(path.join(import.meta.dirname, 'payments.sql'), 'utf8'));
  await leader.execute('vacuum analyze');
  const pool = poolOf(leader.environment['PGHOST'] ?? '', connectionsOf(session, 'postgresql'));
  session.resources.defer(() => pool.end());
  return {
    ways: {
      transaction: (payment) => inTransaction(pool, payment),
      storedFunction: ({ from, to, amount }) =>
        pool.query({ name: 'pay', text: 'select pay($1, $2, $3)', values: [from, to, amount] }),
    },
    cpuSeconds: () => ({
      router: 0,
      leaders: cpuOfFamily(leader.pid),
      followers: cpuOfFamily(follower.pid),
    }),
    async wallets() {
      assert.ok(await hasSynchronousFollower(leader), 'The follower is not synchronous.');
      return (await pool.query<Wallet>('select customer_id, balance::float8 from wallet')).rows;
    },
  };
}

async function inTransaction(pool: pg.Pool, { from, to, amount }: Payment): Promise<void> {
  const changes = [
    [from, -amount],
    [to, amount],
  ];
  const client = await pool.connect();
  try {
    await client.query('begin');
    // Updates in the order of the keys cannot deadlock.
    for (const values of from < to ? changes : changes.toReversed()) {
      const { rowCount } = await client.query({ name: 'change', text: CHANGE, values });
      assert.equal(rowCount, 1, 'A wallet is missing, or has too little.');
    }
    await client.query('commit');
    client.release();
  } catch (error) {
    // Closing the connection rolls the transaction back.
    client.release(true);
    throw error;
  }
}
