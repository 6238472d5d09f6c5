/** Tests that an instance's compile cache is available to its next start, even if the instance is killed. */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { freePorts } from '../../runtime/src/testing/free-ports.ts';
import { LocalInstance, NOT_SERVING } from '../support/clusters/local-instance.ts';
import { despite, waitUntil } from '../support/wait-until.ts';

it('the compile caches of the launcher and the instance survive kill -9', async () => {
  await using running = new AsyncDisposableStack();
  const folder = mkdtempSync(path.join(tmpdir(), 'tonearm-compiled-'));
  running.defer(() => rmSync(folder, { recursive: true }));
  const cache = path.join(folder, 'compiled');
  const [httpPort = 0, port = 0] = await freePorts(2);
  const instance = new LocalInstance({
    name: 'alone',
    httpPort,
    port,
    workdir: path.join(folder, 'alone'),
    environment: { NODE_COMPILE_CACHE: cache },
  });
  running.defer(() => instance.crash());
  instance.start();
  await waitUntil(
    'it answers',
    despite(NOT_SERVING, () => instance.status()),
  );
  await instance.crash();

  // The cache must have two non-empty folders. Node keeps one folder per set of V8 flags, and the launcher runs with
  // other flags than the data process that it starts.
  const isFilled = (name: string): boolean => readdirSync(path.join(cache, name)).length > 0;
  assert.deepEqual(readdirSync(cache).map(isFilled), [true, true]);
});
