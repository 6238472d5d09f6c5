/** Metrics of the Node.js process: CPU, memory and the event loop. */
import { type BuiltInMetric, counter, gauge, group, summary } from './definition.ts';

export const processMetrics: readonly BuiltInMetric[] = [
  ...group('cpu', [
    gauge('tnt_cpu_user_time', 'User CPU time in seconds', ({ process }) => process.cpuUserSeconds),
    gauge(
      'tnt_cpu_system_time',
      'System CPU time in seconds',
      ({ process }) => process.cpuSystemSeconds,
    ),
  ]),
  ...group('memory', [
    gauge('tnt_memory', 'Resident memory in bytes', ({ process }) => process.residentBytes),
    gauge(
      'tnt_memory_virt',
      'Virtual memory in bytes (Linux only)',
      ({ process }) => process.virtualBytes,
    ),
    gauge(
      'tnt_info_memory_lua',
      'Used JavaScript heap in bytes',
      ({ process }) => process.heapUsedBytes,
    ),
  ]),
  ...group('event_loop', [
    summary(
      'tonearm_event_loop_lag_seconds',
      'Delay of a timer that runs every 100 ms; quantiles cover the last minute',
      ({ loopLag, nowMs }, name) => loopLag.summary(name, {}, [0.5, 0.99, 1], nowMs),
      ['quantile'],
    ),
    gauge(
      'tnt_ev_loop_time',
      'Latest event loop lag in milliseconds',
      ({ loopLag }) => loopLag.lastSeconds * 1000,
    ),
    counter(
      'tonearm_event_loop_busy_seconds_total',
      'Time that the event loop was not waiting or polling for events',
      ({ process }) => process.loopBusySeconds,
    ),
  ]),
];
