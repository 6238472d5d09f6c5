/** Runs a row's work, reads what it costs each group of processes, and rejects unless the work was done. */
import { setTimeout as delay } from 'node:timers/promises';
import { waitUntil } from '../../support/wait-until.ts';
import { ownCpuSeconds, runCallers } from '../application/shop-load.ts';
import { hasSettled } from '../statistics.ts';
import {
  cpuOfFamily,
  cpuSecondsOf,
  familyOf,
  threadSecondsOf,
  writtenBytesOf,
} from '../targets/server-process.ts';
import { type Processes, type Server, TIMEOUT_MS } from './bed.ts';
import { checkEffect } from './effect.ts';
import { CALLERS, type Operation } from './operations.ts';
import { GROUPS, type Sample } from './row.ts';
import type { Systems } from './systems.ts';

export interface Loop<Via> {
  readonly server: Server;
  readonly via: Via;
  readonly operation: Operation<Via>;
  /** Returns how many operations have had their background work done. A round lasts until all of its own have. */
  readonly finished?: () => Promise<number> | number;
}

interface Clocks {
  readonly client: () => number;
  readonly server: (pid: number) => number;
}

/** A round is too short for the 10 ms ticks in which Linux reports a process's time. */
const EXACT: Clocks = {
  client: ownCpuSeconds,
  server: (pid) => sum(familyOf(pid).map(threadSecondsOf)),
};
/** Only the ticks include threads and processes that have ended, such as a command or a backend of PostgreSQL. */
const WITH_ENDED: Clocks = { client: () => cpuSecondsOf(process.pid), server: cpuOfFamily };
const POLL_MS = 10;

/** Repeats an operation in rounds until they stop getting cheaper, and returns the last of them. */
export async function measureLoop<Via>(systems: Systems, loop: Loop<Via>): Promise<Sample[]> {
  const { rounds, warmUpRounds } = systems.plan;
  const { server, operation } = loop;
  const { effect } = operation;
  const before = effect && (await server.survey(effect));
  const first = systems.next;
  const samples: Sample[] = [];
  while (samples.length < rounds + warmUpRounds && !hasSettled(samples.map(totalOf), rounds))
    samples.push(await metered(server, EXACT, () => inTime(runRound(systems, loop))));
  if (effect !== undefined && before !== undefined) {
    const done = { operations: systems.next - first, last: systems.next - 1 };
    checkEffect(effect, { before, after: await server.survey(effect), ...done });
  }
  return samples.slice(-rounds);
}

/** Measures work that takes seconds, and that resolves with its number of units. */
export function measureOnce(processes: Processes, work: () => Promise<number>): Promise<Sample> {
  return metered(processes, WITH_ENDED, work);
}

async function runRound<Via>(systems: Systems, loop: Loop<Via>): Promise<number> {
  const { via, operation, finished } = loop;
  const { callers = CALLERS, units = 1 } = operation;
  const earlier = (await finished?.()) ?? 0;
  const { requests } = await runCallers(callers, systems.plan.seconds, async () => {
    if (!(await operation.run(via, systems.next++)))
      throw new Error('An operation has returned a wrong result.');
  });
  if (finished !== undefined) {
    const isDone = async (): Promise<boolean> => (await finished()) >= earlier + requests;
    await waitUntil('the background work is done', isDone, TIMEOUT_MS, POLL_MS);
  }
  return requests * units;
}

/** A watcher that never gets its result would otherwise hang the run. */
async function inTime<T>(work: Promise<T>): Promise<T> {
  const ended = new AbortController();
  const overdue = delay(2 * TIMEOUT_MS, undefined, { signal: ended.signal }).then(() => {
    throw new Error(`A round has not ended within ${2 * TIMEOUT_MS} ms.`);
  });
  return Promise.race([work, overdue]).finally(() => ended.abort());
}

async function metered(
  { pids: { router = [], storage = [] } }: Processes,
  clocks: Clocks,
  work: () => Promise<number>,
): Promise<Sample> {
  const read = () => ({
    router: 1e6 * sum(router.map(clocks.server)),
    storage: 1e6 * sum(storage.map(clocks.server)),
    sentBytes: sum(router.flatMap(familyOf).map(writtenBytesOf)),
  });
  // The client's clock is read innermost, so that it does not count the reading of the others.
  const before = { ...read(), client: 1e6 * clocks.client() };
  const units = await work();
  const after = { client: 1e6 * clocks.client(), ...read() };
  const perUnit = (name: keyof typeof after): number => (after[name] - before[name]) / units;
  return {
    client: perUnit('client'),
    ...(router.length > 0 && { router: perUnit('router'), sentBytes: perUnit('sentBytes') }),
    ...(storage.length > 0 && { storage: perUnit('storage') }),
  };
}

function totalOf(sample: Sample): number {
  return sum(GROUPS.map((group) => sample[group] ?? 0));
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((all, number) => all + number, 0);
}
