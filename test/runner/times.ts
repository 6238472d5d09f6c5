/**
 * The recorded times of the tests, by which the queue orders its jobs. Only their proportions matter, so the figures of
 * one machine serve on all. `npm run test:all -- --record` updates them.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { FileResult } from './results.ts';

/** Maps a test file or a program's name to the seconds of CPU time that it took. */
export type Times = Readonly<Record<string, number>>;

const FILE = path.join(import.meta.dirname, 'times.json');
/** Quicker files are not listed, so that a new unit test needs no entry. */
const LISTED_FROM_MS = 2000;

export function readTimes(): Times {
  return JSON.parse(readFileSync(FILE, 'utf8')) as Times;
}

/** Returns `times` with the figures of the files that have passed, and without those that are not among `existing`. */
export function withResults(
  times: Times,
  results: readonly FileResult[],
  existing: ReadonlySet<string>,
): Times {
  const merged = new Map(Object.entries(times).filter(([name]) => existing.has(name)));
  for (const { file, cpuMs, failures } of results) {
    if (failures.length > 0) continue;
    if (cpuMs < LISTED_FROM_MS) merged.delete(file);
    else merged.set(file, Math.round(cpuMs / 1000));
  }
  return Object.fromEntries([...merged].toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

export function saveTimes(times: Times): void {
  writeFileSync(FILE, `${JSON.stringify(times, null, 2)}\n`);
}
