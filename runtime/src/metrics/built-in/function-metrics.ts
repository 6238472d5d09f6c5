/** Metrics of the application's functions, reported by the instance that ran them. */
import { type FunctionCounters, RUN_BOUNDS_MS } from '../../roles/function-stats.ts';
import type { Sample } from '../core/metric-family.ts';
import {
  type BuiltInMetric,
  counter,
  gauge,
  group,
  histogram,
  type Snapshot,
  summary,
} from './definition.ts';

type Read = (snapshot: Snapshot, metric: string) => Sample[];

/** Adds the labels `name` and `kind` to the samples of each function. */
function ofFunctions(read: (counters: FunctionCounters, metric: string) => Sample[]): Read {
  return ({ functions = [] }, metric) =>
    functions.flatMap((counters) =>
      read(counters, metric).map((sample) => ({
        ...sample,
        labels: { name: counters.name, kind: counters.kind, ...sample.labels },
      })),
    );
}

function outcomes({ calls, rejected, failed }: FunctionCounters): Sample[] {
  const counts = { succeeded: calls - rejected - failed, rejected, failed };
  return Object.entries(counts).map(([outcome, value]) => ({ labels: { outcome }, value }));
}

function durations({ buckets, totalMs, calls }: FunctionCounters, metric: string): Sample[] {
  let value = 0;
  const cumulative = [...buckets].map((count, at) => {
    value += count;
    const boundMs = RUN_BOUNDS_MS[at];
    const le = boundMs === undefined ? '+Inf' : boundMs / 1000;
    return { metricName: `${metric}_bucket`, labels: { le }, value };
  });
  return [
    ...cumulative,
    { metricName: `${metric}_sum`, value: totalMs / 1000 },
    { metricName: `${metric}_count`, value: calls },
  ];
}

export const functionMetrics: readonly BuiltInMetric[] = group('functions', [
  counter(
    'tonearm_function_calls_total',
    'Runs of functions and mutation jobs by outcome: `succeeded`, `rejected` with an expected error, or `failed`.',
    ofFunctions(outcomes),
    ['name', 'kind', 'outcome'],
  ),
  histogram(
    'tonearm_function_duration_seconds',
    'Duration of those runs, without the time in the queue and the wait for replication.',
    ofFunctions(durations),
    ['name', 'kind', 'le'],
  ),
  counter(
    'tonearm_function_scanned_rows_total',
    'Rows that the scans of those runs looked at, whether or not they matched.',
    ofFunctions(({ scannedRows }) => [{ value: scannedRows }]),
    ['name', 'kind'],
  ),
  counter(
    'tonearm_step_attempts_total',
    'Attempts of mutations that sent a step to lock another bucket.',
    ({ steps }) => steps?.counters.attempts,
  ),
  counter(
    'tonearm_step_commits_total',
    'Attempts that committed.',
    ({ steps }) => steps?.counters.commits,
  ),
  counter(
    'tonearm_step_conflicts_total',
    'Attempts that gave way to another.',
    ({ steps }) => steps?.counters.conflicts,
  ),
  summary(
    'tonearm_bucket_lock_seconds',
    'How long steps locked buckets.',
    ({ steps }, metric) =>
      steps && [
        { metricName: `${metric}_sum`, value: steps.counters.lockedMs / 1000 },
        { metricName: `${metric}_count`, value: steps.counters.locks },
      ],
  ),
  gauge(
    'tonearm_bucket_lock_oldest_seconds',
    'Age of the oldest lock.',
    ({ steps }) => steps && steps.oldestLockMs / 1000,
  ),
]);
