/** Implements `tonearm top`. */

import type { BusiestKeys, ClusterFunctions, LargestKeys } from '@tonearm/runtime/internal';
import { adminRequest } from '@tonearm/runtime/internal/contract';
import { callAdmin } from '../../connection/admin-client.ts';
import { findTarget, type TargetOptions } from '../../connection/admin-target.ts';
import { type Console, notify } from '../../console.ts';
import { columns } from '../../terminal/columns.ts';
import { intentLines } from '../intent/intent-lines.ts';

export interface TopOptions extends TargetOptions {
  readonly output: 'table' | 'json';
  readonly limit: number;
  readonly seconds: number;
}

/** This is a minute more than the longest scan. */
const TIMEOUT_MS = 180_000;

export async function showTop(options: TopOptions, console: Console): Promise<void> {
  const { limit, seconds } = options;
  const target = await findTarget(options, process.env);
  const [busiest, stats, intents] = await Promise.all([
    callAdmin(target, adminRequest('getBusiestKeys', { limit })),
    callAdmin(target, adminRequest('getFunctionStats')),
    callAdmin(target, adminRequest('listIntents', {})),
  ]);
  let largest: LargestKeys | null = null;
  if (seconds > 0) {
    notify(`Measuring keys for up to ${seconds} s.`);
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    largest = await callAdmin(target, {
      ...adminRequest('getLargestKeys', { limit, seconds }),
      signal,
    });
  }
  const [functions, slow] = [stats.functions.slice(0, limit), stats.slow.slice(0, limit)];
  const missing = [...new Set([...busiest.missing, ...stats.missing])];
  const locks = intents.intents.toSorted((a, b) => b.ageMs - a.ageMs).slice(0, limit);
  const withheld = [busiest, largest, stats, intents].flatMap((part) => part?.withheld ?? []);
  console.line(
    options.output === 'json'
      ? JSON.stringify(
          {
            busiest,
            largest,
            functions,
            slow,
            locks,
            missing,
            ...(withheld.length > 0 && { withheld }),
          },
          undefined,
          2,
        )
      : [
          busiestTable(busiest),
          largest && largestTable(largest),
          functionTable(functions),
          slowTable(slow),
          locks.length > 0 && ['Oldest locks:', ...intentLines(locks)].join('\n'),
        ]
          .filter(Boolean)
          .join('\n\n'),
  );
  for (const gap of gapsOf(missing, largest)) console.problem(gap);
  if (intents.hasSteps && intents.missed.length > 0)
    console.problem(`the locks of ${intents.missed.join(', ')} are left out: no leader responded`);
}

function* gapsOf(missing: readonly string[], largest: LargestKeys | null): Generator<string> {
  if (missing.length > 0)
    yield `the calls of ${missing.join(', ')} are left out: they did not respond`;
  if (largest === null) return;
  for (const { name, error } of largest.missing)
    yield `the keys of ${name} were not measured: ${error}`;
  if (largest.partial.length > 0)
    yield `not every row of ${largest.partial.join(', ')} was read, so keys may be missing or larger than shown: raise --seconds`;
}

function busiestTable({ keys, runMs: totalMs }: BusiestKeys): string {
  return table(
    'Busiest keys of the last one to two minutes, estimated from a sample',
    ['KEY', 'CALLS', 'SHARE OF RUN TIME', 'REPLICA SET', 'CALLED THROUGH'],
    keys.map(({ key, calls, runMs, replicaSet, sources }) => [
      key,
      calls,
      runMs === 0 ? '-' : `${((100 * runMs) / totalMs).toFixed(1)}%`,
      replicaSet,
      sources.join(', '),
    ]),
  );
}

function largestTable({ keys }: LargestKeys): string {
  return table(
    'Largest keys',
    ['KEY', 'BYTES', 'ROWS', 'REPLICA SET', 'SPACES'],
    keys.map((one) => [one.key, one.bytes, one.rows, one.replicaSet, one.spaces.join(', ')]),
  );
}

function functionTable(functions: ClusterFunctions['functions']): string {
  return table(
    'Busiest functions since each instance started',
    ['FUNCTION', 'TOTAL MS', 'CALLS', 'LONGEST MS', 'SCANNED ROWS'],
    functions.map((one) => [one.name, one.totalMs, one.calls, one.maxMs, one.scannedRows]),
  );
}

function slowTable(slow: ClusterFunctions['slow']): string {
  return table(
    'Recent slow calls',
    ['TIME', 'FUNCTION', 'KEY', 'MS', 'SCANNED ROWS', 'INDEX USED', 'INDEX TO ASK FOR'],
    slow.map(({ at, name, key = '-', elapsedMs, scannedRows, index, suggestedIndexes: better }) => [
      new Date(at).toISOString().replace(/\.\d+/, ''),
      ...[name, key, elapsedMs, scannedRows],
      index === undefined ? '-' : `${index.name} of ${index.space}`,
      better === undefined ? '-' : `${better.names.join(' or ')} of ${better.space}`,
    ]),
  );
}

function table(
  title: string,
  header: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): string {
  if (rows.length === 0) return `${title}: none`;
  const cells = rows.map((row) =>
    row.map((cell) => (typeof cell === 'string' ? cell : Math.round(cell).toLocaleString('en'))),
  );
  return [`${title}:`, ...columns(header, cells)].join('\n');
}
