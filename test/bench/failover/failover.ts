/**
 * Measures how long a replica set rejects writes after a fault, what is lost, and what an idle cluster costs. It uses
 * real processes, a real etcd and default settings, with the six instances of the employees example: two routers and
 * two replica sets of two.
 *
 * Writes go through one router at a steady rate and are never retried. Rates of a few hundred per second use HTTP.
 * Higher rates are generated inside the router at ten rows per call, because a small machine cannot serve that many
 * HTTP requests.
 *
 * The main figure is the gap in writes: the time from the fault to the first write that the new leader accepts. For a
 * planned switchover, the gap is the longest time between two responses.
 */
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { ProcessLink } from '../../support/faults/process-link.ts';
import { findEtcd, type RealEtcd, startEtcd } from '../../support/servers/etcd.ts';
import { describe, type Session } from '../session.ts';
import { median } from '../statistics.ts';
import type { Bed } from './faults.ts';
import { type IdleRow, idleProcesses, idleServices } from './idle.ts';
import { type Round, type RoundPlan, Rounds } from './rounds.ts';
import { loseLeaderWhileAway, loseManyLeaders, stopProvider } from './special-rounds.ts';

interface Case extends RoundPlan {
  readonly title: string;
  readonly ttlSeconds: number;
  /** The goal for the worst round, or for the median in the case of a planned switchover. */
  readonly goalMs: number;
}

export interface FailoverFigure {
  readonly title: string;
  readonly rounds: number;
  readonly medianMs: number | null;
  readonly worstMs: number | null;
  readonly goalMs: number | null;
  /** Says whether `goalMs` applies to the median or to the worst round. */
  readonly judged: 'medianMs' | 'worstMs';
  readonly acknowledged: number;
  /** Acknowledged writes per second, measured up to the last response. */
  readonly writesPerSecond: number;
  /** The number of writes that were rejected or got no response. */
  readonly failed: number;
  /** Whether failed writes are acceptable. It is false for planned switchovers and for an outage of etcd alone. */
  readonly mayFail: boolean;
  readonly missing: number;
}

export interface FailoverReport {
  readonly failover: readonly FailoverFigure[];
  readonly idle: readonly IdleRow[];
}

const APPLICATION = path.join(import.meta.dirname, '../targets/employees-application.ts');
/**
 * The wait after a cluster starts. Three seconds after startup, all leaders start their lease renewal threads at once,
 * which occupies both CPU cores and would distort a measurement.
 */
const STARTED_MS = 8000;
const SLOW = 200;
const FAST = 5000;
const TTL_2 = { ttlSeconds: 2, writesPerSecond: SLOW };
const TTL_1 = { ttlSeconds: 1, writesPerSecond: SLOW };
/**
 * The goal for a failover that waits for a 2 s lease to expire. A lease counts as expired after 1.1 times its TTL, and
 * the goal allows half a second more.
 */
const LEASE_GOAL_MS = 2700;
const PLANNED = { judged: 'medianMs', mayFail: false } as const;

const cases: readonly Case[] = [
  { title: 'process killed, launcher lives', fault: 'kill', ...TTL_2, goalMs: 500 },
  {
    title: 'launcher and process killed (TTL 2 s)',
    fault: 'crash',
    ...TTL_2,
    goalMs: LEASE_GOAL_MS,
  },
  { title: 'leader frozen (TTL 2 s)', fault: 'freeze', ...TTL_2, goalMs: LEASE_GOAL_MS },
  { title: 'link to etcd cut (TTL 2 s)', fault: 'cut', ...TTL_2, goalMs: LEASE_GOAL_MS },
  { title: 'follower frozen', fault: 'freeze a follower', ...TTL_2, goalMs: 800 },
  {
    title: 'two leaders killed, of two sets',
    fault: 'kill',
    second: 'another set',
    ...TTL_2,
    goalMs: 500,
  },
  {
    title: 'two leaders killed, of one set',
    fault: 'kill',
    second: 'the same set',
    ...TTL_2,
    goalMs: 500,
  },
  { title: 'planned, 200 writes/s', fault: 'promote', ...TTL_2, goalMs: 30 },
  {
    title: 'planned, 5000 writes/s',
    fault: 'promote',
    ttlSeconds: 2,
    writesPerSecond: FAST,
    rowsPerCall: 10,
    goalMs: 30,
  },
  { title: 'launcher and process killed (TTL 1 s)', fault: 'crash', ...TTL_1, goalMs: 1600 },
  { title: 'leader frozen (TTL 1 s)', fault: 'freeze', ...TTL_1, goalMs: 1600 },
  { title: 'link to etcd cut (TTL 1 s)', fault: 'cut', ...TTL_1, goalMs: 1600 },
];

