import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { BulkFile } from './bulk-file.ts';

const PART = new Uint8Array(8 * 1024 * 1024);

/** Returns a file whose first background fsync is still running. */
async function syncingFile(): Promise<{
  file: BulkFile;
  first: PromiseWithResolvers<void>;
  calls: string[];
}> {
  const first: PromiseWithResolvers<void> = Promise.withResolvers();
  const calls: string[] = [];
  const file = new BulkFile({
    write: () => undefined,
    sync: async () => (calls.push('sync') === 1 ? first.promise : undefined),
    close: async () => void calls.push('close'),
  });
  file.write(PART);
  await file.keepUp();
  await turn();
  return { file, first, calls };
}

describe('a file that is synced while it is written', () => {
  it('holds the writer back only when the next fsync is due', async () => {
    const { file, first, calls } = await syncingFile();
    file.write(PART.subarray(0, 1000));
    await file.keepUp();
    file.write(PART);
    const waiting = file.keepUp();
    assert.equal(await Promise.race([waiting, turn('waits')]), 'waits');
    first.resolve();
    await waiting;
    await file.close();
    assert.deepEqual(calls, ['sync', 'sync', 'close']);
  });

  it('reports a failed background fsync, although the next one would succeed', async () => {
    const { file, first, calls } = await syncingFile();
    first.reject(new Error('EIO'));
    await turn();
    await assert.rejects(file.sync(), /EIO/);
    file.write(PART);
    await assert.rejects(file.keepUp(), /EIO/);
    await file.close();
    assert.deepEqual(calls, ['sync', 'close']);
  });
});
