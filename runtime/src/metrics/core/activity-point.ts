/** Turns two readings of an instance's counters into a point of the activity charts. */
import type { ActivityPoint } from '../../contract/admin/activity.ts';

interface HttpTotals {
  readonly count: number;
  readonly seconds: number;
  /** Requests per histogram bucket, not cumulative. */
  readonly buckets: readonly number[];
  readonly isError: boolean;
}

export interface Reading {
  readonly atMs: number;
  readonly binary: { readonly requests: number; readonly errors: number };
  readonly http: readonly HttpTotals[];
  readonly cpuSeconds: number;
  readonly rowBytes: number;
  readonly residentBytes: number;
  readonly lagsMs: readonly number[];
}

/**
 * Computes one chart point from the difference between two readings. `bounds` lists the upper bounds of the latency
 * histogram's buckets, in seconds.
 */
export function pointBetween(
  before: Reading,
  after: Reading,
  time: number,
  bounds: readonly number[],
): ActivityPoint {
  const seconds = Math.max(0.001, (after.atMs - before.atMs) / 1000);
  const rate = (count: number): number => round(count / seconds);
  const grown = (of: (totals: HttpTotals) => number): number =>
    sum(after.http.map(of)) - sum(before.http.map(of));
  const count = grown((one) => one.count);
  const meanMs = count === 0 ? null : round((1000 * grown((one) => one.seconds)) / count);
  const covering = bounds.find(
    (_, at) => grown(({ buckets }) => sum(buckets.slice(0, at + 1))) >= 0.99 * count,
  );
  return {
    time,
    binaryRequests: rate(after.binary.requests - before.binary.requests),
    httpRequests: rate(count),
    errors: rate(
      after.binary.errors - before.binary.errors + grown((one) => (one.isError ? one.count : 0)),
    ),
    httpMeanMs: meanMs,
    httpP99Ms: meanMs === null ? null : 1000 * (covering ?? Math.max(...bounds, meanMs / 1000)),
    cpuPercent: rate(100 * (after.cpuSeconds - before.cpuSeconds)),
    rowBytes: after.rowBytes,
    residentBytes: after.residentBytes,
    lagMs: after.lagsMs.length === 0 ? null : round(Math.max(...after.lagsMs)),
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function round(value: number): number {
  return Math.round(value * 100) / 100;
}
