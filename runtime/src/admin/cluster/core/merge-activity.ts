/**
 * Combines the load measurements of several instances. Rates and sizes are summed; for latency, CPU usage and
 * replication lag, the highest value is used.
 */
import type { ActivityPoint } from '../../../contract/admin/activity.ts';

export function mergeActivity(histories: readonly (readonly ActivityPoint[])[]): ActivityPoint[] {
  const byTime = new Map<number, ActivityPoint>();
  for (const point of histories.flat()) {
    const known = byTime.get(point.time);
    byTime.set(point.time, known === undefined ? point : merge(known, point));
  }
  return [...byTime.values()].toSorted((a, b) => a.time - b.time);
}

function merge(a: ActivityPoint, b: ActivityPoint): ActivityPoint {
  const httpRequests = a.httpRequests + b.httpRequests;
  const totalMs = (a.httpMeanMs ?? 0) * a.httpRequests + (b.httpMeanMs ?? 0) * b.httpRequests;
  return {
    time: a.time,
    binaryRequests: a.binaryRequests + b.binaryRequests,
    httpRequests,
    errors: a.errors + b.errors,
    httpMeanMs: httpRequests === 0 ? null : totalMs / httpRequests,
    httpP99Ms: worst(a.httpP99Ms, b.httpP99Ms),
    cpuPercent: Math.max(a.cpuPercent, b.cpuPercent),
    rowBytes: a.rowBytes + b.rowBytes,
    residentBytes: a.residentBytes + b.residentBytes,
    lagMs: worst(a.lagMs, b.lagMs),
  };
}

function worst(a: number | null, b: number | null): number | null {
  return a === null || b === null ? (a ?? b) : Math.max(a, b);
}
