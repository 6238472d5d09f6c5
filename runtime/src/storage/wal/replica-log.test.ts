import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterError } from '../../foundation/errors.ts';
import { crc32 } from '../../foundation/node/native-bytes.ts';
import { SimulatedDisk } from '../../test-doubles/simulated/simulated-disk.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import type { Batch } from './core/log-format.ts';
import { type LogMode, ReplicaLog } from './replica-log.ts';

function newDisk(seed = 1): SimulatedDisk {
  return new SimulatedDisk({
    clock: new SimulatedClock(),
    random: new SeededRandom(seed),
    latencyMs: 0,
  });
}

interface OpenOptions {
  readonly sameBoot?: boolean;
  readonly mode?: LogMode;
}

async function openLog(
  disk: SimulatedDisk,
  { sameBoot = true, mode = 'fsync' }: OpenOptions = {},
): Promise<{ readonly log: ReplicaLog; readonly found: readonly Batch[] }> {
  const found: Batch[] = [];
  const log = new ReplicaLog({ disk: disk.mount(), mode, segmentBytes: 200, recentBytes: 2100 });
  const slices = { clock: new SimulatedClock(), sliceMs: 5, pauseRatio: 0 };
  await log.open({ sameBoot }, (batch) => found.push(plain(batch)), slices);
  return { log, found };
}

function plain({ term, firstSequence, rowCount, payload }: Batch): Batch {
  return { term, firstSequence, rowCount, payload };
}

/** Generates batches of one to three rows, with a new term every four batches. */
function batches(count: number, firstTerm = 1): readonly Batch[] {
  let firstSequence = 1;
  return Array.from({ length: count }, (_, index) => {
    const rowCount = 1 + (index % 3);
    const term = firstTerm + (index >> 2);
    const payload = new Uint8Array(20).fill(index);
    const batch = { term, firstSequence, rowCount, payload };
    firstSequence += rowCount;
    return batch;
  });
}

async function filled(count: number, mode: LogMode = 'fsync'): Promise<SimulatedDisk> {
  const disk = newDisk();
  const { log } = await openLog(disk, { mode });
  for (const batch of batches(count)) await log.append([batch]);
  return disk;
}

/** Rewrites the version in a segment's header, as a release with another format would write it. */
function plantVersion(disk: SimulatedDisk, file: string, version: number): void {
  const bytes = disk.peek(file)!.slice();
  const view = new DataView(bytes.buffer);
  view.setUint32(8, version);
  view.setUint32(24, crc32(bytes.subarray(0, 24)));
  disk.plant(file, bytes);
}

function copyOf(disk: SimulatedDisk): SimulatedDisk {
  const copy = newDisk();
  for (const name of disk.names('log')) copy.plant(`log/${name}`, disk.peek(`log/${name}`)!);
  return copy;
}

