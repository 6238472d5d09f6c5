/** Combines the instances' figures about functions, keys and jobs. */
import {
  type ClusterFunctions,
  type FunctionTotals,
  type InstanceFunctions,
  type JobRun,
  type JobRuns,
  SLOW_RUN_MS,
} from '../../../contract/admin/function-stats.ts';
import type { BusiestKeys, InstanceBusyKeys } from '../../../contract/admin/support.ts';

export interface Reply<Figures> {
  readonly instance: string;
  readonly replicaSet: string;
  /** Undefined if the instance did not respond, or keeps no such figures. */
  readonly figures: Figures | undefined;
}

const RUNS_LISTED = 100;

export function mergeFunctions(replies: readonly Reply<InstanceFunctions>[]): ClusterFunctions {
  const totals = replies.flatMap(({ figures }) => figures?.functions ?? []);
  const byFunction = Map.groupBy(totals, ({ kind, name }) => `${kind} ${name}`);
  const newest = (list: 'slow' | 'failed'): ClusterFunctions['slow'] =>
    replies
      .flatMap(
        ({ instance, figures }) => figures?.[list].map((run) => ({ ...run, instance })) ?? [],
      )
      .sort((a, b) => b.at - a.at)
      .slice(0, RUNS_LISTED);
  return {
    functions: [...byFunction.values()]
      .map((parts) => parts.reduce(addTotals))
      .sort((a, b) => b.totalMs - a.totalMs),
    slow: newest('slow'),
    failed: newest('failed'),
    slowMs: SLOW_RUN_MS,
    missing: missingOf(replies),
  };
}

export function mergeBusyKeys(
  replies: readonly Reply<InstanceBusyKeys>[],
  limit: number,
): BusiestKeys {
  const all = replies.flatMap(
    ({ replicaSet, figures }) => figures?.keys.map((key) => ({ ...key, replicaSet })) ?? [],
  );
  const keys = [...Map.groupBy(all, ({ replicaSet, key }) => `${replicaSet} ${key}`).values()].map(
    (parts) =>
      parts.reduce((a, b) => ({
        ...a,
        calls: a.calls + b.calls,
        runMs: a.runMs + b.runMs,
        sources: [...new Set([...a.sources, ...b.sources])],
      })),
  );
  return {
    calls: replies.reduce((sum, { figures }) => sum + (figures?.calls ?? 0), 0),
    runMs: replies.reduce((sum, { figures }) => sum + (figures?.runMs ?? 0), 0),
    keys: keys.sort((a, b) => b.runMs - a.runMs || b.calls - a.calls).slice(0, limit),
    missing: missingOf(replies),
  };
}

export function mergeJobRuns(replies: readonly Reply<readonly JobRun[]>[]): JobRuns {
  const all = replies.flatMap(({ figures = [] }) => figures);
  const byName = Map.groupBy(all, ({ name }) => name);
  const jobs = [...byName.values()].map((parts) => parts.reduce(addJobRuns));
  return { jobs, missing: missingOf(replies) };
}

function addTotals(a: FunctionTotals, b: FunctionTotals): FunctionTotals {
  return {
    ...a,
    calls: a.calls + b.calls,
    rejected: a.rejected + b.rejected,
    failed: a.failed + b.failed,
    totalMs: a.totalMs + b.totalMs,
    maxMs: Math.max(a.maxMs, b.maxMs),
    scannedRows: a.scannedRows + b.scannedRows,
  };
}

/** The later times win, because a replica set keeps an outdated copy of a schedule for a while after its bucket has left. */
function addJobRuns(a: JobRun, b: JobRun): JobRun {
  return {
    name: a.name,
    completed: a.completed + b.completed,
    lastCronAt: later(a.lastCronAt, b.lastCronAt),
    nextCronAt: later(a.nextCronAt, b.nextCronAt),
  };
}

function later(a: number | null, b: number | null): number | null {
  return a === null || b === null ? (a ?? b) : Math.max(a, b);
}

function missingOf(replies: readonly Reply<unknown>[]): string[] {
  return replies.filter(({ figures }) => figures === undefined).map(({ instance }) => instance);
}
