/**
 * The list of built-in metrics. Names that start with `tnt_` or `http_` are the same as Tarantool's, so that its
 * dashboards and alerts keep working.
 */
import { backupMetrics } from './backup-metrics.ts';
import { clusterMetrics } from './cluster-metrics.ts';
import type { BuiltInMetric } from './definition.ts';
import { functionMetrics } from './function-metrics.ts';
import { jobMetrics } from './job-metrics.ts';
import { processMetrics } from './process-metrics.ts';
import { requestMetrics } from './request-metrics.ts';
import { storageMetrics } from './storage-metrics.ts';

export const builtInMetrics: readonly BuiltInMetric[] = [
  ...clusterMetrics,
  ...storageMetrics,
  ...backupMetrics,
  ...functionMetrics,
  ...jobMetrics,
  ...requestMetrics,
  ...processMetrics,
];
