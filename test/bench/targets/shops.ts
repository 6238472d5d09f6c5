/**
 * Starts the shop on Tonearm, on PostgreSQL and on Redis. Each has one HTTP process, a leader and one synchronous follower.
 * A commit waits until both have synced their WAL or append-only file on the session's disk. Without one, it waits only
 * until they have written it.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { type ClientRole, connect } from '@tonearm/runtime/client';
import type { shop } from '../../../examples/shop/roles/shop.ts';
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import { type Postgres, startPostgres } from '../../support/servers/postgres.ts';
import { despite, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';
import type { Session } from '../session.ts';
import { Redis } from './redis.ts';
import { cpuOfFamily, ServerProcess } from './server-process.ts';
import { connectPostgres } from './shop-postgres.ts';
import { RedisStore } from './shop-redis.ts';
import {
  type Account,
  BALANCE,
  BASKET,
  ORDERS_PER_READ,
  type Order,
  PRICE,
  type ShopStore,
} from './shop-store.ts';

/** A running shop with the customers `customer-1`, `customer-2` and so on, who have placed `ORDERS_PER_READ` orders each. */
export interface Shop {
  /** The address of the HTTP process itself, without a proxy in front of it. */
  readonly url: string;
  /** The database's Node client, in this process. */
  readonly store: ShopStore;
  /** Returns the CPU time so far of each process. Tonearm's router serves both HTTP and the Node client. */
  cpuSeconds(): Readonly<Record<'HTTP/router' | 'leader' | 'follower', number>>;
  /** Returns the account of every customer. It rejects if the follower has stopped being synchronous. */
  accounts(): Promise<readonly Account[]>;
  /** Runs between the warm-up and the measurements. */
  tune?(): Promise<void>;
}

/** The orders of a long run would not fit into the default of 256 MiB. */
export const TONEARM_MEMORY_BYTES = 2 * 1024 ** 3;
const POSTGRES_SETTINGS = ['shared_buffers=256MB', 'max_wal_size=4GB', 'max_connections=200'];
const POSTGRES_SYNCING = ['fsync=on', 'synchronous_commit=on'];
const POSTGRES_WRITING = [
  'synchronous_commit=remote_write',
  // Images of full pages protect against a machine crash, which a server without fsync does not survive anyway.
  'full_page_writes=off',
];

/** A connection waits for its own commit, so the slower the disk, the more connections it takes to keep it busy. */
export function connectionsOf({ disk }: Session, database: 'postgresql' | 'redis'): number {
  if (database === 'redis') return disk === undefined ? 1 : 16;
  return disk === undefined ? 16 : 64;
}

export function tonearmDiskOf({ disk }: Session): Readonly<Record<string, string>> {
  return disk?.environment ?? { TONEARM_WAL_MODE: 'write' };
}

interface ShopCluster {
  readonly cluster: LocalCluster;
  readonly addresses: string;
  readonly role: ClientRole<typeof shop>;
}

/** Starts the cluster, and registers the customers without orders. */
export async function startShopCluster(
  session: Session,
  environment: Readonly<Record<string, string>> = {},
): Promise<ShopCluster> {
  const { resources } = session;
  const cluster = resources.use(
    await LocalCluster.start({
      provider: 'stateboard',
      storages: [2],
      bucketCount: 3000,
      application: path.join(import.meta.dirname, 'shop-application.ts'),
      environment: { TONEARM_LOG_LEVEL: 'info', ...tonearmDiskOf(session), ...environment },
    }),
  );
  await cluster.settled(0);
  const addresses = `127.0.0.1:${cluster.router.port}`;
  const client = resources.use(await connect({ addresses, password: COOKIE, timeoutMs: 60_000 }));
  const role = client.role<typeof shop>('app.roles.shop');
  await role.addFirstPrices(undefined, { waitFor: 'copies' });
  await mapCustomers(session, async (customer_id) => {
    await role.register({ customer_id, name: customer_id });
    await role.deposit({ customer_id, amount: BALANCE });
  });
  return { cluster, addresses, role };
}

export async function startTonearmShop(session: Session): Promise<Shop> {
  const memory = { TONEARM_MEMTX_MEMORY: String(TONEARM_MEMORY_BYTES) };
  const { cluster, role } = await startShopCluster(session, memory);
  const leader = await cluster.settled(0);
  const follower = cluster.storages.flat().find((instance) => instance !== leader)!;
  session.disk?.requireIn(leader.dataPid, follower.dataPid);
  const { router } = cluster;
  const store: ShopStore = {
    checkout: (customer_id, items) => role.checkout({ customer_id, items: [...items] }),
    lastOrders: async (customer_id) =>
      (await role.listOrders({ customer_id, first: ORDERS_PER_READ })).rows,
  };
  await placeFirstOrders(session, store, router.url);
  return {
    url: router.url,
    store,
    cpuSeconds: () => ({
      'HTTP/router': cpuOfFamily(router.pid),
      leader: cpuOfFamily(leader.pid),
      follower: cpuOfFamily(follower.pid),
    }),
    async accounts() {
      const { replicaSet } = await leader.status();
      assert.equal(replicaSet?.inSync.length, 2, 'The follower has left the in-sync set.');
      return mapCustomers(session, (customer_id) => role.account({ customer_id }));
    },
  };
}

