/** Installs Tonearm outside the checkout, as users do, and checks the installed packages. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { promisify } from 'node:util';
import { PRINT_IF_BUNDLED } from '../../support/bundled.ts';
import { TonearmUp } from '../../support/tonearm-up.ts';

export const root = path.resolve(import.meta.dirname, '../../..');
export const PACKAGES = ['runtime', 'operator', 'cli'];
const COMMANDS = ['tonearm', 'tonearm-instance', 'tonearm-stateboard', 'tonearm-operator'];
const PRETEND_NODE_20 =
  '--import=data:text/javascript,Object.defineProperty(process.versions,"node",{value:"20.1.0"})';

export async function run(
  cwd: string,
  command: string,
  ...args: readonly string[]
): Promise<string> {
  const env = { ...process.env, npm_config_prefer_offline: 'true', npm_config_audit: 'false' };
  return (await promisify(execFile)(command, args, { cwd, env })).stdout;
}

/** `publish` returns the arguments of `npm install`. `more` declares further tests of the installation in `up.folder`. */
export function describeInstallation(
  source: string,
  publish: (folder: string) => Promise<readonly string[]>,
  more: (up: TonearmUp) => void,
): void {
  describe(`an installation from ${source}`, () => {
    const published = mkdtempSync(path.join(tmpdir(), 'tonearm-published-'));
    const up = new TonearmUp(['node_modules/.bin/tonearm']);
    const { folder } = up;

    before(async () => {
      writeFileSync(path.join(folder, 'package.json'), '{ "type": "module" }');
      await run(folder, 'npm', 'install', ...(await publish(published)));
    });
    after(() => {
      up.remove();
      rmSync(published, { recursive: true, force: true });
    });

    it('has the licence and type declarations, and no tests', () => {
      for (const name of PACKAGES) {
        const installed = path.join(folder, 'node_modules/@tonearm', name);
        const files = readdirSync(installed, { recursive: true, encoding: 'utf8' });
        assert.deepEqual(
          files.filter((file) => /\.test\.|testdata/.test(file)),
          [],
        );
        assert.ok(files.some((file) => file.endsWith('index.d.ts')));
        assert.equal(
          readFileSync(path.join(installed, 'LICENSE'), 'utf8'),
          readFileSync(path.join(root, 'LICENSE'), 'utf8'),
        );
      }
    });

    it('has the bundled runtime', async () => {
      assert.equal(await run(folder, process.execPath, ...PRINT_IF_BUNDLED), 'bundled\n');
    });

    it('has commands that name the Node version they need', async () => {
      for (const command of COMMANDS) {
        await assert.rejects(
          run(folder, process.execPath, PRETEND_NODE_20, `node_modules/.bin/${command}`),
          { code: 1, stderr: new RegExp(`^${command} needs Node 24 or newer, .* Node 20.1.0`) },
        );
      }
    });

    more(up);
  });
}
