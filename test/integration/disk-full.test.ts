import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { readLog } from '../soak/row-checker.ts';
import type { LocalInstance } from '../support/clusters/local-instance.ts';
import { reasonAgainstMounting } from '../support/faults/small-disk.ts';
import { sampleOf } from '../support/soak.ts';
import { waitUntil } from '../support/wait-until.ts';
import { diskIssueOf, type SmallDiskSet, startOnSmallDisk } from './small-disk-set.ts';

for (const mode of sampleOf(['write', 'fsync'])) {
  describe(`a full disk in mode ${mode}`, { skip: reasonAgainstMounting() }, () => {
    const running = new AsyncDisposableStack();
    let full: SmallDiskSet;
    let instance: LocalInstance;

    /** Writes until a write is rejected, and checks that reads return everything that was acknowledged. */
    const loadUntilRejected = async (meanwhile?: () => Promise<void>): Promise<number> => {
      const load = await full.writers.load(instance);
      await meanwhile?.();
      await waitUntil('a write is rejected', () => load.refusals.length > 0, 90_000);
      await load.finish();
      assert.deepEqual(load.surprises, []);
      assert.match(load.refusals[0] ?? '', /Nothing was written: the disk of row-0 is full/);
      assert.deepEqual((await full.writers.check()).violations, []);
      assert.equal((await diskIssueOf(instance))?.level, 'critical');
      return load.acknowledgements;
    };

    const resumes = async (): Promise<void> => {
      await waitUntil('the issue clears', async () => (await diskIssueOf(instance)) === undefined);
      const load = await full.writers.load(instance);
      await waitUntil('writes are accepted', () => load.acknowledgements > 1000);
      await load.finish();
      assert.deepEqual([...load.surprises, ...load.refusals], []);
      assert.deepEqual((await full.writers.check()).violations, []);
    };

    before(async () => {
      full = running.use(await startOnSmallDisk(1, { TONEARM_WAL_MODE: mode }));
      instance = full.first;
    });
    after(() => running.disposeAsync());

    it('rejects writes, serves reads, and loses nothing that was acknowledged', async () => {
      assert.ok((await loadUntilRejected()) > 0, 'it has taken rows before');
      assert.deepEqual(readLog(instance.workdir).violations, []);
    });

    it('lets the instance restart from its reserve without any free space', async () => {
      const { rows } = await full.writers.read(instance);
      await instance.stop();
      full.disk.fill();
      const reserve = path.join(instance.workdir, 'data/disk-reserve');
      const { size } = statSync(reserve);
      instance.start();
      await full.set.leader();
      await loadUntilRejected();
      assert.deepEqual((await full.writers.read(instance)).rows, rows);
      assert.ok(statSync(reserve).size < size);
    });

    it('accepts writes again, without a restart, once there is free space', async () => {
      full.disk.grow();
      await resumes();
    });

    it('survives another program that fills it under writes', async () => {
      await loadUntilRejected(async () => full.disk.fill());
      full.disk.removeFiller();
      await resumes();
    });
  });
}