/** Starts a leader with the shop's tables and wallets, and its synchronous follower. */
export async function startPostgresPair({
  resources,
  options,
  disk,
}: Session): Promise<Readonly<Record<'leader' | 'follower', Postgres>>> {
  const settings = [...POSTGRES_SETTINGS, ...(disk ? POSTGRES_SYNCING : POSTGRES_WRITING)];
  const server = { settings, variables: disk?.environment };
  const leader = resources.use(await startPostgres(server));
  await leader.execute(readFileSync(path.join(import.meta.dirname, 'shop.sql'), 'utf8'));
  await leader.execute(
    `insert into wallet select 'customer-' || n, ${BALANCE} from generate_series(1, ${options.rows}) n`,
  );
  const follower = resources.use(await startPostgres({ ...server, leader }));
  disk?.requireIn(leader.pid, follower.pid);
  await leader.execute(`alter system set synchronous_standby_names = '*'`);
  await leader.execute('select pg_reload_conf()');
  await waitUntil('the follower is synchronous', () => hasSynchronousFollower(leader));
  return { leader, follower };
}

export async function startPostgresShop(session: Session): Promise<Shop> {
  const { resources } = session;
  const { leader, follower } = await startPostgresPair(session);
  const socketFolder = leader.environment['PGHOST'] ?? '';
  const store = resources.use(
    connectPostgres(socketFolder, connectionsOf(session, 'postgresql')),
  ).storedFunction;
  const { url, pid } = await startFastify(session, 'postgresql', socketFolder);
  await placeFirstOrders(session, store, `${url}/function`);
  return {
    url,
    store,
    cpuSeconds: () => ({
      'HTTP/router': cpuOfFamily(pid),
      leader: cpuOfFamily(leader.pid),
      follower: cpuOfFamily(follower.pid),
    }),
    async accounts() {
      assert.ok(await hasSynchronousFollower(leader), 'The follower is not synchronous.');
      const rows: readonly unknown[] = await leader.rows(
        `select customer_id, balance, count(number) as orders
          from wallet left join "order" using (customer_id) group by customer_id, balance`,
      );
      return rows as readonly Account[];
    },
    // This replaces the plans that were made while the table of orders was empty.
    tune: () => leader.execute('vacuum analyze'),
  };
}

export async function startRedisShop(session: Session): Promise<Shop> {
  const { resources, disk } = session;
  const server = { appendFile: disk ? 'always' : 'no', variables: disk?.environment } as const;
  const [port = 0, followerPort = 0] = await freePorts(2);
  const leader = new Redis({ name: 'Redis', port, folder: session.newFolder(), ...server });
  assert.ok(await session.open(leader), 'Redis has not started.');
  const follower = new Redis({
    name: 'Redis replica',
    port: followerPort,
    folder: session.newFolder(),
    ...server,
    leaderPort: port,
  });
  resources.defer(() => follower.kill());
  await follower.start();

  const redis = resources.use(await RedisStore.connect(port, connectionsOf(session, 'redis')));
  await redis.addPrices();
  await mapCustomers(session, (customer) => redis.register(customer));
  const { url, pid } = await startFastify(session, 'redis', String(port));
  await placeFirstOrders(session, redis.parsed, url);
  disk?.requireIn(leader.pid, follower.pid);
  return {
    url,
    store: redis.parsed,
    cpuSeconds: () => ({
      'HTTP/router': cpuOfFamily(pid),
      leader: leader.cpuSeconds(),
      follower: follower.cpuSeconds(),
    }),
    // The replica needs no check here, because a checkout fails without its acknowledgement.
    accounts: () => mapCustomers(session, (customer) => redis.account(customer)),
  };
}

async function startFastify(
  session: Session,
  database: 'postgresql' | 'redis',
  address: string,
): Promise<{ readonly url: string; readonly pid: number }> {
  const [port = 0] = await freePorts(1);
  const folder = session.newFolder();
  const http = ServerProcess.start({
    file: process.execPath,
    arguments: [
      path.join(import.meta.dirname, 'shop-fastify.ts'),
      String(port),
      database,
      address,
      String(connectionsOf(session, database)),
    ],
    folder,
    logFile: `${folder}.log`,
  });
  session.resources.defer(() => http.end('SIGKILL'));
  const url = `http://127.0.0.1:${port}`;
  const responds = (): Promise<Response> => {
    http.assertRunning();
    return fetch(url, { method: 'HEAD' });
  };
  await waitUntil('Fastify responds', despite([UNREACHABLE], responds), 60_000);
  return { url, pid: http.pid };
}

/** Places enough orders for a full read. wrk checks only the status, so this also checks the body of a read under `url`. */
async function placeFirstOrders(session: Session, store: ShopStore, url: string): Promise<void> {
  await mapCustomers(session, async (customer) => {
    for (let placed = 0; placed < ORDERS_PER_READ; placed++) await store.checkout(customer, BASKET);
  });
  const response = await fetch(`${url}/customers/customer-1/orders`);
  assert.equal(response.status, 200);
  const orders = (await response.json()) as readonly Order[];
  assert.deepEqual(
    orders.map(({ number, lines, total }) => ({ number, lines, total })),
    Array.from({ length: ORDERS_PER_READ }, (_, at) => ({
      number: ORDERS_PER_READ - at,
      lines: BASKET.map((item) => ({ ...item, price: PRICE })),
      total: PRICE,
    })),
  );
}

/** Calls `visit` for every customer, 32 at a time. The results are in no particular order. */
export async function mapCustomers<T>(
  { options }: Session,
  visit: (customer: string) => Promise<T>,
): Promise<readonly T[]> {
  const results: T[] = [];
  let visited = 0;
  const caller = async (): Promise<void> => {
    while (visited < options.rows) results.push(await visit(`customer-${++visited}`));
  };
  await Promise.all(Array.from({ length: 32 }, caller));
  return results;
}

export async function hasSynchronousFollower(leader: Postgres): Promise<boolean> {
  const rows = await leader.rows(`select pid from pg_stat_replication where sync_state = 'sync'`);
  return rows.length === 1;
}
