/**
 * Starts the shop on Tonearm and on PostgreSQL. Each side has one HTTP process, a leader and one synchronous follower.
 * A commit waits until both have written their WAL, and neither calls fsync.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { connect } from '@tonearm/runtime/client';
import type { shop } from '../../../examples/shop/roles/shop.ts';
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import { type Postgres, startPostgres } from '../../support/servers/postgres.ts';
import { despite, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';
import type { Session } from '../session.ts';
import { childrenOf, cpuSecondsOf, ServerProcess } from './server-process.ts';

export interface Shop {
  readonly url: string;
  /** Returns the CPU time so far of the HTTP process, the leader and the follower. */
  cpuSeconds(): readonly number[];
  /** Returns the number of stored orders. It rejects if the follower is not synchronous. */
  orders(): Promise<number>;
  /** Runs between the warm-up and the measurements. */
  tune?(): Promise<void>;
}

export const BALANCE = 1e12;
const POSTGRES_SETTINGS = [
  'synchronous_commit=remote_write',
  // Images of full pages protect against a machine crash, which a server without fsync does not survive anyway.
  'full_page_writes=off',
  'shared_buffers=256MB',
  'max_wal_size=4GB',
];

interface ShopCluster {
  readonly cluster: LocalCluster;
  readonly addresses: string;
  readonly orders: () => Promise<number>;
}

/** Starts the cluster, and registers the customers `customer-1`, `customer-2` and so on. */
export async function startShopCluster({ resources, options }: Session): Promise<ShopCluster> {
  const cluster = resources.use(
    await LocalCluster.start({
      provider: 'stateboard',
      storages: [2],
      bucketCount: 3000,
      application: path.join(import.meta.dirname, 'shop-application.ts'),
      environment: { TONEARM_LOG_LEVEL: 'info', TONEARM_WAL_MODE: 'write' },
    }),
  );
  await cluster.settled(0);
  const addresses = `127.0.0.1:${cluster.router.port}`;
  const client = resources.use(await connect({ addresses, password: COOKIE, timeoutMs: 60_000 }));
  const store = client.role<typeof shop>('app.roles.shop');
  await store.addFirstPrices(undefined, { waitFor: 'copies' });
  let registered = 0;
  const register = async (): Promise<void> => {
    while (registered < options.rows) {
      const customer_id = `customer-${++registered}`;
      await store.register({ customer_id, name: customer_id });
      await store.deposit({ customer_id, amount: BALANCE });
    }
  };
  await Promise.all(Array.from({ length: 32 }, register));
  return { cluster, addresses, orders: async () => (await store.report({ since: 0 })).orders };
}

export async function startTonearmShop(session: Session): Promise<Shop> {
  const { cluster, orders } = await startShopCluster(session);
  const leader = await cluster.settled(0);
  const followers = cluster.storages.flat().filter((instance) => instance !== leader);
  return {
    url: cluster.router.url,
    cpuSeconds: () => [cluster.router, leader, ...followers].map(({ pid }) => cpuOfFamily(pid)),
    async orders() {
      const { replicaSet } = await leader.status();
      assert.equal(replicaSet?.inSync.length, 2, 'The follower has left the in-sync set.');
      return orders();
    },
  };
}

export async function startPostgresShop(session: Session): Promise<Shop> {
  const { resources, options } = session;
  const leader = resources.use(await startPostgres({ settings: POSTGRES_SETTINGS }));
  await leader.execute(readFileSync(path.join(import.meta.dirname, 'shop.sql'), 'utf8'));
  await leader.execute(
    `insert into wallet select 'customer-' || n, ${BALANCE} from generate_series(1, ${options.rows}) n`,
  );
  const follower = resources.use(await startPostgres({ settings: POSTGRES_SETTINGS, leader }));
  await leader.execute(`alter system set synchronous_standby_names = '*'`);
  await leader.execute('select pg_reload_conf()');
  await waitUntil('the follower is synchronous', () => hasSynchronousFollower(leader));

  const [port = 0] = await freePorts(1);
  const folder = session.newFolder();
  const http = ServerProcess.start({
    file: process.execPath,
    arguments: [path.join(import.meta.dirname, 'shop-fastify.ts'), String(port)],
    environment: leader.environment,
    folder,
    logFile: `${folder}.log`,
  });
  resources.defer(() => http.end('SIGKILL'));
  const url = `http://127.0.0.1:${port}`;
  const responds = (): Promise<Response> => {
    http.assertRunning();
    return fetch(url, { method: 'HEAD' });
  };
  await waitUntil('Fastify responds', despite([UNREACHABLE], responds), 60_000);
  return {
    url,
    cpuSeconds: () => [http, leader, follower].map(({ pid }) => cpuOfFamily(pid)),
    async orders() {
      assert.ok(await hasSynchronousFollower(leader), 'The follower is not synchronous.');
      const [row] = await leader.rows('select count(*) from "order"');
      return Number(row?.['count']);
    },
    // This replaces the plans that were made while the table of orders was empty.
    tune: () => leader.execute('vacuum analyze'),
  };
}

async function hasSynchronousFollower(leader: Postgres): Promise<boolean> {
  const rows = await leader.rows(`select pid from pg_stat_replication where sync_state = 'sync'`);
  return rows.length === 1;
}

function cpuOfFamily(parent: number): number {
  let seconds = cpuSecondsOf(parent);
  for (const child of childrenOf(parent)) {
    try {
      seconds += cpuSecondsOf(child);
    } catch {
      // The child, such as an autovacuum worker, has just exited.
    }
  }
  return seconds;
}