describe('ReplicaLog', () => {
  it('replays the appended batches across several segments', async () => {
    const disk = await filled(12);
    assert.ok(disk.names('log').length > 2);
    assert.deepEqual((await openLog(disk)).found, batches(12));
  });

  it('returns the batches after any position, from memory and from files', async () => {
    const disk = await filled(12);
    const { log } = await openLog(disk);
    for (const batch of batches(12)) {
      const [first] = (await log.behind(batch.firstSequence - 1, 1)) ?? [];
      assert.deepEqual(first, batch);
    }
    assert.deepEqual(await log.behind(log.end.sequence, 1), []);
    assert.deepEqual(await log.allBehind(0), batches(12));
  });

  it('returns the rows that a segment gained between a read and its end', async () => {
    const log = new ReplicaLog({
      ...{ disk: newDisk().mount(), mode: 'write' },
      ...{ segmentBytes: 400, recentBytes: 0 },
    });
    const all = batches(16);
    for (const batch of all.slice(0, 2)) await log.append([batch]);
    assert.deepEqual(await log.behind(0, 1000), all.slice(0, 2));
    const read = log.end.sequence;
    for (const batch of all.slice(2)) await log.append([batch]);
    assert.deepEqual(await log.behind(read, 1), [all[2]]);
    assert.deepEqual(await log.allBehind(0), all);
  });

  it('reads a growing segment once for a lagging reader, and then frees it', async (t) => {
    const disk = newDisk().mount();
    const { mock } = t.mock.method(disk, 'read');
    const log = new ReplicaLog({ disk, mode: 'write', segmentBytes: 1e6, recentBytes: 0 });
    const all = batches(16);
    await log.append(all.slice(0, 8));
    for (const [index, batch] of all.slice(0, 8).entries()) {
      assert.deepEqual(await log.behind(batch.firstSequence - 1, 1), [batch]);
      await log.append(all.slice(8 + index, 9 + index));
    }
    assert.equal(mock.callCount(), 1);
    await log.behind(0, 1);
    assert.equal(mock.callCount(), 2);
  });

  it('leaves zeros only at the end of the last segment, also after a truncation', async () => {
    const disk = newDisk();
    const { log } = await openLog(disk);
    const padded = (): string[] =>
      [...disk.files].flatMap(([path, file]) => (file.size > file.bytes.length ? [path] : []));
    for (const batch of batches(7)) await log.append([batch]);
    assert.deepEqual(padded(), [log.segments.at(-1)!.path]);
    await log.truncate(1);
    assert.deepEqual(padded(), []);
  });

  it('keeps every synced batch, and invents none, however a power cut tears the rest', async () => {
    const all = batches(12);
    for (let seed = 1; seed <= 200; seed++) {
      const disk = newDisk(seed);
      const { log } = await openLog(disk);
      const synced = seed % all.length;
      for (const [at, batch] of all.entries()) {
        await log.makeRoom();
        log.write([batch]);
        if (at < synced) await log.committed();
      }
      disk.crash();
      const { found } = await openLog(disk, { sameBoot: false });
      assert.deepEqual(found, all.slice(0, Math.max(synced, found.length)), `seed ${seed}`);
    }
  });

  it('continues from the last complete batch if its last segment is cut at any byte', async () => {
    const disk = await filled(7);
    const last = `log/${disk.names('log').at(-1)!}`;
    const bytes = disk.peek(last)!;
    for (let size = 0; size <= bytes.length; size++) {
      const torn = copyOf(disk);
      torn.plant(last, bytes.slice(0, size));
      const { log, found } = await openLog(torn);
      assert.deepEqual(found, batches(7).slice(0, found.length));
      const next: Batch = {
        term: 9,
        firstSequence: log.end.sequence + 1,
        rowCount: 1,
        payload: new Uint8Array(1),
      };
      await log.append([next]);
      assert.deepEqual((await openLog(torn)).found, [...found, next]);
    }
  });

  it('refuses to start when rows that were durable cannot be read, naming the file', async () => {
    const disk = await filled(12);
    const first = `log/${disk.names('log')[0]!}`;
    const bytes = disk.peek(first)!.slice();
    bytes[60]! ^= 1;
    disk.plant(first, bytes);
    await assert.rejects(
      openLog(disk, { sameBoot: false }),
      (error) => error instanceof ClusterError && error.details?.['path'] === first,
    );
  });

  it('refuses to start if several segments are cut short without a reboot', async () => {
    const disk = await filled(12);
    for (const name of disk.names('log'))
      disk.plant(`log/${name}`, disk.peek(`log/${name}`)!.slice(0, 50));
    await assert.rejects(openLog(disk), /a later segment follows/);
  });

  it('refuses to start if a segment is missing', async () => {
    const disk = await filled(12);
    const names = disk.names('log');
    const view = disk.mount();
    await view.remove(`log/${names[1]!}`);
    await assert.rejects(openLog(disk, { sameBoot: false }), ClusterError);
  });

  for (const [which, index] of [
    ['first', 0],
    ['last', -1],
  ] as const) {
    it(`refuses to start if the ${which} segment has a later version, and leaves it unchanged`, async () => {
      const disk = await filled(12);
      const name = disk.names('log').at(index)!;
      plantVersion(disk, `log/${name}`, 2);
      // The segment is also cut short, so that it has no readable batch, like a real segment of another format.
      disk.plant(`log/${name}`, disk.peek(`log/${name}`)!.slice(0, 40));
      const before = copyOf(disk);
      await assert.rejects(openLog(disk, { sameBoot: false }), (error) => {
        assert.ok(error instanceof ClusterError);
        assert.equal(error.code, 'STORAGE_FAILED');
        assert.match(error.message, new RegExp(`log/${name} .* version 2, .* later release`));
        return true;
      });
      assert.deepEqual(disk.names('log'), before.names('log'));
      assert.deepEqual(disk.peek(`log/${name}`), before.peek(`log/${name}`));
    });
  }

  it('refuses to start if a segment of a later version follows a torn one, and keeps both', async () => {
    const disk = await filled(12, 'write');
    const [torn, later, ...rest] = disk.names('log').map((name) => `log/${name}`);
    disk.plant(torn!, disk.peek(torn!)!.slice(0, -1));
    plantVersion(disk, later!, 2);
    disk.plant(later!, disk.peek(later!)!.slice(0, 40));
    for (const file of rest) await disk.mount().remove(file);
    await assert.rejects(openLog(disk, { mode: 'write' }), /version 2/);
    assert.deepEqual(disk.names('log').length, 2);
  });

  it('truncates at a gap that a machine crash can explain, if nothing after it was synced', async () => {
    const disk = await filled(12, 'write');
    const first = `log/${disk.names('log')[0]!}`;
    disk.plant(first, disk.peek(first)!.slice(0, -1));
    await assert.rejects(openLog(copyOf(disk), { mode: 'write', sameBoot: true }), ClusterError);
    const { found } = await openLog(disk, { mode: 'write', sameBoot: false });
    assert.deepEqual(found, batches(12).slice(0, found.length));
    assert.deepEqual(disk.names('log').length, 1);
  });

  it('can be truncated after any batch, and continues in a new term', async () => {
    const all = batches(12);
    for (let kept = 0; kept <= all.length; kept++) {
      const disk = await filled(12);
      const { log } = await openLog(disk);
      const sequence = (all[kept]?.firstSequence ?? log.end.sequence + 1) - 1;
      await log.truncate(sequence);
      const next = {
        term: 9,
        firstSequence: sequence + 1,
        rowCount: 2,
        payload: new Uint8Array(3),
      };
      await log.append([next]);
      assert.deepEqual(log.end, { term: 9, sequence: sequence + 2 });
      assert.deepEqual((await openLog(disk)).found, [...all.slice(0, kept), next]);
    }
  });
});
