/** Tests what `npm start` and `npm test` install and build in a checkout. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';

const root = path.resolve(import.meta.dirname, '../..');
const PRODUCT = ['runtime', 'operator', 'cli', 'ui', 'examples/employees'];

const LOCKED = {
  '': { devDependencies: { linter: '1', node: '26' } },
  ...Object.fromEntries(PRODUCT.map((folder) => [folder, { dependencies: { native: '1' } }])),
  'node_modules/linter': { version: '1.0.0' },
  'node_modules/node': { version: '26.15.1' },
  'node_modules/native': { version: '1.0.0', optionalDependencies: { here: '1', other: '1' } },
  'node_modules/here': { version: '1.0.0', os: [process.platform], cpu: [process.arch] },
  'node_modules/other': { version: '1.0.0', os: ['aix'], cpu: ['ppc64'] },
};

/** This stand-in for npm installs empty packages, and leaves out the root's if it is given workspaces. */
const NPM = `#!${process.execPath}
const fs = require('node:fs');
const isPartial = process.argv.some((word) => word.startsWith('--workspace'));
console.error(isPartial ? 'npm: product' : 'npm: all');
if (process.env.FAILS) process.exit(1);
const { packages } = JSON.parse(fs.readFileSync('package-lock.json'));
const names = ['native', 'here', ...(isPartial ? [] : ['linter', 'node'])].map((n) => 'node_modules/' + n);
for (const name of names) fs.mkdirSync(name, { recursive: true }), fs.writeFileSync(name + '/package.json', '{}');
if (process.env.HANGS) {
  fs.writeFileSync('node_modules/native/half', '');
  process.on('SIGINT', () => {});
  console.error('hangs ' + process.pid);
  return setTimeout(() => {}, 60_000);
}
const listed = Object.fromEntries(names.map((name) => [name, packages[name]]));
fs.writeFileSync('node_modules/.package-lock.json', JSON.stringify({ packages: listed }));`;

/** These stand-ins for the bundlers copy one source each, and name a chunk after the runtime's. */
const BUNDLERS = {
  'bundle-runtime.mjs': `import { once } from 'node:events';
import fs from 'node:fs';
    const text = fs.readFileSync('runtime/src/a.ts', 'utf8');
    export const bundleRuntime = () => new Map([['chunks/' + text + '.js', text]]);`,
  'bundle-cli.mjs': `import { once } from 'node:events';
import fs from 'node:fs';
    export const bundleCli = () => new Map([['main.js', fs.readFileSync('cli/src/main.ts')]]);`,
};

function checkout(t: TestContext) {
  const tree = fs.realpathSync(fs.mkdtempSync(path.join(tmpdir(), 'tonearm-checkout-')));
  t.after(() => fs.rmSync(tree, { recursive: true }));
  const at = (file: string) => path.join(tree, file);
  const save = (file: string, text: string) => {
    fs.mkdirSync(path.dirname(at(file)), { recursive: true });
    fs.writeFileSync(at(file), text, { mode: 0o755 });
  };
  const lock = (changes = {}) =>
    save('package-lock.json', JSON.stringify({ packages: { ...LOCKED, ...changes } }));
  fs.cpSync(path.join(root, 'scripts'), at('scripts'), { recursive: true });
  for (const [name, text] of Object.entries(BUNDLERS)) save(`scripts/bundle/${name}`, text);
  for (const file of ['test/run.ts', 'operator/src/a.ts']) save(file, '');
  save('cli/src/main.ts', 'console.log(process.argv[1])');
  save('runtime/src/a.ts', 'first');
  save('bin/npm', NPM);
  lock();
  const run = (args: readonly string[], env = {}) =>
    spawnSync(process.execPath, ['scripts/run.mjs', ...args], {
      ...{ cwd: tree, encoding: 'utf8' },
      env: { PATH: at('bin'), ...env },
    });
  const steps = (...args: readonly string[]) => {
    const { status, stderr } = run(args);
    assert.equal(status, 0, stderr);
    return [...(stderr.match(/^npm: .*|^Bundling(?=.*CLI …)/gm) ?? [])];
  };
  return { at, save, lock, run, steps };
}

