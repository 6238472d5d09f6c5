import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { it } from 'node:test';
import { promisify } from 'node:util';
import { isOnPath } from '../support/is-on-path.ts';
import { SlowDisk } from './slow-disk.ts';

const SYNC_TWICE = `
  const file = await fs.promises.open(process.argv[1]);
  await file.sync();
  await file.datasync();
  console.log('synced');
`;

it('delays the syncs of a process that has the slow disk', { skip: !isOnPath('cc') }, async () => {
  const sync = (disk: SlowDisk, timeout: number) =>
    promisify(execFile)(process.execPath, ['-e', SYNC_TWICE, import.meta.filename], {
      env: disk.environment,
      timeout,
      killSignal: 'SIGKILL',
    });
  using quick = new SlowDisk(1);
  assert.equal((await sync(quick, 60_000)).stdout, 'synced\n');
  using hung = new SlowDisk(60_000);
  await assert.rejects(sync(hung, 1500), { killed: true, stdout: '' });
  assert.throws(() => quick.requireIn(process.pid), /does not have the slow disk/);
});
