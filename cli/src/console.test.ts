import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, it } from 'node:test';

const main = path.join(import.meta.dirname, 'main.ts');

describe('the console', () => {
  it('exits quietly when its reader closes the pipe, as `head` does', async () => {
    const child = spawn(process.execPath, ['--conditions=source', main, 'kubeconfig', '--help'], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    child.stdout.destroy();
    const [problems] = await Promise.all([text(child.stderr), once(child, 'exit')]);
    assert.deepEqual([problems, child.exitCode], ['', 0]);
  });

  for (const blocks of [0, 1]) {
    it(`fails if a file has room for only ${blocks} blocks of the output`, () => {
      using folder = mkdtempDisposableSync(path.join(tmpdir(), 'tonearm-console-'));
      const script = `trap '' XFSZ; ulimit -f ${blocks}; exec "$@" > output`;
      const command = [process.execPath, '--conditions=source', main, 'import', '--help'];
      const options = { cwd: folder.path, encoding: 'utf8' } as const;
      const { status, stderr } = spawnSync('sh', ['-c', script, 'sh', ...command], options);
      assert.match(stderr, /^tonearm: The output is incomplete: EFBIG/m);
      assert.equal(status, 1);
    });
  }
});