describe('a checkout', () => {
  it('installs only what a command needs, once, and again after a locked version has changed', (t) => {
    const { lock, steps } = checkout(t);
    assert.deepEqual(steps('test/run.ts'), ['npm: product']);
    assert.deepEqual(steps('cli/src/main.ts'), ['Bundling']);
    assert.deepEqual(steps('test/run.ts', '--tier=local'), ['npm: all']);
    lock({ 'node_modules/linter': { version: '1.0.1' } });
    assert.deepEqual(steps('test/run.ts'), []);
    assert.deepEqual(steps('test/run.ts', '--tier=local'), ['npm: all']);
  });

  it("accepts the user's own installation, unless it lacks a package or this platform's build", (t) => {
    const { at, steps } = checkout(t);
    spawnSync(at('bin/npm'), ['ci'], { cwd: at('.') });
    assert.deepEqual(steps('test/run.ts', '--tier=local'), []);
    for (const name of ['native', 'here', '.package-lock.json']) {
      fs.rmSync(at(`node_modules/${name}`), { recursive: true });
      assert.deepEqual(steps('test/run.ts'), ['npm: product'], name);
    }
  });

  it('names the Node that it needs, before it installs anything', (t) => {
    const old = 'Object.defineProperty(process.versions,`node`,{value:`24.21.0`})';
    const env = { NODE_OPTIONS: `--import=data:text/javascript,${old}` };
    const { status, stderr } = checkout(t).run(['test/run.ts'], env);
    assert.equal(status, 1);
    assert.match(stderr, /^\s*Tonearm needs Node 26 or newer, but this is Node 24\.21\.0\./);
  });

  it('replaces a stale locked Node, also for a command that needs no tools', (t) => {
    const { save, lock, steps } = checkout(t);
    steps('test/run.ts', '--tier=local');
    save('node_modules/node/bin/node', `#!/bin/sh\nexec '${process.execPath}' "$@"`);
    assert.deepEqual(steps('test/run.ts'), []);
    lock({ 'node_modules/node': { version: '26.16.0' } });
    assert.deepEqual(steps('test/run.ts'), ['npm: all']);
  });

  it('reports a failed installation, and is not blocked by one that was killed', (t) => {
    const { save, run, steps } = checkout(t);
    const { status, stderr, pid } = run(['test/run.ts'], { FAILS: 'yes' });
    assert.equal(status, 1);
    assert.match(stderr, /\nInstalling packages failed; the cause is above\. Check that .*\n$/);
    save('.tools/installing', String(pid));
    assert.deepEqual(steps('test/run.ts'), ['npm: product']);
  });

  it('ends npm at Ctrl-C, and does not keep what it has partly unpacked', async (t) => {
    const { at, steps } = checkout(t);
    const env = { PATH: at('bin'), HANGS: 'yes' };
    const child = spawn(process.execPath, [at('scripts/run.mjs'), 'test/run.ts'], { env });
    let said = '';
    child.stderr.on('data', (chunk) => {
      said += String(chunk);
      if (String(chunk).includes('hangs')) child.kill('SIGINT');
    });
    await once(child, 'close');
    assert.match(said, /Installing packages was interrupted/);
    assert.throws(() => process.kill(Number(/hangs (\d+)/.exec(said)![1]), 0), { code: 'ESRCH' });
    assert.deepEqual(steps('test/run.ts'), ['npm: product']);
    assert.deepEqual(fs.readdirSync(at('node_modules/native')), ['package.json']);
  });

  it('runs the CLI from bundles, which it rebuilds when a source has changed', (t) => {
    const { at, save, run, steps } = checkout(t);
    assert.equal(run(['cli/src/main.ts']).stdout, `${at('cli/dist/main.js')}\n`);
    save('runtime/src/a.test.ts', '');
    assert.deepEqual(steps('cli/src/main.ts'), []);
    save('runtime/src/a.ts', 'second');
    assert.deepEqual(steps('cli/src/main.ts'), ['Bundling']);
    // A cluster that still runs may load a chunk of the earlier bundle. A package gets only the current ones.
    assert.deepEqual(fs.readdirSync(at('runtime/dist/chunks')), ['first.js', 'second.js']);
    spawnSync(process.execPath, ['scripts/ignore-unpublished.mjs'], { cwd: at('.') });
    const ignored = fs.readFileSync(at('runtime/dist/.npmignore'), 'utf8');
    assert.deepEqual(ignored.match(/^\/.*/gm)?.join(), '/chunks/first.js');
    fs.rmSync(at('runtime/dist/chunks/second.js'));
    assert.deepEqual(steps('cli/src/main.ts'), ['Bundling']);
    const sources = run(['cli/src/main.ts'], { TONEARM_TEST_BUNDLE: 'false' });
    assert.equal(sources.stdout, `${at('cli/src/main.ts')}\n`);
    fs.rmSync(at('runtime/src/a.ts'));
    assert.deepEqual(
      ['up', 'down'].map((command) => run(['cli/src/main.ts', command]).status),
      [1, 0],
    );
  });
});

it('the workspaces of `npm start` need no linter, type checker or driver', () => {
  const script = `import { once } from 'node:events';
import fs from 'node:fs';
    import { neededBy } from './scripts/checkout/locked-packages.mjs';
    const { packages } = JSON.parse(fs.readFileSync('package-lock.json'));
    console.log(neededBy(packages, ${JSON.stringify(PRODUCT)}).join('\\n'));`;
  const args = ['--input-type=module', '--eval', script];
  const { stdout } = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });
  assert.match(stdout, /^node_modules\/fastify$/m);
  assert.equal(/.*(biome|oxlint|knip|typescript|playwright|testcontainers).*/.exec(stdout), null);
});