const STOPPED = 'etcd stopped for a minute, 1000 writes/s';
/** The limit on rounds that take etcd down, because each takes half a minute. */
const AWAY_ROUNDS_MAX = 10;
const awayCases = [
  { title: 'process killed while etcd is away', fault: 'kill', goalMs: 1000 },
  // The goal is 1.1 lease TTLs plus one second.
  { title: 'launcher and process killed while etcd is away', fault: 'crash', goalMs: 3200 },
] as const;
const MANY = 20;
/** The cases in which many leaders are lost at once. Each goal is one second more than that for a single leader. */
const manyCases = [
  { title: `${MANY} leaders killed at once`, fault: 'kill', goalMs: 1500 },
  { title: `${MANY} leaders and their launchers killed`, fault: 'crash', goalMs: 3700 },
] as const;
const IDLE = 'idle';
const IDLE_SERVICES = [6, 50, 200];

export async function runFailover(session: Session): Promise<FailoverReport> {
  const suite = new FailoverSuite(session);
  const failover: FailoverFigure[] = [];
  for (const bed of new Set(cases.map(bedOf)))
    failover.push(...(await suite.cases(cases.filter((one) => bedOf(one) === bed))));
  for (const figure of await suite.special(STOPPED, stopProvider, null))
    failover.push({ ...figure, mayFail: false });
  const rounds = Math.min(session.options.rounds, AWAY_ROUNDS_MAX);
  for (const { title, fault, goalMs } of awayCases) {
    const lose = (etcd: RealEtcd): Promise<Round> => loseLeaderWhileAway(etcd, fault, rounds);
    failover.push(...(await suite.special(title, lose, goalMs)));
  }
  for (const { title, fault, goalMs } of manyCases) {
    const lose = (etcd: RealEtcd): Promise<Round> => loseManyLeaders(etcd, fault, MANY);
    failover.push(...(await suite.special(title, lose, goalMs)));
  }
  return { failover, idle: await suite.idle() };
}

/** Returns a key that is equal for cases that can share a cluster. */
function bedOf({ ttlSeconds, fault }: Case): string {
  return `${ttlSeconds} ${fault === 'cut'}`;
}

