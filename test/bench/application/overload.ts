/**
 * Offers a storage several times as many calls as it can run, and measures how many it still completes and how soon it
 * is normal afterwards. The load is open: calls start at a fixed rate whatever their outcome, as those of independent
 * users do. The cluster has a router, a leader and a synchronous follower.
 */
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from '@tonearm/runtime/client';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import { renderFigure, renderTable } from '../render.ts';
import type { Session } from '../session.ts';
import type { Storage } from '../targets/overload-application.ts';

export interface OverloadFigure {
  readonly times: number;
  /** Calls per second that the storage completes for callers who wait for each reply. */
  readonly capacity: number;
  readonly offered: number;
  readonly completed: number;
  readonly errors: Readonly<Record<string, number>>;
  /** The time from the end of the load until calls are fast again, or null if they never were. */
  readonly recoveryMs: number | null;
}

type Call = () => Promise<unknown>;

const APPLICATION = path.join(import.meta.dirname, '../targets/overload-application.ts');
/** A client's connection has at most 768 calls in flight, so fewer connections would throttle the load. */
const CONNECTIONS = 16;
const CALLERS = 32;
const WARM_UP_SECONDS = 2;
const CAPACITY_SECONDS = 5;
/** The load lasts for twice a call's timeout, so that a backlog of expired calls would show. */
const LOAD_SECONDS = 20;
/** The storage is normal when this many calls in a row succeed, each within `NORMAL_MS`. */
const NORMAL_CALLS = 10;
const NORMAL_MS = 100;
const PATIENCE_MS = 10_000;
const SHARE_LEAST = 0.8;
const RECOVERY_MS_MAX = 2000;

export async function runOverload(session: Session): Promise<readonly OverloadFigure[]> {
  const cluster = await LocalCluster.start({
    provider: 'stateboard',
    storages: [2],
    application: APPLICATION,
  });
  session.resources.defer(() => cluster.stop());
  await cluster.settled(0);
  const options = { addresses: `127.0.0.1:${cluster.router.port}`, password: COOKIE };
  const clients = await Promise.all(Array.from({ length: CONNECTIONS }, () => connect(options)));
  const roles = clients.map((client) =>
    session.resources.use(client).role<Storage>('app.roles.storage'),
  );
  let id = 0;
  const call: Call = async () => roles[++id % CONNECTIONS]?.settle(id);
  await measureCapacity(call, WARM_UP_SECONDS);
  const capacity = await measureCapacity(call, CAPACITY_SECONDS);
  const figures: OverloadFigure[] = [];
  for (const times of [3, 10]) {
    const load = await offer(call, times * capacity);
    figures.push({ times, capacity, ...load, recoveryMs: await measureRecovery(call) });
    session.say(JSON.stringify(figures.at(-1)));
    // Each load starts on a storage that no longer remembers the previous one.
    await delay(RECOVERY_MS_MAX);
  }
  return figures;
}

async function measureCapacity(call: Call, seconds: number): Promise<number> {
  const beganMs = performance.now();
  let count = 0;
  const caller = async (): Promise<void> => {
    for (; performance.now() < beganMs + 1000 * seconds; count++) await call();
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
  return (1000 * count) / (performance.now() - beganMs);
}

async function offer(
  call: Call,
  rate: number,
): Promise<Pick<OverloadFigure, 'offered' | 'completed' | 'errors'>> {
  const beganMs = performance.now();
  const seconds = (): number => (performance.now() - beganMs) / 1000;
  const errors: Record<string, number> = {};
  let [sent, succeeded] = [0, 0];
  const succeed = (): void => {
    succeeded++;
  };
  const fail = ({ code = 'other' }: { readonly code?: string }): void => {
    errors[code] = (errors[code] ?? 0) + 1;
  };
  while (seconds() < LOAD_SECONDS) {
    for (const due = rate * seconds(); sent < due; sent++) call().then(succeed, fail);
    await delay(5);
  }
  return { offered: sent / seconds(), completed: succeeded / seconds(), errors };
}

async function measureRecovery(call: Call): Promise<number | null> {
  const beganMs = performance.now();
  let normalMs = beganMs;
  for (let inRow = 0; inRow < NORMAL_CALLS; inRow++) {
    const sentMs = performance.now();
    if (sentMs - beganMs > PATIENCE_MS) return null;
    const succeeded = call().then(
      () => true,
      () => false,
    );
    if (await Promise.race([succeeded, delay(NORMAL_MS, false)])) continue;
    await delay(NORMAL_MS / 2);
    inRow = -1;
    normalMs = performance.now();
  }
  return normalMs - beganMs;
}

export function renderOverload(figures: readonly OverloadFigure[]): string {
  const header = [
    'load',
    'capacity/s',
    'offered/s',
    'completed/s',
    'of capacity',
    'normal after',
    'errors',
    '',
  ];
  const rows = figures.map((figure) => [
    `${figure.times} times`,
    ...[figure.capacity, figure.offered, figure.completed].map((rate) => rate.toFixed(0)),
    `${((100 * figure.completed) / figure.capacity).toFixed(0)} %`,
    figure.recoveryMs === null ? 'never' : renderFigure(figure.recoveryMs, 'ms'),
    Object.entries(figure.errors)
      .map(([code, count]) => `${count} ${code}`)
      .join(', '),
    verdictOf(figure),
  ]);
  return renderTable([header, ...rows], 1);
}

function verdictOf({ capacity, completed, recoveryMs }: OverloadFigure): string {
  if (completed < SHARE_LEAST * capacity) return `MISSED: ≥ ${100 * SHARE_LEAST} %`;
  return recoveryMs !== null && recoveryMs <= RECOVERY_MS_MAX
    ? 'met'
    : `MISSED: ≤ ${RECOVERY_MS_MAX} ms`;
}
