/**
 * In each round, buckets move between two replica sets whose leaders are killed, frozen or lost, while the clients of
 * the bank workload (`test/bank`) pay, write and audit through two routers. The lease TTL is 1 s.
 *
 * Each bucket's total money must stay constant, its accounts must still point to each other in a ring, and no client
 * may see a bucket partially or twice. Every bucket is audited after each round.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from '../../runtime/src/foundation/clock.ts';
import { ClusterError, type ErrorCode } from '../../runtime/src/foundation/errors.ts';
import { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import { BankClients, type BankRouter } from '../bank/bank-clients.ts';
import { SHORT_LEASE_SECONDS } from '../support/clusters/first-config.ts';
import { LocalCluster } from '../support/clusters/local-cluster.ts';
import type { LocalInstance } from '../support/clusters/local-instance.ts';
import { NOT_SERVING } from '../support/clusters/local-instance.ts';
import { startEtcd } from '../support/servers/etcd.ts';
import { ignoring, waitUntil } from '../support/wait-until.ts';
import { LeaderWatch } from '../support/workloads/leader-watch.ts';
import { count, type RealReport, type RealRounds } from './kill-round.ts';

export interface MovingBucketsOptions {
  readonly etcdBinary: string;
  /** Collects the resources to release when the soak ends. */
  readonly running: AsyncDisposableStack;
}

const APPLICATION = path.join(import.meta.dirname, 'fixtures/bank-application.ts');
const BUCKETS = 120;
const CLIENTS = ['payers', 'payers', 'writers', 'writers', 'auditors', 'auditors', 'surveyors'];
const FAULTS = ['kill', 'crash', 'freeze'] as const;
/**
 * The replica set weights for successive rounds. They move all buckets to one replica set, then to the other, and then
 * share the buckets evenly.
 */
const WEIGHTS = [
  [0, 1],
  [1, 0],
  [1, 1],
] as const;
const LASTS_MS_MAX = 3000;
const HTTP_LIMIT_MS = 10_000;
/** A short lease can expire on a busy machine before any fault. Opening a bucket twice gives the same rows. */
const OPEN_ATTEMPTS = 5;
const PATIENCE_MS = 60_000;

export async function runMovingBuckets(
  { etcdBinary, running }: MovingBucketsOptions,
  rounds: RealRounds,
): Promise<RealReport> {
  const etcd = running.adopt(await startEtcd(etcdBinary), (started) => started.stop());
  const starting = LocalCluster.start({
    provider: { kind: 'etcd', endpoints: [etcd.endpoint], prefix: '/bank/' },
    storages: [2, 2],
    routers: 2,
    fencingTtlSeconds: SHORT_LEASE_SECONDS,
    bucketCount: BUCKETS,
    application: APPLICATION,
  });
  const cluster = running.adopt(await starting, (started) => started.stop());
  const watch = new LeaderWatch(cluster);
  const bank = new MovingBank(cluster, rounds.random);
  try {
    await bank.open();
    for (let round = 0; rounds.goesOn(round); round++) {
      rounds.tell(`round ${round}: ${await bank.round(round)}`);
      if (bank.violations.length > 0) break;
    }
  } finally {
    await bank.stop();
    await watch.stop();
  }
  return { violations: [...bank.violations, ...watch.violations], counts: bank.counts };
}

class MovingBank {
  readonly violations: string[] = [];
  readonly counts: Record<string, number> = {};
  readonly #cluster: LocalCluster;
  readonly #random: SeededRandom;
  readonly #clients: BankClients;
  readonly #ended = new AbortController();
  #running: readonly Promise<void>[] = [];

  constructor(cluster: LocalCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
    this.#clients = new BankClients({
      clock: systemClock,
      bucketCount: BUCKETS,
      routerOf: () => routerAt(random.pick(cluster.routers)),
      violate: (message) => this.violations.push(message),
      count: (what) => count(this.counts, what),
    });
  }

  async open(): Promise<void> {
    await this.#clients.open(OPEN_ATTEMPTS);
    const { signal } = this.#ended;
    this.#running = CLIENTS.map((kind, index) => {
      const random = new SeededRandom(this.#random.integer(2 ** 31));
      return this.#clients.run({ kind, name: `${kind}-${index}`, signal }, random);
    });
  }

  async stop(): Promise<void> {
    this.#ended.abort();
    await Promise.all(this.#running);
  }

  /** Plays one round and returns a summary of it. */
  async round(round: number): Promise<string> {
    const weights = WEIGHTS[round % WEIGHTS.length]!;
    const before = this.#clients.answers;
    for (const set of [...weights.keys()].toSorted((a, b) => weights[b]! - weights[a]!))
      await this.#cluster.weigh(set, weights[set]!);
    // CI plays only the first round, so that one strikes both the sender and the receiver.
    const victims = round === 0 ? 2 : 1 + this.#random.integer(2);
    const strikes = Array.from({ length: victims }, (_, index) =>
      this.#strike((round + index) % weights.length),
    );
    const faults = await Promise.all(strikes);
    const beganMs = performance.now();
    for (const set of weights.keys()) await this.#cluster.settled(set);
    const shares = weights.map((weight) => (BUCKETS * weight) / (weights[0] + weights[1]));
    await waitUntil(
      `replica sets have ${shares.join(' and ')} buckets`,
      async () => {
        const found = await Promise.all(shares.map((_, set) => this.#bucketsOf(set)));
        return found.every((buckets, set) => buckets === shares[set]);
      },
      PATIENCE_MS,
      250,
    );
    await this.#clients.auditAll();
    count(this.counts, 'rounds');
    const answers = this.#clients.answers - before;
    const tookMs = Math.round(performance.now() - beganMs);
    return `${faults.join(', ')}; ${shares.join(' and ')} buckets after ${tookMs} ms; ${answers} answers`;
  }

  /** Injects a fault into the set's leader while it sends or receives buckets. */
  async #strike(set: number): Promise<string> {
    const victim = await this.#cluster.leaderOf(set);
    const kind = this.#random.pick(FAULTS);
    const lastsMs = this.#random.integer(LASTS_MS_MAX);
    await sleep(this.#random.integer(500));
    count(this.counts, kind);
    await inflict(kind, victim, lastsMs);
    return `${kind} ${victim.name}`;
  }

  async #bucketsOf(set: number): Promise<number | undefined> {
    const leader = await this.#cluster.leaderOf(set);
    const status = await leader.status(2000).catch(ignoring(...NOT_SERVING));
    return status?.replicaSet?.bucketCount;
  }
}

async function inflict(
  kind: (typeof FAULTS)[number],
  victim: LocalInstance,
  lastsMs: number,
): Promise<void> {
  if (kind === 'freeze') {
    victim.pause();
    await sleep(lastsMs);
    victim.resume();
    return;
  }
  await (kind === 'kill' ? victim.killDataProcess() : victim.crash());
  victim.start();
}

function routerAt(instance: LocalInstance): BankRouter {
  const ask = async (method: string, body?: unknown): Promise<unknown> => {
    const answer = await instance.request(method, '/bank', body, HTTP_LIMIT_MS);
    if (answer.status === 200) return (answer.body as { readonly value: unknown }).value;
    const { code, message } = answer.body as { readonly code: ErrorCode; readonly message: string };
    throw new ClusterError(code, { message });
  };
  return {
    call: (mode, fn, args) => ask('POST', { mode, fn, args }),
    totals: () => ask('GET') as ReturnType<BankRouter['totals']>,
  };
}
