/**
 * Compares Tonearm's jobs with BullMQ on Redis. This process enqueues jobs one by one while their empty handlers run.
 * Both servers write each change to a log file without waiting for fsync. BullMQ's worker is always outside its server,
 * so the same BullMQ figures stand against Tonearm's outside worker and against its handler inside the cluster.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@tonearm/runtime/client';
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { buildComparison, type Comparison, type SuiteResult } from '../comparison.ts';
import type { Session } from '../session.ts';
import { median, orderOfRound } from '../statistics.ts';
import {
  BULLMQ_VERSION,
  bullMq,
  CONCURRENCY,
  type JobQueue,
  tonearmInside,
  tonearmOutside,
} from '../targets/job-queues.ts';
import { Redis } from '../targets/redis.ts';
import type { Target } from '../targets/target.ts';
import { SET_UUID, Tonearm } from '../targets/tonearm.ts';

interface Side {
  readonly name: string;
  readonly queue: JobQueue;
  readonly server: Pick<Target, 'cpuSeconds'>;
  readonly rates: number[];
  /** The CPU seconds per million jobs of the server, and of this process with its producer and worker. */
  readonly serverCpu: number[];
  readonly ownCpu: number[];
  readonly latenciesMs: number[];
}

const BUCKETS = 3000;
const WARM_UP_JOBS = 3000;
const PATIENCE_MS = 120_000;
/** The delayed jobs become due one at a time, so that each finds an idle worker. */
const DELAYED = { count: 100, firstMs: 200, stepMs: 23 };

export async function runJobs(session: Session): Promise<SuiteResult> {
  await using running = new AsyncDisposableStack();
  const sides = await startSides(session, running);
  const { rows, rounds } = session.options;
  for (const { queue } of sides) await jobsPerSecond(queue, WARM_UP_JOBS);
  for (let round = 0; round < rounds; round++) {
    for (const side of orderOfRound(sides, round)) await measure(side, rows);
    session.say(`jobs, round ${round + 1}`);
  }
  const comparisons = sides.slice(0, 2).flatMap((ours) => compare(ours, sides[2]));
  const samples = sides.map(({ queue: _queue, server: _server, ...figures }) => figures);
  return { comparisons, samples };
}

async function measure(side: Side, count: number): Promise<void> {
  const { queue, server } = side;
  const [serverBefore, ownBefore] = [server.cpuSeconds(), process.cpuUsage()];
  side.rates.push(await jobsPerSecond(queue, count));
  const { user, system } = process.cpuUsage(ownBefore);
  side.serverCpu.push(((server.cpuSeconds() - serverBefore) / count) * 1e6);
  side.ownCpu.push((user + system) / count);
  side.latenciesMs.push(await startLatencyMs(queue));
}

async function startSides(session: Session, running: AsyncDisposableStack): Promise<Side[]> {
  const [port = 0, ...ports] = await freePorts(3);
  const tonearm = new Tonearm({
    ...{ name: 'Tonearm', ports, folder: session.newFolder(), logMode: 'write' },
    ...{ rowsMax: session.options.rows, application: 'jobs-application.ts' },
  });
  running.defer(() => tonearm.kill());
  await tonearm.start();
  const assignment = [{ replicaset_uuid: SET_UUID, first: 1, last: BUCKETS }];
  await tonearm.prepare({
    vshard_groups: { default: { bucket_count: BUCKETS, bootstrapped: true, assignment } },
  });
  const { port: own, password } = tonearm.address;
  const client = await connect({ addresses: `127.0.0.1:${own}`, password, timeoutMs: 60_000 });
  running.use(client);
  const queues: [string, JobQueue, Side['server']][] = [
    ['outside worker', tonearmOutside(client), tonearm],
    ['handler in a role', tonearmInside(client), tonearm],
  ];
  if (session.takesPart('redis')) {
    const folder = session.newFolder();
    const redis = new Redis({ name: 'Redis', port, folder, appendFile: 'everysec' });
    running.defer(() => redis.kill());
    await redis.start();
    queues.push([`BullMQ ${BULLMQ_VERSION}`, bullMq(port, running), redis]);
  }
  return queues.map(([name, queue, server]) => ({
    ...{ name, queue, server },
    ...{ rates: [], serverCpu: [], ownCpu: [], latenciesMs: [] },
  }));
}

/** Measures from the first enqueue until the last handler has started. */
async function jobsPerSecond(queue: JobQueue, count: number): Promise<number> {
  const startMs = performance.now();
  let left = count;
  const produce = async (): Promise<void> => {
    while (left-- > 0) await queue.enqueue(0);
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, produce));
  await allStarted(queue, count);
  const seconds = (performance.now() - startMs) / 1000;
  await collectExactly(queue, count);
  return count / seconds;
}

async function startLatencyMs(queue: JobQueue): Promise<number> {
  const { count, firstMs, stepMs } = DELAYED;
  for (let at = 0; at < count; at++) await queue.enqueue(firstMs + at * stepMs);
  await allStarted(queue, count);
  return median(await collectExactly(queue, count));
}

async function allStarted(queue: JobQueue, count: number): Promise<void> {
  const endMs = performance.now() + PATIENCE_MS;
  while ((await queue.started()) < count) {
    if (performance.now() > endMs) throw new Error(`not all of ${count} jobs have started`);
    await sleep(10);
  }
}

async function collectExactly(queue: JobQueue, count: number): Promise<readonly number[]> {
  const lateness = await queue.collect();
  if (lateness.length === count) return lateness;
  throw new Error(`${count} jobs were enqueued, but ${lateness.length} handlers have started`);
}

function totalCpu({ serverCpu, ownCpu }: Side): number[] {
  return serverCpu.map((seconds, round) => seconds + (ownCpu[round] ?? 0));
}

function compare(ours: Side, theirs: Side | undefined): Comparison[] {
  const { name, rates, latenciesMs } = ours;
  const cpu = `CPU per million jobs, ${name}`;
  const [rate, latency] = [`jobs, ${name}`, `start of a due job, ${name}`];
  return [
    buildComparison({
      ...{ id: rate, title: rate, against: 'BullMQ', unit: 'per-second' },
      goal: { bound: 'at-least', value: 2, of: 'ratio' },
      ours: rates,
      theirs: theirs?.rates ?? [],
    }),
    buildComparison({
      ...{ id: cpu, title: cpu, against: 'BullMQ', unit: 'cpu-seconds', goal: null },
      ours: totalCpu(ours),
      theirs: theirs === undefined ? [] : totalCpu(theirs),
    }),
    buildComparison({
      ...{ id: latency, title: latency, against: 'BullMQ', unit: 'ms' },
      goal: { bound: 'at-most', value: 20, of: 'ours' },
      ours: latenciesMs,
      theirs: theirs?.latenciesMs ?? [],
    }),
  ];
}
