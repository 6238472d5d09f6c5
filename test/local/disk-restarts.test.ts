import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { linkSync, statSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { build } from 'rolldown';
import { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import { isSoak } from '../support/soak.ts';
import { digestOf, type Found, playStep, type Row } from './fixtures/disk-restarts/steps.ts';

const RESTARTS = isSoak ? 100 : 30;
const WRITER = path.join(import.meta.dirname, 'fixtures/disk-restarts/writer.ts');

class Model {
  readonly #rows = new Map<number, Row>();
  #steps = 0;

  after(steps: number): Found {
    const rows = this.#rows;
    const set = (row: Row): void => void rows.set(row[0], row);
    const remove = (id: number): void => void rows.delete(id);
    while (this.#steps < steps)
      playStep(++this.#steps, {
        has: (id) => rows.has(id),
        insert: set,
        update: set,
        delete: remove,
      });
    const byId = [...rows.values()].sort((a, b) => a[0] - b[0]);
    const byGroup = byId.toSorted((a, b) => a[1] - b[1]);
    return { steps, count: rows.size, byId: digestOf(byId), byGroup: digestOf(byGroup) };
  }
}

/** Runs one process for some steps. It writes on while its last report is on the way, so a kill can hit any place. */
async function runWriter(
  workdir: string,
  { round, steps, isKilled }: { round: number; steps: number; isKilled: boolean },
): Promise<{ found: Found; written: number }> {
  const child = fork(path.join(workdir, 'writer.mjs'), [workdir, String(round)], {
    execArgv: [],
    env: { ...process.env, NODE_COMPILE_CACHE: path.join(workdir, 'compiled') },
  });
  const reports: unknown[] = [];
  child.on('message', (report) => {
    if (reports.push(report) !== 1 + steps) return;
    if (isKilled) child.kill('SIGKILL');
    else child.send('stop');
  });
  assert.deepEqual(await once(child, 'close'), isKilled ? [null, 'SIGKILL'] : [0, null]);
  return { found: reports[0] as Found, written: reports.at(-1) as number };
}

describe('a disk space under inserts, updates and deletes', () => {
  it('equals a model after each of many restarts, clean and killed, without a rebuild', async (test) => {
    const workdir = await mkdtemp(path.join(tmpdir(), 'tonearm-restarts-'));
    test.after(() => rm(workdir, { recursive: true }));
    // A bundle starts in a fraction of the time.
    await build({
      input: WRITER,
      platform: 'node',
      resolve: { conditionNames: ['source', 'node', 'import'] },
      output: { file: path.join(workdir, 'writer.mjs') },
    });
    const [file, link] = [path.join(workdir, 'disk-rows/checked.mdb'), path.join(workdir, 'link')];
    const [random, model] = [new SeededRandom(1), new Model()];
    let acknowledged = 0;
    for (let round = 1; round <= 1 + RESTARTS; round++) {
      const plan = { round, steps: 2 + random.integer(20), isKilled: random.chance(0.6) };
      const { found, written } = await runWriter(workdir, plan);
      assert.ok(found.steps >= acknowledged, `Round ${round} has lost an acknowledged step.`);
      assert.deepEqual(found, model.after(found.steps), `Round ${round} has wrong rows.`);
      acknowledged = written;
      // The link keeps a new file from getting the same inode.
      if (round === 1) linkSync(file, link);
    }
    assert.ok(model.after(acknowledged).count > 5 * RESTARTS);
    assert.equal(statSync(file).ino, statSync(link).ino);
  });
});
