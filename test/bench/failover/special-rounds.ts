/** The rounds of the `failover` suite that need their own cluster. */
import { setTimeout as delay } from 'node:timers/promises';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import type { RealEtcd } from '../../support/servers/etcd.ts';
import { ignoring, UNANSWERED, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';
import { faults } from './faults.ts';
import { missingOf, type Round } from './rounds.ts';
import { firstAcceptedMs, longestSilence, WriteLoad } from './write-load.ts';

const AWAY_MS = 60_000;
/** The timeout is long because dozens of processes start slowly on a small machine. */
const PATIENCE_MS = 240_000;
const SALARY = 1000;
/** The wait per instance after startup, so that all can configure their roles and finish deferred startup work. */
const SETTLED_MS_PER_INSTANCE = 700;
/**
 * The writes per second to each replica set when many leaders are lost at once. The rate is high enough to show when
 * each set recovers, and low enough not to keep the CPU busy.
 */
const MANY_SETS_PER_SECOND = 5;
/** Writes run for this long before the fault as a warm-up, because cold code is slow. */
const BEFORE_MS = 5000;
/** The warm-up with many replica sets. It is longer because each set gets only a few writes per second. */
const MANY_BEFORE_MS = 40_000;
/**
 * The state provider is down for this long before the leader is lost, and for as long again afterwards. The value is
 * more than two lease TTLs.
 */
const HALF_AWAY_MS = 6000;

/** Pauses the state provider. No write may fail during the outage or after it. */
export async function stopProvider(etcd: RealEtcd): Promise<Round> {
  const storages = [2, 2];
  return withCluster(etcd, storages, async (cluster) => {
    const load = new WriteLoad({ cluster, sets: [0, 1], salary: SALARY, perSecond: 1000 });
    await delay(BEFORE_MS);
    const atMs = performance.now();
    etcd.pause();
    await delay(AWAY_MS);
    etcd.resume();
    await delay(BEFORE_MS);
    return finish(cluster, load, () => [
      longestSilence(
        load.acknowledged.map((row) => row.atMs),
        atMs,
      ).ms,
    ]);
  });
}

/**
 * Kills a leader while the state provider is down, so that no new leader can be appointed until the provider is back.
 * The measured time runs from the provider's first successful linearizable read to the first accepted write.
 */
export async function loseLeaderWhileAway(
  etcd: RealEtcd,
  fault: 'kill' | 'crash',
  rounds: number,
): Promise<Round> {
  return withCluster(etcd, [2, 2], async (cluster) => {
    const load = new WriteLoad({ cluster, sets: [0], salary: SALARY, perSecond: 100 });
    const gapsMs: number[] = [];
    for (let round = 0; round < rounds; round++) {
      await delay(BEFORE_MS);
      const leader = await cluster.leaderOf(0);
      etcd.pause();
      await delay(HALF_AWAY_MS);
      await faults[fault].inflict({ cluster }, leader);
      await delay(HALF_AWAY_MS);
      await requireNoLeader(cluster, leader);
      etcd.resume();
      const answeredMs = await firstRead(etcd);
      const accepted = (): number | undefined =>
        load.acknowledged.find(({ atMs }) => atMs > answeredMs)?.atMs;
      await waitUntil('a write is accepted', () => accepted() !== undefined);
      gapsMs.push((accepted() ?? 0) - answeredMs);
      await faults[fault].undo({ cluster }, leader);
      await inSync(cluster, 0);
    }
    return finish(cluster, load, () => gapsMs);
  });
}

async function requireNoLeader(cluster: LocalCluster, lost: LocalInstance): Promise<void> {
  for (const instance of cluster.storages[0] ?? []) {
    if (instance === lost) continue;
    const { replicaSet } = await instance.status();
    if (replicaSet?.writable !== true) continue;
    throw new Error(`${instance.name} leads, though the state provider could appoint nobody`);
  }
}

/** Waits for a successful read. Reads through etcd's gateway are linearizable by default. */
async function firstRead({ endpoint }: RealEtcd): Promise<number> {
  const key = Buffer.from('any').toString('base64');
  for (;;) {
    const init = { method: 'POST', body: JSON.stringify({ key }) };
    const signal = AbortSignal.timeout(1000);
    const answer = await fetch(`${endpoint}/v3/kv/range`, { ...init, signal }).catch(
      ignoring(UNREACHABLE, UNANSWERED),
    );
    if (answer?.ok === true) return performance.now();
    await delay(5);
  }
}

/** Simulates the loss of a machine that hosts many leaders. With `kill`, their launchers (parent processes) survive. */
export async function loseManyLeaders(
  etcd: RealEtcd,
  fault: 'kill' | 'crash',
  setCount: number,
): Promise<Round> {
  const storages = Array<number>(setCount).fill(2);
  return withCluster(etcd, storages, async (cluster) => {
    const sets = [...storages.keys()];
    const perSecond = MANY_SETS_PER_SECOND * setCount;
    const load = new WriteLoad({ cluster, sets, salary: SALARY, perSecond });
    await delay(MANY_BEFORE_MS);
    const victims = await Promise.all(sets.map((set) => cluster.leaderOf(set)));
    const pids = victims.flatMap(({ pid, dataPid }) =>
      fault === 'kill' ? [dataPid] : [pid, dataPid],
    );
    const atMs = performance.now();
    for (const pid of pids) process.kill(pid, 'SIGKILL');
    await delay(5000);
    return finish(cluster, load, () =>
      sets.map((set) => firstAcceptedMs(load.acknowledged, set, atMs) - atMs),
    );
  });
}

async function finish(
  cluster: LocalCluster,
  load: WriteLoad,
  gapsMs: () => readonly number[],
): Promise<Round> {
  await load.stop();
  return {
    gapsMs: gapsMs(),
    acknowledged: load.acknowledged.length,
    ranMs: load.ranMs,
    failed: load.failed,
    reasons: [...load.reasons],
    missing: await missingOf(cluster, load, SALARY),
  };
}

async function inSync(cluster: LocalCluster, set: number): Promise<void> {
  const isInSync = async (): Promise<boolean> => {
    const leader = await cluster.leaderOf(set);
    const { replicaSet } = await leader.status();
    return replicaSet?.inSync.length === 2;
  };
  await waitUntil(`all of storage ${set + 1} are in sync`, isInSync, PATIENCE_MS);
}

async function withCluster<T>(
  etcd: RealEtcd,
  storages: readonly number[],
  work: (cluster: LocalCluster) => Promise<T>,
): Promise<T> {
  const cluster = await LocalCluster.start({
    provider: { kind: 'etcd', endpoints: [etcd.endpoint], prefix: `/special-${storages.length}/` },
    routers: 2,
    storages,
    fencingTtlSeconds: 2,
    environment: { TONEARM_LOG_LEVEL: 'info' },
    patienceMs: PATIENCE_MS,
  });
  try {
    for (const set of storages.keys()) await inSync(cluster, set);
    await delay(SETTLED_MS_PER_INSTANCE * cluster.instances.length);
    return await work(cluster);
  } finally {
    await cluster.stop();
  }
}
