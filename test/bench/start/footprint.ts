/**
 * Compares the startup and idle costs of a storage leader and its launcher (the parent process) with those of an idle
 * Node process.
 */
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { StateProviderConfig } from '@tonearm/runtime/internal/contract';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import { findEtcd, startEtcd } from '../../support/servers/etcd.ts';
import { startStateboard } from '../../support/servers/stateboard.ts';
import { despite, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';
import { atMost, buildComparison, type SuiteResult } from '../comparison.ts';
import type { Session } from '../session.ts';
import { cpuSecondsOf, residentBytesOf } from '../targets/server-process.ts';

/** The wait before measuring. It gives V8 time to JIT-compile the code that the leader runs periodically. */
const SETTLE_MS = 30_000;
/** Linux counts CPU time in steps of 10 ms, and an idle process uses few of them, so a round has to be long. */
const ROUND_SECONDS = 20;

export async function runFootprint(session: Session): Promise<SuiteResult> {
  await using running = new AsyncDisposableStack();
  const bare = running.adopt(
    spawn(process.execPath, ['-e', 'process.stdin.resume()']),
    (child) => void child.kill(),
  );
  const starting = LocalCluster.start({
    provider: await startProvider(session, running),
    storages: [2],
    fencingTtlSeconds: 2,
    environment: { TONEARM_LOG_LEVEL: 'info' },
  });
  const cluster = running.adopt(await starting, (started) => started.stop());
  const leader = await cluster.settled(0);
  const { pid, dataPid } = leader;
  const sum = (figureOf: (pid: number) => number): number => figureOf(pid) + figureOf(dataPid);
  await cluster.ready();
  const untilReady = sum(cpuSecondsOf);
  const hasThread = (): boolean => leader.log().includes('the lease is renewed by a worker thread');
  await waitUntil('the leader has its lease thread', hasThread, SETTLE_MS);
  const untilThread = sum(cpuSecondsOf);
  await delay(SETTLE_MS);
  const cpu: number[] = [];
  for (let round = 1; round <= session.options.rounds; round++) {
    session.say(`idle, round ${round}`);
    const before = sum(cpuSecondsOf);
    await delay(ROUND_SECONDS * 1000);
    cpu.push((100 * (sum(cpuSecondsOf) - before)) / ROUND_SECONDS);
  }
  const memory = (id: string, figureOf: (pid: number) => number) => ({
    id,
    title: id,
    against: 'bare Node',
    unit: 'bytes' as const,
    ours: [sum(figureOf)],
    theirs: [figureOf(bare.pid ?? 0)],
  });
  const startup = (id: string, seconds: number) =>
    buildComparison({
      id,
      title: id,
      against: '',
      unit: 'cpu-seconds',
      goal: null,
      ours: [seconds],
      theirs: [],
    });
  const comparisons = [
    startup('CPU until ready', untilReady),
    startup('CPU until the lease thread runs', untilThread),
    buildComparison({ ...memory('resident memory', residentBytesOf), goal: null }),
    buildComparison({
      ...memory('of which anonymous', anonymousBytesOf),
      goal: atMost(100 * 1024 ** 2, 'ours'),
    }),
    buildComparison({
      id: 'idle CPU',
      title: 'idle CPU, of one core',
      against: '',
      unit: 'percent',
      goal: atMost(0.7, 'ours'),
      ours: cpu,
      theirs: [],
    }),
  ];
  comparisons.push(startup('CPU of a restart, until ready', await restart(leader)));
  return { comparisons, samples: { cpu } };
}

/** Restarts an instance as a rolling update does, and resolves with its CPU time until it is ready again. */
async function restart(instance: LocalInstance): Promise<number> {
  await instance.stop();
  instance.start();
  const isReady = async (): Promise<boolean> =>
    (await instance.request('GET', '/health/ready')).status === 200;
  await waitUntil('the instance is ready again', despite([UNREACHABLE], isReady));
  return cpuSecondsOf(instance.pid) + cpuSecondsOf(instance.dataPid);
}

/**
 * Starts the state provider: etcd if it is installed, and otherwise a stateboard. etcd gives more realistic figures,
 * because pods use it, and its client takes much more of an instance's memory than the stateboard client does.
 */
async function startProvider(
  session: Session,
  running: AsyncDisposableStack,
): Promise<StateProviderConfig> {
  const binary = findEtcd();
  if (binary === undefined) {
    session.note('etcd is not installed, so the instances used a stateboard and less memory');
    return running.adopt(await startStateboard(), (one) => one.stop()).provider('/footprint');
  }
  const { endpoint } = running.adopt(await startEtcd(binary), (one) => one.stop());
  return { kind: 'etcd', endpoints: [endpoint], prefix: '/footprint/' };
}

/** Returns anonymous resident memory, which excludes the pages of the Node binary that all processes share. */
function anonymousBytesOf(pid: number): number {
  return Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024;
}
