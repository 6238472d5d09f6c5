/** Checks that the bundled CLI loads little for a command, and finds the packages that it leaves out. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import path from 'node:path';
import { before, describe, it } from 'node:test';

const root = path.resolve(import.meta.dirname, '../..');
const read = (file: string): string => readFileSync(path.join(root, 'cli', file), 'utf8');

const LIST_MODULES = `
import { registerHooks } from 'node:module';
registerHooks({ load: (url, context, next) => (console.log('loaded ' + url), next(url, context)) });
process.on('exit', () => process.moduleLoadList.forEach((name) => console.log('built in ' + name)));`;

function run(
  program: string,
  ...args: readonly string[]
): ReturnType<typeof spawnSync> & { stdout: string; stderr: string } {
  const hook = `--import=data:text/javascript,${encodeURIComponent(LIST_MODULES)}`;
  const file = path.join(root, 'cli/dist', program);
  const env = { NODE_DISABLE_COMPILE_CACHE: '1', TONEARM_TOKEN: 'token' };
  return spawnSync(process.execPath, [hook, file, ...args], { encoding: 'utf8', env });
}

describe('the bundled CLI', () => {
  before(
    () => void execFileSync(process.execPath, [path.join(root, 'scripts/bundle-checkout.mjs')]),
  );

  it('loads a few of its own files for a command, and not `fetch`', () => {
    const nobody = ['--url', 'http://127.0.0.1:1'];
    const commands = [
      [/no instance responds/, 'bin.js', 'call', 'store/get', '{}', ...nobody],
      [/no instance responds/, 'bin.js', 'export', 'sale', '-', ...nobody],
      [/Usage/, 'kubectl/bin.js', 'status', '--help'],
    ] as const;
    for (const [said, program, ...args] of commands) {
      const { stdout, stderr } = run(program, ...args);
      assert.match(stdout + stderr, said);
      const files = stdout.match(/^loaded file:.*/gm) ?? [];
      assert.ok(files.length > 0 && files.length <= 25, files.join('\n'));
      assert.deepEqual(
        files.filter((file) => !file.includes('/cli/dist/')),
        [],
      );
      assert.doesNotMatch(stdout, /^built in .*undici/m);
    }
  });

  it('names the Node version that it needs, before it uses anything of a new Node', () => {
    const pretend = `delete process.getBuiltinModule;
      Object.defineProperty(process.versions, 'node', { value: '20.1.0' });`;
    const hook = `--import=data:text/javascript,${encodeURIComponent(pretend)}`;
    for (const program of ['bin.js', 'kubectl/bin.js', 'kubectl/complete-bin.js']) {
      const { stderr } = spawnSync(process.execPath, [hook, path.join(root, 'cli/dist', program)]);
      assert.match(String(stderr), /tonearm needs Node 26 or newer/);
    }
  });

  it('imports only packages that the CLI depends on', () => {
    const { files } = JSON.parse(read('dist/.bundle.json')) as { readonly files: string[] };
    const { dependencies } = JSON.parse(read('package.json')) as { readonly dependencies: object };
    const code = files.map((file) => read(`dist/${file}`)).join('\n');
    const imports = code.matchAll(
      /(?:^import (?:.* from )?|\bimport\()"((?:@[\w-]+\/)?\w[\w:-]*)/gm,
    );
    const names = [...new Set([...imports].map(([, name = '']) => name))];
    assert.ok(names.includes('@kubernetes/client-node'));
    assert.deepEqual(
      names.filter((name) => !isBuiltin(name) && !(name in dependencies)),
      [],
    );
  });
});
