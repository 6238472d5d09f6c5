import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { SeededRandom } from '../../../../testing/seeded-random.ts';
import { RowWriter } from '../../row-writer.ts';
import { Arena } from './arena.ts';
import { MemoryBudget } from './memory-budget.ts';
import { PAGE_BYTES } from './size-classes.ts';

const random = new SeededRandom(1);
const source = Uint8Array.from({ length: 320 }, () => random.integer(256));
const view = new DataView(source.buffer);

/** Runs of every size up to 300 bytes, at each alignment, near the end of the source and at its very end. */
const runs = Array.from({ length: 300 }, (_, n) => n + 1).flatMap((size) =>
  [0, 1, 4, 5, 6, 7].map((after) => {
    const end = source.length - after;
    return { start: end - size, end };
  }),
);

function bytesOf(arena: Arena, handle: number): Uint8Array {
  const start = arena.startOf(handle);
  return arena.chunkOf(handle).slice(start, start + arena.sizeOf(handle));
}

describe('a tuple that is copied through a view', () => {
  it('is stored between two others without changing them', () => {
    const arena = new Arena(new MemoryBudget());
    for (const { start, end } of runs) {
      const store = (): number => arena.store(source, 0, end - start);
      const [before, hole, after] = [store(), store(), store()];
      arena.free(hole);
      assert.equal(arena.store(source, start, end, view), hole);
      assert.deepEqual(bytesOf(arena, hole), source.slice(start, end));
      for (const other of [before, after])
        assert.deepEqual(bytesOf(arena, other), source.slice(0, end - start));
    }
  });

  it('may end with the last byte of its page', () => {
    const arena = new Arena(new MemoryBudget());
    const size = 60;
    let last = 0;
    do last = arena.store(source, 1, 1 + size, view);
    while (arena.startOf(last) + size < PAGE_BYTES);
    const start = arena.startOf(last);
    const copy = arena.store(arena.chunkOf(last), start, start + size, arena.viewOf(last));
    assert.deepEqual(bytesOf(arena, copy), source.slice(1, 1 + size));
  });

  it('makes the same WAL rows and replies, also after their buffers were replaced', () => {
    const rows = [new RowWriter(), new RowWriter()] as const;
    const replies = [new MsgpackWriter(), new MsgpackWriter()] as const;
    // The first round outgrows the largest buffer that a `RowWriter` keeps.
    for (const round of [[...runs, ...runs, ...runs, ...runs], runs]) {
      for (const { start, end } of round) {
        rows[0].replace({ id: 512 }, source, start, end, view);
        rows[1].replace({ id: 512 }, source, start, end);
        replies[0].raw(source, start, end, view);
        replies[1].raw(source, start, end);
      }
      assert.deepEqual(rows[0].take(), rows[1].take());
      assert.deepEqual(replies[0].take(), replies[1].take());
    }
  });
});
