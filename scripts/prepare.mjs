/**
 * npm's `prepare` script: compiles the packages, bundles the runtime, the CLI and the client, and builds the Web UI when the repository is
 * installed from a git URL or packed. Node does not strip types under node_modules, so an installed copy needs
 * JavaScript. A checkout runs from source.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { dropSourceCondition } from './drop-source-condition.mjs';

const root = path.resolve(fileURLToPath(import.meta.url), '../..');
const compiler = path.join(root, 'node_modules/@typescript/native/bin/tsc');
const { INIT_CWD = root, npm_command: command, npm_config_global: global } = process.env;

// npm does not install the dependencies of a git clone when it runs with --global.
if (global === 'true' && !existsSync(compiler)) {
  process.stderr.write('Install Tonearm in the folder of your application, without --global.\n');
  process.exit(1);
}

const isInCheckout = `${INIT_CWD}${path.sep}`.startsWith(`${root}${path.sep}`);
if (!isInCheckout || command === 'pack' || global === 'true') {
  // If the Web UI cannot be built, an installation omits it, but packing fails.
  const webUi = ['ui/build.mjs', ...(command === 'pack' ? [] : ['--optional'])];
  const compile = [compiler, '-b', 'cli', '--noCheck'];
  for (const build of [
    compile,
    ['scripts/bundle-checkout.mjs'],
    ['scripts/build-client.mjs'],
    webUi,
    ['scripts/copy-shipped-files.mjs'],
    ['scripts/ignore-unpublished.mjs'],
  ]) {
    const { status } = spawnSync(process.execPath, build, { cwd: root, stdio: 'inherit' });
    if (status !== 0) process.exit(status ?? 1);
  }
  // npm packs a git dependency from a clone in its cache, and runs no `postpack` script for it. An earlier run of this script
  // in that clone builds nothing, and must leave the condition, through which the CLI's bundle finds the sources.
  if (root.split(path.sep).includes('_cacache'))
    for (const name of ['runtime', 'client', 'operator', 'cli'])
      dropSourceCondition(path.join(root, name, 'package.json'));
}
