import { existsSync, readFileSync } from 'node:fs';

/**
 * Returns whether a test instance runs the runtime's TypeScript sources. An installed package has none. A checkout of
 * Tonearm runs them unless its test runner has built the bundle. An entry file that imports one of those sources always
 * needs them, because the bundle has its own copy of each class.
 */
export function runsSources(entry: string): boolean {
  if (!import.meta.url.endsWith('.ts')) return false;
  if (process.env['TONEARM_TEST_BUNDLE'] !== 'true') return true;
  return existsSync(entry) && readFileSync(entry, 'utf8').includes('/runtime/src/');
}
