import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { FileResult } from './results.ts';

const FOLDER = path.resolve(import.meta.dirname, '../../test-results');

/** Saves the results and times of a run, replacing those of the previous run with this name. */
export function recordResults(name: string, results: readonly FileResult[]): void {
  mkdirSync(FOLDER, { recursive: true });
  writeFileSync(path.join(FOLDER, `${name}.json`), `${JSON.stringify(results, null, 2)}\n`);
}
