/** Decides how the instances of tests and benchmarks start: from the sources, or from the bundle as in a pod. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { shareCompileCache } from '../../cli/src/compile-cache.ts';
import { runsSources } from '../../runtime/src/testing/cluster/runs-sources.ts';

export interface InstanceCommand {
  /** Node's arguments. */
  readonly args: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
}

const root = path.resolve(import.meta.dirname, '../..');
let isPacked = false;

/**
 * Makes all instances that this process starts from now on run as in a pod: from the bundled runtime, with the
 * applications in `folders` compiled, and without a compile cache. Commands run from the CLI's bundle. The build takes a
 * few seconds, and rewrites only the files that have changed.
 */
export function usePackedRuntime(folders: readonly string[]): void {
  for (const args of [
    ['scripts/bundle-checkout.mjs'],
    ['runtime/dist/launcher/compile.js', ...folders],
  ])
    execFileSync(process.execPath, args, { cwd: root, stdio: ['ignore', 'ignore', 'inherit'] });
  isPacked = true;
  process.env['TONEARM_TEST_BUNDLE'] = 'true';
}

export function instanceCommand(application: string): InstanceCommand {
  const bundled = [path.join(root, 'runtime/dist/launcher/main.js'), application];
  if (isPacked) return { args: bundled, environment: { NODE_COMPILE_CACHE: undefined } };
  const sources = [
    '--conditions=source',
    path.join(root, 'runtime/src/launcher/main.ts'),
    application,
  ];
  // Without a shared cache, every process of every cluster would compile the same code again.
  const shared: NodeJS.ProcessEnv = { ...process.env };
  shareCompileCache(shared);
  return {
    args: runsSources(application) ? sources : bundled,
    environment: { NODE_COMPILE_CACHE: shared['NODE_COMPILE_CACHE'] },
  };
}
