/**
 * Decides when shared queries run. A failover invalidates thousands at once, so only a few run at a time. Each function
 * has a lane for each replica set, or one for a `queryAll`, so that one that waits for a leader or for matching code delays no other watches.
 *
 * A storage that rejects a run as overloaded gets one run a second until one succeeds. Sending the rest of the lane would
 * make the storage take the overload for a lasting one, and reject the application's calls too.
 */
import type { Clock } from '../foundation/clock.ts';
import type { ClusterError } from '../foundation/errors.ts';
import { ALL_BUCKETS } from '../functions/core/call-key.ts';
import { isOverloaded } from '../net/core/execution-proof.ts';
import type { SharedQuery } from './shared-query.ts';

export interface RunQueueOptions {
  readonly clock: Clock;
  readonly laneOf: (query: SharedQuery) => string;
  /** Runs the query and never rejects. It resolves with the error if the run must be repeated. */
  readonly run: (query: SharedQuery) => Promise<ClusterError | undefined>;
}

/** A watcher who lacks a current result waits at most this long for a run, however long the query's interval is. */
const FIRST_RESULT_MS = 1000;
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
  /** When each `queryAll` that has just lost its watchers last ran, so that restarting a watch does not evade its interval. */
  readonly #lastRuns = new Map<string, number>();

  constructor(options: RunQueueOptions) {
    this.#options = options;
  }

  /** Makes sure that a run of the query begins after this call. */
  request(query: SharedQuery): void {
    if (query.state === 'running') query.state = 'outdated';
    if (query.state !== 'idle') return;
    query.state = 'waiting';
    query.ranMs = Math.max(query.ranMs, this.#lastRuns.get(query.key) ?? query.ranMs);
    this.#rest(query);
  }

  /** Removes a query that has lost its last member. */
  forget(query: SharedQuery): void {
    for (const { waiting } of this.#lanes.values()) waiting.delete(query);
    const { key, ranMs, bucketId } = query;
    const { clock } = this.#options;
    const restMs = ranMs + FIRST_RESULT_MS - clock.monotonicMs();
    if (bucketId !== ALL_BUCKETS || restMs <= 0) return;
    this.#lastRuns.set(key, ranMs);
    void clock.sleep(restMs).then(() => {
      if (this.#lastRuns.get(key) === ranMs) this.#lastRuns.delete(key);
    });
  }

  /** A long rest is made of several, because a watcher may join, or the last one may leave. */
  #rest(query: SharedQuery): void {
    const { clock } = this.#options;
    const restMs = Math.min(this.#restMs(query), FIRST_RESULT_MS);
    void (restMs > 0 ? clock.sleep(restMs) : Promise.resolve()).then(() => {
      if (query.members.size === 0) return;
      if (this.#restMs(query) >= 1) this.#rest(query);
      else this.#enter(query);
    });
  }

  #restMs({ ranMs, intervalMs, retryMs, isAwaited }: SharedQuery): number {
    const dueMs = ranMs + (isAwaited ? Math.min(intervalMs, FIRST_RESULT_MS) : intervalMs);
    return Math.max(dueMs, retryMs) - this.#options.clock.monotonicMs();
  }

  #enter(query: SharedQuery): void {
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
    query.ranMs = clock.monotonicMs();
    query.isAwaited = false;
    const error = await run(query);
    const isOutdated = query.ended();
    if (error !== undefined) this.#stalled(query, lane, error);
    if (error !== undefined || isOutdated) this.request(query);
    return error;
  }

  /** The users and queries that wait in the lane learn of the error too, because each would otherwise wait for its own timeout. */
  #stalled(query: SharedQuery, lane: Lane, error: ClusterError): void {
    const nowMs = this.#options.clock.monotonicMs();
    const delaysOthers = nowMs - query.ranMs > RETRY_MS || wasShed(error);
    query.retryMs = nowMs + RETRY_MS;
    query.isAwaited = true;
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
