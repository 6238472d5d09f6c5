import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SeededRandom } from '../../../testing/seeded-random.ts';
import type { Batch } from './log-format.ts';
import { PayloadChunks, type StoredPayload } from './payload-chunks.ts';
import { RecentBatches } from './recent-batches.ts';

function add(recent: RecentBatches, first: number, last: number, payloadBytes: number): void {
  const payload = new Uint8Array(payloadBytes);
  for (let firstSequence = first; firstSequence <= last; firstSequence++)
    recent.add({ term: 1, firstSequence, rowCount: 1, payload });
}

function rowsAfter(recent: RecentBatches, sequence: number): number[] | undefined {
  return recent.behind(sequence, 1e6)?.map(({ firstSequence }) => firstSequence);
}

describe('RecentBatches', () => {
  it('counts the memory of small batches, and not only their payload', () => {
    const recent = new RecentBatches(100_000);
    add(recent, 1, 1000, 10);
    assert.deepEqual(
      [rowsAfter(recent, 600)?.length, rowsAfter(recent, 800)?.length],
      [undefined, 200],
    );
  });

  it('keeps the last batch, however large', () => {
    const recent = new RecentBatches(100);
    add(recent, 1, 2, 1000);
    assert.deepEqual([rowsAfter(recent, 0), rowsAfter(recent, 1)], [undefined, [2]]);
  });

  it('stops growing under a light load, long before it is full', () => {
    const recent = new RecentBatches(1e9);
    const bytes = Array.from({ length: 300 }, (_, round) => {
      recent.age();
      add(recent, 2 * round + 1, 2 * round + 2, 10);
      return recent.bytes;
    });
    assert.equal(bytes[299], bytes[150]);
    assert.equal(rowsAfter(recent, 400)?.length, 200);
    for (let round = 0; round < 200; round++) recent.age();
    assert.deepEqual([rowsAfter(recent, 598), rowsAfter(recent, 599)], [undefined, [600]]);
  });

  it('reuses the room of truncated batches', () => {
    const recent = new RecentBatches(35_000);
    add(recent, 1, 100, 10_000);
    recent.truncate(98);
    assert.deepEqual(rowsAfter(recent, 97), [98]);
    add(recent, 99, 100, 10_000);
    assert.deepEqual(rowsAfter(recent, 97), [98, 99, 100]);
  });

  it('returns the bytes that it was given, which stay the same after their eviction', () => {
    const random = new SeededRandom(1);
    const recent = new RecentBatches(40_000);
    const log: Batch[] = [];
    const reads: (readonly [readonly Batch[], readonly Batch[]])[] = [];
    for (let step = 0; step < 6000; step++) {
      const length = 1 + random.integer(random.chance(0.003) ? 50_000 : 700);
      const payload = Uint8Array.from({ length }, (_, at) => step + at * (step >> 8));
      log.push({ term: 1, firstSequence: log.length + 1, rowCount: 1, payload });
      recent.add(log.at(-1)!);
      const sequence = Math.max(0, log.length - random.integer(70));
      if (random.chance(0.01)) {
        recent.truncate(sequence);
        log.length = sequence;
      }
      if (!random.chance(0.05)) continue;
      const found = recent.behind(sequence, 1e6);
      if (found !== undefined) reads.push([found, log.slice(sequence)]);
      const all = recent.allBehind(0);
      reads.push([all, log.slice(log.length - all.length)]);
    }
    assert.ok(reads.flatMap(([found]) => found).length > 10_000);
    for (const [found, expected] of reads) assert.deepEqual(found, expected);
  });
});

describe('PayloadChunks', () => {
  it('needs no new buffers while as much is released as is stored', () => {
    const chunks = new PayloadChunks(64_000);
    const kept: StoredPayload[] = [];
    const buffers = new Set<ArrayBufferLike>();
    for (let step = 0; step < 5000; step++) {
      const stored = { payload: new Uint8Array(500), chunk: undefined };
      chunks.store(stored);
      buffers.add(stored.payload.buffer);
      if (kept.push(stored) > 128) chunks.release(kept.shift()!);
    }
    assert.equal(buffers.size, 9);
  });
});
