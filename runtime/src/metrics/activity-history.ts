/** Keeps the last hour of this instance's load in memory, so that the Web UI's charts are not empty when opened. */
import {
  ACTIVITY_POINTS_MAX,
  ACTIVITY_STEP_MS,
  type ActivityPoint,
} from '../contract/admin/activity.ts';
import type { Clock } from '../foundation/clock.ts';
import type { MachineFacts } from '../foundation/machine-facts.ts';
import type { StorageService } from '../replication/storage-service.ts';
import { pointBetween, type Reading } from './core/activity-point.ts';
import type { HttpLatencies } from './http-latencies.ts';
import { LATENCY_BOUNDS } from './latency.ts';

interface Options {
  readonly replicaSet: () => { readonly storage: StorageService } | undefined;
  readonly binaryPort: () => { readonly counters: Reading['binary'] } | undefined;
  readonly clock: Clock;
  readonly machine: MachineFacts;
  readonly http: HttpLatencies;
}

export class ActivityHistory {
  readonly #options: Options;
  readonly #points: ActivityPoint[] = [];

  constructor(options: Options) {
    this.#options = options;
  }

  since(timeMs: number): readonly ActivityPoint[] {
    return this.#points.filter(({ time }) => time > timeMs);
  }

  /** Samples the load at multiples of `ACTIVITY_STEP_MS`, so that the samples of all instances have the same times. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    let before = this.#read();
    for (;;) {
      const nowMs = clock.wallMs();
      // The next sample is at least 500 ms away. Otherwise a timer that fired early would lead to a very short
      // interval, and a noisy rate.
      const dueMs = Math.ceil((nowMs + 500) / ACTIVITY_STEP_MS) * ACTIVITY_STEP_MS;
      await clock.sleep(dueMs - nowMs, signal);
      const after = this.#read();
      if (dueMs > (this.#points.at(-1)?.time ?? 0))
        this.#points.push(pointBetween(before, after, dueMs, LATENCY_BOUNDS));
      if (this.#points.length > ACTIVITY_POINTS_MAX) this.#points.shift();
      before = after;
    }
  }

  #read(): Reading {
    const { clock, machine, replicaSet, binaryPort } = this.#options;
    const { requests = 0, errors = 0 } = binaryPort()?.counters ?? {};
    const { memoryLiveBytes = 0, followers = [] } = replicaSet()?.storage.figures() ?? {};
    const { cpuUserSeconds, cpuSystemSeconds, residentBytes } = machine.stats();
    return {
      atMs: clock.monotonicMs(),
      binary: { requests, errors },
      http: this.#options.http.all
        .filter(({ labels }) => !/^\/admin(\/|$)/.test(String(labels['path'])))
        .map(({ labels, latency }) => ({
          ...latency.totals(),
          isError: Number(labels['status']) >= 500,
        })),
      cpuSeconds: cpuUserSeconds + cpuSystemSeconds,
      residentBytes,
      rowBytes: memoryLiveBytes,
      lagsMs: followers.map(({ lagMs }) => lagMs),
    };
  }
}
