/**
 * Injects one fault per round into a settled cluster under write load. Each round measures the time until the new
 * leader accepts a write, the writes that failed, and the acknowledged writes that are missing afterwards.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { LEADER_PENDING } from '../../support/clients/crud-calls.ts';
import type { LocalCluster } from '../../support/clusters/local-cluster.ts';
import type { LocalInstance } from '../../support/clusters/local-instance.ts';
import { NOT_SERVING } from '../../support/clusters/local-instance.ts';
import { despite, waitUntil } from '../../support/wait-until.ts';
import { type Bed, type Fault, type FaultName, faults } from './faults.ts';
import { RouterLoad } from './router-load.ts';
import { firstAcceptedMs, type Load, longestSilence, WriteLoad } from './write-load.ts';

export interface RoundPlan {
  readonly fault: FaultName;
  /**
   * Injects the same fault a second time: either shortly afterwards into another replica set, or into the same replica
   * set once it is in sync again.
   */
  readonly second?: 'another set' | 'the same set';
  readonly writesPerSecond: number;
  /** Writes this many rows per call from inside the router. By default, rows are written one by one over HTTP. */
  readonly rowsPerCall?: number;
}

export interface Round {
  /** For each affected replica set, the time from the fault to the first accepted write. */
  readonly gapsMs: readonly number[];
  readonly acknowledged: number;
  /** The duration of the write load, up to its last response. */
  readonly ranMs: number;
  readonly failed: ReadonlyMap<number, number>;
  readonly reasons: readonly string[];
  readonly missing: number;
}

const CALM_MS = 700;
/** Each fault is delayed by a random time up to this, so that it hits a different point between two lease renewals. */
const PHASE_MS = 800;
const SECOND_AFTER_MS = 300;
const RECOVERY_LIMIT_MS = 20_000;
/** Writes continue for this long after the new leader is seen, before the round ends. */
const STEADY_MS = 400;

interface Struck {
  readonly set: number;
  readonly victim: LocalInstance;
  readonly atMs: number;
}

export class Rounds {
  readonly #bed: Bed;
  /**
   * The `salary` field of the employee rows that the next round writes. It rises with each round, so that a query by
   * minimum salary returns only the latest round's rows.
   */
  #salary = 1000 + Math.floor(performance.now() / 1000);

  /** The victims whose fault has already been undone in the current round. */
  readonly #undone = new Set<LocalInstance>();

  constructor(bed: Bed) {
    this.#bed = bed;
  }

