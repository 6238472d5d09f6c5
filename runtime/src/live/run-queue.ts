/**
 * Decides when shared queries run. A failover invalidates thousands at once, so only a few run at a time. Each function
 * has a lane for each replica set, so that one that waits for a leader or for matching code delays no other watches.
 *
 * A storage that rejects a run as overloaded gets one run a second until one succeeds. Sending the rest of the lane would
 * make the storage take the overload for a lasting one, and reject the application's calls too.
 */
import type { Clock } from '../foundation/clock.ts';
import type { ClusterError } from '../foundation/errors.ts';
import { isOverloaded } from '../net/core/execution-proof.ts';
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
/** A lane runs this many queries at once at first, and one more after each success. */
const WIDTH_FIRST = 4;
const WIDTH_MAX = 32;

interface Lane {
  readonly name: string;
  readonly waiting: Set<SharedQuery>;
  running: number;
  width: number;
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

  /** Removes a query that has lost its last member. */
  forget(query: SharedQuery): void {
    for (const { waiting } of this.#lanes.values()) waiting.delete(query);
  }

  #enter(query: SharedQuery): void {
    if (query.members.size === 0) return;
    const name = this.#options.laneOf(query);
    const lane = this.#lanes.get(name) ?? {
      name,
      waiting: new Set(),
      running: 0,
      width: WIDTH_FIRST,
      stalledMs: 0,
    };
    this.#lanes.set(name, lane);
    lane.waiting.add(query);
    if (lane.running < lane.width) void this.#work(lane);
  }

  async #work(lane: Lane): Promise<void> {
    lane.running += 1;
    for (const query of lane.waiting) {
      lane.waiting.delete(query);
      const error = await this.#run(query, lane);
      const isShed = error !== undefined && wasShed(error);
      lane.width = isShed ? 1 : Math.min(lane.width + 1, WIDTH_MAX);
      if (lane.running > lane.width) break;
      if (isShed) await this.#options.clock.sleep(RETRY_MS);
      else if (lane.running < lane.width && lane.waiting.size > 1) void this.#work(lane);
    }
    lane.running -= 1;
    if (lane.running === 0) this.#lanes.delete(lane.name);
  }

  async #run(query: SharedQuery, lane: Lane): Promise<ClusterError | undefined> {
    const { clock, run } = this.#options;
    query.state = 'running';
    query.restsUntilMs = clock.monotonicMs() + RUN_INTERVAL_MS;
    const error = await run(query);
    const isOutdated = query.ended();
    if (error !== undefined) this.#stalled(query, lane, error);
    if (error !== undefined || isOutdated) this.request(query);
    return error;
  }

  /** The users and queries that wait in the lane learn of the error too, because each would otherwise wait for its own timeout. */
  #stalled(query: SharedQuery, lane: Lane, error: ClusterError): void {
    const nowMs = this.#options.clock.monotonicMs();
    const delaysOthers = nowMs - query.restsUntilMs > RETRY_MS || wasShed(error);
    query.restsUntilMs = nowMs + RETRY_MS;
    if (!delaysOthers) return;
    query.stalled(error);
    if (nowMs - lane.stalledMs < RETRY_MS) return;
    lane.stalledMs = nowMs;
    for (const other of lane.waiting) other.stalled(error);
  }
}

/** A full `watch_memory` has the same code, but only a storage says when to try again. */
function wasShed(error: ClusterError): boolean {
  return isOverloaded(error) && error.details?.['retryAfter'] !== undefined;
}
