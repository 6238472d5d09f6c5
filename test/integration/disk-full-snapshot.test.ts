import assert from 'node:assert/strict';
import { rmSync, statfsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { reasonAgainstMounting } from '../support/faults/small-disk.ts';
import { waitUntil } from '../support/wait-until.ts';
import { diskIssueOf, startOnSmallDisk } from './small-disk-set.ts';

/** The space to leave free, which is an eighth of the small disk. */
const RESERVE_BYTES = 3 * 1024 ** 2;

describe('a disk that is too full for another snapshot', { skip: reasonAgainstMounting() }, () => {
  it('does not stop writes, and is reported until there is free space', async () => {
    await using full = await startOnSmallDisk(1, { TONEARM_CHECKPOINT_INTERVAL: '1' });
    const { first: instance, writers } = full;
    const writeRows = async (count: number): Promise<void> => {
      const load = await writers.load(instance);
      await waitUntil('writes are accepted', () => load.acknowledgements >= count);
      await load.finish();
      assert.deepEqual([...load.surprises, ...load.refusals], []);
    };
    await writeRows(3000);
    // A snapshot frees space when it ends, by deleting older files. That must not happen after the test has filled the
    // disk, so the test first sends this request, which waits for any running snapshot.
    assert.equal((await instance.request('POST', '/admin/snapshot', {})).status, 200);
    const filler = path.join(instance.workdir, 'filler');
    const { bavail, bsize } = statfsSync(instance.workdir);
    writeFileSync(filler, new Uint8Array(bavail * bsize - RESERVE_BYTES));
    await writeRows(100);
    const issue = await waitUntil('the failed snapshot is reported', async () => {
      const { issues } = await instance.status();
      return issues.find(({ topic }) => topic === 'snapshot-failed');
    });
    assert.match(issue.message, /The disk is nearly full/);
    assert.match((await diskIssueOf(instance))?.message ?? '', /^The disk is \d+ % full/);
    await writeRows(100);

    rmSync(filler);
    const answer = await instance.request('POST', '/admin/snapshot', {});
    assert.equal(answer.status, 200);
    assert.deepEqual((await instance.status()).issues, []);
    assert.deepEqual((await writers.check()).violations, []);
  });
});
