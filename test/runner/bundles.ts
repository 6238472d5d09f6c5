import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { shareCompileCache } from '../../cli/src/compile-cache.ts';

const SCRIPT = path.resolve(import.meta.dirname, '../../scripts/bundle-checkout.mjs');

/**
 * Builds the bundles, and makes the tests start instances and commands from them, with a compile cache. They run the
 * sources instead if `TONEARM_TEST_BUNDLE` is `false`, or while coverage is measured.
 */
export function useBundles(): void {
  const { env } = process;
  shareCompileCache(env);
  env['KEEP_STARTUP_GARBAGE'] ??= 'true';
  if (env['TONEARM_TEST_BUNDLE'] !== undefined || env['NODE_V8_COVERAGE'] !== undefined) return;
  execFileSync(process.execPath, [SCRIPT], { stdio: ['ignore', 'ignore', 'inherit'] });
  env['TONEARM_TEST_BUNDLE'] = 'true';
}