class FailoverSuite {
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
  }

  /**
   * Runs the given cases on one shared cluster. Cases that cut the network need a proxy in front of etcd. The proxy is
   * slow, so all other cases connect to etcd directly.
   */
  async cases(alike: readonly Case[]): Promise<readonly FailoverFigure[]> {
    const wanted = alike.filter(({ title }) => this.#isWanted(title));
    const [first] = wanted;
    if (first === undefined) return [];
    return this.#withEtcd(async (etcd) => {
      const link = first.fault === 'cut' ? await ProcessLink.open(etcd.endpoint) : undefined;
      const start = async (): Promise<Bed> => ({
        cluster: await startCluster((link ?? etcd).endpoint, first.ttlSeconds),
        link,
      });
      let bed = await start();
      const figures: FailoverFigure[] = [];
      try {
        for (const one of wanted) {
          const rounds = new Rounds(bed);
          const { done, isUsable } = await this.#repeat(rounds, one);
          const figure = this.#figure(one.title, one.goalMs, done);
          figures.push(one.fault === 'promote' ? { ...figure, ...PLANNED } : figure);
          if (isUsable) continue;
          await bed.cluster.stop();
          bed = await start();
        }
      } finally {
        await bed.cluster.stop();
        await link?.close();
      }
      return figures;
    });
  }

  /**
   * Runs the rounds of one case. After an error, the cluster's state is unknown, so the remaining rounds are skipped
   * and the report gets a note.
   */
  async #repeat(
    rounds: Rounds,
    one: Case,
  ): Promise<{ readonly done: readonly Round[]; readonly isUsable: boolean }> {
    const done: Round[] = [];
    try {
      for (let round = 0; round < this.#session.options.rounds; round++) {
        done.push(await rounds.run(one));
      }
      return { done, isUsable: true };
    } catch (error) {
      this.#session.note(`${one.title}: ${describe(error)}`);
      return { done, isUsable: false };
    }
  }

  async special(
    title: string,
    run: (etcd: RealEtcd) => Promise<Round>,
    goalMs: number | null,
  ): Promise<readonly FailoverFigure[]> {
    if (!this.#isWanted(title)) return [];
    try {
      const round = await this.#withEtcd(run);
      return [this.#figure(title, goalMs, [round])];
    } catch (error) {
      this.#session.note(`${title}: ${describe(error)}`);
      return [];
    }
  }

  async idle(): Promise<readonly IdleRow[]> {
    if (!this.#isWanted(IDLE)) return [];
    const seconds = Math.max(10, this.#session.options.seconds);
    return this.#withEtcd(async (etcd) => {
      const rows: IdleRow[] = [];
      const measure = async (instances: number, how: typeof idleProcesses): Promise<void> => {
        try {
          rows.push(await how(etcd, instances, seconds));
          this.#session.say(JSON.stringify(rows.at(-1)));
        } catch (error) {
          this.#session.note(`${instances} idle instances: ${describe(error)}`);
        }
      };
      for (const instances of this.#session.options.sizes) await measure(instances, idleProcesses);
      for (const instances of IDLE_SERVICES) await measure(instances, idleServices);
      return rows;
    });
  }

  async #withEtcd<T>(work: (etcd: RealEtcd) => Promise<T>): Promise<T> {
    const binary = findEtcd();
    if (binary === undefined) throw new Error('no etcd: install etcd-server, or set ETCD_BIN');
    const etcd = await startEtcd(binary);
    try {
      return await work(etcd);
    } finally {
      etcd.resume();
      await etcd.stop();
    }
  }

  #figure(title: string, goalMs: number | null, rounds: readonly Round[]): FailoverFigure {
    const gaps = rounds.flatMap(({ gapsMs }) => gapsMs);
    const sum = (of: (round: Round) => number): number =>
      rounds.reduce((total, round) => total + of(round), 0);
    const acknowledged = sum((round) => round.acknowledged);
    const ranMs = sum((round) => round.ranMs);
    const figure = {
      title,
      goalMs,
      rounds: rounds.length,
      judged: 'worstMs' as const,
      mayFail: true,
      medianMs: gaps.length === 0 ? null : median(gaps),
      worstMs: gaps.length === 0 ? null : Math.max(...gaps),
      acknowledged,
      writesPerSecond: ranMs === 0 ? 0 : (acknowledged * 1000) / ranMs,
      failed: sum(({ failed }) => [...failed.values()].reduce((all, count) => all + count, 0)),
      missing: sum(({ missing }) => missing),
    };
    const all = gaps.map((gap) => Math.round(gap)).join(' ');
    const rate = `${Math.round(figure.writesPerSecond)} writes/s`;
    const outcome = `${figure.failed} failed, ${figure.missing} missing`;
    this.#session.say(`${title}: ${all} ms, ${rate}, ${outcome}`);
    for (const reason of new Set(rounds.flatMap(({ reasons }) => reasons)))
      this.#session.say(`  ${reason}`);
    return figure;
  }

  #isWanted(title: string): boolean {
    const { only } = this.#session.options;
    return only.length === 0 || only.some((text) => title.includes(text));
  }
}

async function startCluster(endpoint: string, ttlSeconds: number): Promise<LocalCluster> {
  const prefix = `/bench-${Date.now()}/`;
  const cluster = await LocalCluster.start({
    provider: { kind: 'etcd', endpoints: [endpoint], prefix },
    routers: 2,
    storages: [2, 2],
    fencingTtlSeconds: ttlSeconds,
    application: APPLICATION,
    environment: { TONEARM_LOG_LEVEL: 'info' },
  });
  await delay(STARTED_MS);
  return cluster;
}
