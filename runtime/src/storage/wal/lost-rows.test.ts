import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Worker } from 'node:worker_threads';
import type { Clock } from '../../foundation/clock.ts';
import { SimulatedDisk } from '../../test-doubles/simulated/simulated-disk.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { type Row, RowCodec } from '../core/rows.ts';
import { type Batch, validBatches } from './core/log-format.ts';
import { LostRows } from './lost-rows.ts';

const codec = new RowCodec();

function batch(term: number, firstSequence: number, rows: readonly Row[]): Batch {
  return { term, firstSequence, rowCount: rows.length, payload: codec.encode(rows) };
}

function row(id: number): Row {
  return { kind: 'replace', space: 512, tuple: [id] };
}

function newDisk(): SimulatedDisk {
  const clock = new SimulatedClock();
  return new SimulatedDisk({ clock, random: new SeededRandom(1), latencyMs: 0 });
}

function keptRows(disk: SimulatedDisk, term: number): readonly Row[] {
  const bytes = disk.peek(`lost/${term}.xlog`);
  return validBatches(bytes ?? new Uint8Array()).flatMap(({ payload }) => codec.decode(payload));
}

/** Saves one row of `rowBytes` in a worker thread whose heap is limited to `heapMb`. */
async function keepInSmallHeap(rowBytes: number, heapMb: number): Promise<unknown> {
  const program = `
    const { parentPort, workerData } = require('node:worker_threads');
    const load = (name) => import(new URL(name, workerData.base).href);
    void (async () => {
      const { LostRows } = await load('lost-rows.ts');
      const { RowCodec } = await load('../core/rows.ts');
      const { SimulatedClock } = await load('../../testing/simulated-clock.ts');
      const { SimulatedDisk } = await load('../../test-doubles/simulated/simulated-disk.ts');
      const { SeededRandom } = await load('../../testing/seeded-random.ts');
      const random = new SeededRandom(1);
      const disk = new SimulatedDisk({ clock: new SimulatedClock(), random, latencyMs: 0 });
      const codec = new RowCodec();
      const tuple = [1, Buffer.alloc(workerData.rowBytes, 7)];
      const payload = codec.encode([{ kind: 'replace', space: 512, tuple }]);
      const batch = { term: 1, firstSequence: 1, rowCount: 1, payload };
      await new LostRows(disk.mount(), codec, new SimulatedClock()).keep([batch]);
      parentPort.postMessage(disk.peek('lost/1.xlog').length > workerData.rowBytes);
    })();`;
  const worker = new Worker(program, {
    eval: true,
    workerData: { base: import.meta.url, rowBytes },
    resourceLimits: { maxOldGenerationSizeMb: heapMb },
  });
  return new Promise((resolve, reject) => {
    worker.once('message', resolve);
    worker.once('error', reject);
  });
}

describe('the rows of deposed leaders', () => {
  it('are saved per term, merged with earlier truncations, and found after a restart', async () => {
    const disk = newDisk();
    const lost = new LostRows(disk.mount(), codec, new SimulatedClock());
    await lost.keep([batch(1, 5, [row(5), row(6)]), batch(2, 7, [row(7)])]);
    await lost.keep([batch(1, 3, [row(3), row(4)])]);
    assert.deepEqual(keptRows(disk, 1), [row(3), row(4), row(5), row(6)]);
    assert.deepEqual(keptRows(disk, 2), [row(7)]);

    const again = new LostRows(disk.mount(), codec, new SimulatedClock());
    await again.load();
    assert.deepEqual(again.issues(), lost.issues());
    assert.deepEqual(
      again.issues().map(({ message }) => message.slice(0, 16)),
      ['4 rows of term 1', '1 rows of term 2'],
    );
  });

  it('are reported as possibly acknowledged, because a forced promotion can discard such rows', async () => {
    const lost = new LostRows(newDisk().mount(), codec, new SimulatedClock());
    await lost.keep([batch(1, 5, [row(5)])]);
    assert.match(lost.issues()[0]?.message ?? '', /been acknowledged if the promotion was forced/);
  });

  it('are not saved if they change no data', async () => {
    const disk = newDisk();
    const lost = new LostRows(disk.mount(), codec, new SimulatedClock());
    await lost.keep([batch(1, 1, [{ kind: 'begin-term', leader: 'a' }])]);
    assert.deepEqual([lost.issues(), disk.names('lost')], [[], []]);
  });

  it('are saved in slices, between which other work runs', async () => {
    const disk = newDisk();
    let [nowMs, pauses] = [0, 0];
    const slow = { monotonicMs: () => nowMs++, sleep: () => Promise.resolve(pauses++) };
    const lost = new LostRows(disk.mount(), codec, slow as unknown as Clock);
    const rows = Array.from({ length: 100 }, (_, id) => row(id));
    const batches = rows.map((one, at) => batch(1, at + 2, [one]));
    await lost.keep([...batches, batch(1, 1, [{ kind: 'begin-term', leader: 'a' }]), ...batches]);
    assert.deepEqual([lost.count, keptRows(disk, 1).slice(1)], [100, rows]);
    assert.equal(pauses, 20);
  });

  it('can be saved with a small heap even if they are large', async () => {
    assert.equal(await keepInSmallHeap(32 << 20, 64), true);
  });
});

describe('a damaged file in lost/', () => {
  const origin = {
    runs: [{ term: 2, first: 1, last: 15 }],
    spaces: {},
    fields: {},
    migrations: '',
  };
  const batches = [10, 12, 14].map((first) => batch(2, first, [row(first), row(first + 1)]));

  async function loaded(disk: SimulatedDisk): Promise<LostRows> {
    const lost = new LostRows(disk.mount(), codec, new SimulatedClock());
    await lost.load();
    return lost;
  }

  for (const [at, { firstSequence: first }] of batches.entries()) {
    it(`counts the rows of batch ${at + 1}, also after the merge, until they are dismissed`, async () => {
      const disk = newDisk();
      await (await loaded(disk)).keep(batches, origin);
      assert.deepEqual((await loaded(disk)).unsaved.rows, []);
      const bytes = disk.peek('lost/2.xlog')!;
      bytes[validBatches(bytes)[at]!.end - 1]! ^= 1;
      const lost = await loaded(disk);
      const missing = [{ term: 2, first, last: first + 1 }];
      assert.deepEqual([lost.count, lost.unsaved.rows], [4, missing]);
      await lost.remove((await lost.files())[0]!);
      assert.deepEqual(disk.peek('lost/2.xlog.damaged'), bytes);
      const restarted = await loaded(disk);
      assert.deepEqual(restarted.unsaved.rows, missing);
      await restarted.unsaved.dismiss(missing);
      disk.plant('lost/2.xlog', bytes);
      assert.deepEqual((await loaded(disk)).unsaved.rows, []);
    });
  }

  it('is remembered from version 1 of unsaved.json', async () => {
    const disk = newDisk();
    const stored = '{"v":1,"rows":[{"term":2,"first":3,"last":4}],"dismissed":[]}';
    disk.plant('lost/unsaved.json', new TextEncoder().encode(stored));
    assert.deepEqual((await loaded(disk)).unsaved.rows, [{ term: 2, first: 3, last: 4 }]);
  });

  it('does not stop the start if the disk cannot read it', async () => {
    const disk = newDisk();
    await (await loaded(disk)).keep(batches, {
      ...origin,
      runs: [{ term: 2, first: 9, last: 15 }],
    });
    disk.files.get('lost/2.xlog')!.damage('unreadable', 800);
    assert.deepEqual((await loaded(disk)).unsaved.rows, [{ term: 2, first: 10, last: 15 }]);
  });
});