  async run(plan: RoundPlan): Promise<Round> {
    const { cluster } = this.#bed;
    await Promise.all(cluster.storages.map((_, set) => cluster.settled(set)));
    const salary = this.#salary++;
    const sets = plan.second === 'another set' ? [0, 1] : [0];
    const options = { cluster, sets, salary, perSecond: plan.writesPerSecond };
    const { rowsPerCall } = plan;
    const load: Load =
      rowsPerCall === undefined
        ? new WriteLoad(options)
        : await RouterLoad.start({ ...options, rowsPerCall });
    const struck: Struck[] = [];
    try {
      await delay(CALM_MS + Math.random() * PHASE_MS);
      struck.push(await this.#strike(plan.fault, 0));
      if (plan.second === 'another set') {
        await delay(SECOND_AFTER_MS);
        struck.push(await this.#strike(plan.fault, 1));
      }
      await this.#recovered(plan.fault, struck);
      if (plan.second === 'the same set') await this.#strikeAgain(plan.fault, struck);
    } finally {
      const left = struck.filter(({ victim }) => !this.#undone.has(victim));
      await Promise.all(
        left.map(({ victim }) => faults[plan.fault].undo(this.#bed, victim).catch(ignore)),
      );
      this.#undone.clear();
      await load.stop();
    }
    return {
      gapsMs: struck.map((each, index) => gapOf(load, plan.fault, each, struck[index + 1])),
      acknowledged: load.acknowledged.length,
      ranMs: load.ranMs,
      failed: load.failed,
      reasons: [...load.reasons],
      missing: await missingOf(cluster, load, salary),
    };
  }

  async #strike(name: FaultName, set: number): Promise<Struck> {
    const { cluster } = this.#bed;
    const fault: Fault = faults[name];
    const leader = await cluster.leaderOf(set);
    const others = (cluster.storages[set] ?? []).filter((instance) => instance !== leader);
    const victim = fault.on === 'leader' ? leader : (others[0] ?? leader);
    const atMs = performance.now();
    await fault.inflict(this.#bed, victim);
    return { set, victim, atMs };
  }

  /**
   * Undoes the first fault, waits until the affected instance is in sync, and then injects the fault into the current
   * leader.
   */
  async #strikeAgain(name: FaultName, struck: Struck[]): Promise<void> {
    const [first] = struck;
    if (first === undefined) return;
    await faults[name].undo(this.#bed, first.victim);
    this.#undone.add(first.victim);
    await waitUntil(
      'all are in sync again',
      despite(NOT_SERVING, async () => {
        const leader = await this.#bed.cluster.leaderOf(first.set);
        const status = await leader.status(2000);
        return status.replicaSet?.inSync.length === this.#bed.cluster.storages[first.set]?.length;
      }),
    );
    const again = await this.#strike(name, first.set);
    this.#undone.delete(again.victim);
    struck.push(again);
    await this.#recovered(name, [again]);
  }

  async #recovered(name: FaultName, struck: readonly Struck[]): Promise<void> {
    const isOfFollower = faults[name].on === 'follower';
    for (const { set, victim } of struck) {
      const others = (this.#bed.cluster.storages[set] ?? []).filter((other) => other !== victim);
      await waitUntil(
        `storage ${set + 1} has another leader`,
        despite(NOT_SERVING, async () => {
          for (const other of others) {
            const status = await other.status(1000);
            const inSync = status.replicaSet?.inSync ?? [];
            if (status.replicaSet?.writable !== true) continue;
            if (!isOfFollower || inSync.length === others.length) return true;
          }
          return false;
        }),
        RECOVERY_LIMIT_MS,
      );
    }
    await delay(STEADY_MS);
  }
}

/** Counts the acknowledged rows that are missing. */
export async function missingOf(
  cluster: LocalCluster,
  load: Load,
  salary: number,
): Promise<number> {
  const stored = await waitUntil(
    'the rows can be listed',
    despite([LEADER_PENDING], async () => {
      const answer = await cluster.router.request('GET', `/employees?salary=${salary}`);
      if (answer.status !== 200) throw new Error(JSON.stringify(answer.body));
      return new Set((answer.body as { employee_id: string }[]).map((row) => row.employee_id));
    }),
  );
  return load.acknowledged.filter(({ id }) => !stored.has(id)).length;
}

/**
 * Returns how long writes to a replica set were interrupted.
 *
 * After a kill or a crash, that is the time from the fault to the first accepted write. After other faults, the old
 * leader may still accept a few writes, so the first accepted write does not prove a recovery. The outage is then taken
 * to be the longest period without an acknowledged write. For a promotion, the result is the length of that period.
 * Otherwise it is the time from the fault to the end of that period.
 */
function gapOf(load: Load, name: FaultName, { set, atMs }: Struck, next?: Struck): number {
  if (name === 'kill' || name === 'crash')
    return firstAcceptedMs(load.acknowledged, set, atMs) - atMs;
  const untilMs = next?.set === set ? next.atMs : Number.POSITIVE_INFINITY;
  const times = load.acknowledged
    .filter((row) => row.set === set && row.atMs < untilMs)
    .map((row) => row.atMs);
  const silence = longestSilence(times, atMs);
  return name === 'promote' ? silence.ms : silence.endedMs - atMs;
}

function ignore(): void {
  // An error from undoing a fault is ignored here. It shows in the next round, when the cluster does not recover.
}
