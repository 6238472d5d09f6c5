/**
 * Measures how a router scales with the number of replica sets: its memory, the latency of a get, and the latency of a
 * search across all sets. Clusters of increasing size run one after another on one machine, with one instance per
 * storage.
 *
 * Compare the search latency only with that of the HTTP get, because only those two are measured in the same way: wrk
 * sends one request at a time, after a warm-up.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import { isOnPath } from '../../support/is-on-path.ts';
import { startStateboard } from '../../support/servers/stateboard.ts';
import { ignoring, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';
import type { Address, Load } from '../client.ts';
import { HttpLoad, type HttpSample } from '../http-load.ts';
import { describe, type Session } from '../session.ts';
import { cpuSecondsOf, residentBytesOf } from '../targets/server-process.ts';

export interface ShardsFigure {
  readonly shards: number;
  /** The resident memory of the router's process. */
  readonly routerBytes: number;
  /** The latency of sequential `crud.get` calls from one caller. */
  readonly getP50Ms: number;
  readonly getP99Ms: number;
  readonly getsPerSecond: number;
  /** The router's CPU time per get, measured with 64 requests in flight. */
  readonly routerCpuMicrosPerGet: number;
  /** Sequential HTTP requests for one employee by ID. This is null if wrk is not installed. */
  readonly httpGet: HttpSample | null;
  /** Sequential HTTP searches for ten employees by salary, which fan out to every replica set. */
  readonly httpSearch: HttpSample | null;
}

const BUCKETS = 3000;
const ROWS = 10_000;
const START_MS = 300_000;
/** The lease is long. While eighty processes start on two cores, a leader may fail to renew the default 2 s lease. */
const LEASE_SECONDS = 20;
/**
 * The log line that the benchmark waits for before it measures. Each leader starts a lease renewal thread after 1.5
 * lease TTLs, and starting forty such threads keeps both CPU cores busy for seconds.
 */
const LEASE_THREAD = 'the lease is renewed by a worker thread';
/** A further wait before measuring, for the rest of the cluster's startup work. */
const SETTLE_MS = 3000;

export async function runShards(session: Session): Promise<readonly ShardsFigure[]> {
  const figures: ShardsFigure[] = [];
  if (!isOnPath('wrk'))
    session.note('wrk is not installed, and HTTP was left out; --install installs it');
  for (const shards of session.options.sizes) {
    try {
      const figure = await measure(session, shards);
      session.say(JSON.stringify(figure));
      figures.push(figure);
    } catch (error) {
      session.note(`${shards} replica sets: ${describe(error)}`);
    }
  }
  return figures;
}

async function measure({ client, options }: Session, shards: number): Promise<ShardsFigure> {
  await using running = new AsyncDisposableStack();
  const stateboard = running.adopt(await startStateboard(), (started) => started.stop());
  const starting = LocalCluster.start({
    provider: stateboard.provider('/shards'),
    storages: Array.from({ length: shards }, () => 1),
    bucketCount: BUCKETS,
    patienceMs: START_MS,
    environment: { TONEARM_LOG_LEVEL: 'info' },
    fencingTtlSeconds: LEASE_SECONDS,
  });
  const cluster = running.adopt(await starting, (started) => started.stop());
  const { router, instances } = cluster;
  const address: Address = { port: router.port, user: 'admin', password: COOKIE };
  const url = `http://127.0.0.1:${router.httpPort}`;
  await waitUntil('all have employees', () => isSearched(url), START_MS);
  const fill: Load = { operation: 'crud-insert', connections: 4, depth: 16, next: 0, count: ROWS };
  await client.untilAnswered(address, { ...fill, count: 1 });
  await client.run(address, { ...fill, next: 1 });
  const hasThread = (): boolean => instances.every((one) => one.log().includes(LEASE_THREAD));
  await waitUntil('all leaders have their lease thread', hasThread, START_MS, 1000);
  await delay(SETTLE_MS);
  const alone = { operation: 'crud-get', connections: 1, keys: ROWS } as const;
  const one = await client.run(address, { ...alone, depth: 1, seconds: options.seconds });
  const cpuBefore = cpuSecondsOf(router.dataPid);
  const many = await client.run(address, { ...alone, depth: 64, seconds: options.seconds });
  const cpuSeconds = cpuSecondsOf(router.dataPid) - cpuBefore;
  const routerBytes = residentBytesOf(router.dataPid);
  const http = isOnPath('wrk') ? new HttpLoad(cluster) : undefined;
  return {
    shards,
    routerBytes,
    getP50Ms: one.p50Ms,
    getP99Ms: one.p99Ms,
    getsPerSecond: many.opsPerSecond,
    routerCpuMicrosPerGet: (cpuSeconds / many.answers) * 1e6,
    httpGet: (await http?.measure('get', options.seconds, 1)) ?? null,
    httpSearch: (await http?.measure('range', options.seconds, 1)) ?? null,
  };
}

async function isSearched(url: string): Promise<boolean> {
  const response = await fetch(`${url}/employees`).catch(ignoring(UNREACHABLE));
  await response?.body?.cancel();
  return response?.ok === true;
}
