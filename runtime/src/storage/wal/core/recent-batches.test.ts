import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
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
});
