/**
 * Decides when shared queries run. A failover invalidates thousands at once, so only a few run at a time. Each replica
 * set has its own lane, so that one without a leader delays no other's watches.
 */
import type { Clock } from '../foundation/clock.ts';
import type { ClusterError } from '../foundation/errors.ts';
import type { SharedQuery } from './shared-query.ts';

export interface RunQueueOptions {
  readonly clock: Clock;
  readonly laneOf: (query: SharedQuery) => string;
  /** Runs the query and never rejects. It resolves with the error if the run must be repeated. */
  readonly run: (query: SharedQuery) => Promise<ClusterError | undefined>;
}

/** The shortest time between the beginnings of two runs of one query. */
const RUN_INTERVAL_MS = 50;
const RETRY_MS = 1000;
const RUNS_PER_LANE = 64;

interface Lane {
  readonly name: string;
  readonly waiting: Set<SharedQuery>;
  running: number;
  stalledMs: number;
}

export class RunQueue {
  readonly #options: RunQueueOptions;
  readonly #lanes = new Map<string, Lane>();

  constructor(options: RunQueueOptions) {
    this.#options = options;
  }

  /** Makes sure that a run of the query begins after this call. */
  request(query: SharedQuery): void {
    if (query.state === 'running') query.state = 'outdated';
    if (query.state !== 'idle') return;
    query.state = 'waiting';
    const { clock } = this.#options;
    const restMs = query.restsUntilMs - clock.monotonicMs();
    void (restMs > 0 ? clock.sleep(restMs) : Promise.resolve()).then(() => this.#enter(query));
  }

  /** Removes a query that has lost its last watch. */
  forget(query: SharedQuery): void {
    for (const { waiting } of this.#lanes.values()) waiting.delete(query);
  }

  #enter(query: SharedQuery): void {
    if (query.watches.size === 0) return;
    const name = this.#options.laneOf(query);
    const lane = this.#lanes.get(name) ?? { name, waiting: new Set(), running: 0, stalledMs: 0 };
    this.#lanes.set(name, lane);
    lane.waiting.add(query);
    if (lane.running < RUNS_PER_LANE) void this.#work(lane);
  }

  async #work(lane: Lane): Promise<void> {
    lane.running += 1;
    for (const query of lane.waiting) {
      lane.waiting.delete(query);
      await this.#run(query, lane);
    }
    lane.running -= 1;
    if (lane.running === 0) this.#lanes.delete(lane.name);
  }

  async #run(query: SharedQuery, lane: Lane): Promise<void> {
    const { clock, run } = this.#options;
    query.state = 'running';
    query.runs += 1;
    query.restsUntilMs = clock.monotonicMs() + RUN_INTERVAL_MS;
    const error = await run(query);
    const isOutdated = query.ended();
    if (error !== undefined) this.#stalled(query, lane, error);
    if (error !== undefined || isOutdated) this.request(query);
  }

  /** The queries that wait in the lane learn of the error too, because each would otherwise wait for its own timeout. */
  #stalled(query: SharedQuery, lane: Lane, error: ClusterError): void {
    const nowMs = this.#options.clock.monotonicMs();
    const hasWaited = nowMs - query.restsUntilMs > RETRY_MS;
    query.restsUntilMs = nowMs + RETRY_MS;
    query.stalled(error);
    if (!hasWaited || nowMs - lane.stalledMs < RETRY_MS) return;
    lane.stalledMs = nowMs;
    for (const other of lane.waiting) other.stalled(error);
  }
}
