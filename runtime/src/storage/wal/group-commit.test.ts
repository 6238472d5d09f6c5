import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { AppendFile } from '../disk.ts';
import { GroupCommit } from './group-commit.ts';

/** A disk whose syncs end when the test says so. */
class Rig {
  readonly steps: string[] = [];
  readonly #running: PromiseWithResolvers<void>[] = [];
  readonly files = new GroupCommit({
    onSynced: (sequence) => this.steps.push(`synced ${sequence}`),
    onFailure: (error) => this.steps.push(String(error)),
  });

  constructor() {
    this.files.use(this.file('a'));
  }

  file(name: string): AppendFile {
    return {
      write: () => undefined,
      sync: () => {
        assert.equal(this.#running.length, 0, 'one sync is in flight');
        this.steps.push(`sync ${name}`);
        this.#running.push(Promise.withResolvers());
        return this.#running[0]!.promise;
      },
      close: async () => void this.steps.push(`close ${name}`),
    };
  }

  commit(...sequences: number[]): void {
    for (const sequence of sequences) {
      this.files.wrote(sequence);
      this.files.request();
    }
  }

  async endSync(error?: Error): Promise<void> {
    const running = this.#running.shift()!;
    if (error === undefined) running.resolve();
    else running.reject(error);
    await setImmediate();
  }
}

describe('GroupCommit', () => {
  it('lets the rows that arrive during a sync share the next, which begins before the first is reported', async () => {
    const rig = new Rig();
    rig.commit(1, 2, 3);
    await rig.endSync();
    await rig.endSync();
    assert.deepEqual(rig.steps, ['sync a', 'sync a', 'synced 1', 'synced 3']);
  });

  it('does not count a sync that began before a row was written', async () => {
    const rig = new Rig();
    rig.commit(1);
    rig.files.wrote(2);
    const synced = rig.files.sync().then(() => rig.steps.push('resolved'));
    await rig.endSync();
    assert.equal(rig.steps.includes('resolved'), false);
    await rig.endSync();
    await synced;
    assert.equal(rig.files.synced, 2);
  });

  it('syncs the rest of a full segment before it reports a row of the next', async () => {
    const rig = new Rig();
    rig.commit(1, 2);
    rig.files.use(rig.file('b'));
    rig.commit(3);
    for (let syncs = 0; syncs < 3; syncs++) await rig.endSync();
    assert.deepEqual(rig.steps, ['sync a', 'sync a', 'synced 1', 'close a', 'sync b', 'synced 3']);
  });

  it('never syncs again after a failure', async () => {
    const rig = new Rig();
    rig.commit(1);
    await rig.endSync(new Error('EIO'));
    rig.commit(2);
    await assert.rejects(rig.files.sync(), /EIO/);
    await rig.files.close();
    assert.deepEqual([rig.steps, rig.files.synced], [['sync a', 'Error: EIO', 'close a'], 0]);
  });
});
