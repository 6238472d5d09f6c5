import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { MsgpackWriter } from './encode.ts';
import { OWN_BYTES_MAX, POOL_BYTES_MAX } from './spare-buffers.ts';

/** Returns a writer whose output is a byte `mark`, and then more of them than a connection keeps room for. */
function overflowing(mark: number): MsgpackWriter {
  const writer = new MsgpackWriter(1024, true);
  writer.uint(mark);
  writer.raw(new Uint8Array(OWN_BYTES_MAX).fill(mark), 0, OWN_BYTES_MAX);
  return writer;
}

describe('the pool of output buffers', () => {
  it('lends a buffer to one writer at a time', () => {
    const first = overflowing(1);
    const { bytes } = first;
    first.clear();
    const [second, third] = [overflowing(2), overflowing(3)];
    first.uint(2 ** 20);
    assert.ok(second.bytes === bytes && third.bytes !== bytes);
    assert.ok(second.bytes.subarray(0, second.length).every((byte) => byte === 2));
    assert.deepEqual([...first.take()], [0xce, 0, 0x10, 0, 0]);
  });

  it('gets a buffer back from the writer that has taken it over', () => {
    const [held, out] = [overflowing(1), new MsgpackWriter(1024, true)];
    const { bytes } = held;
    out.swap(held);
    held.clear();
    assert.ok(out.bytes === bytes && overflowing(2).bytes !== bytes);
    out.clear();
    assert.ok(out.bytes !== held.bytes && overflowing(3).bytes === bytes);
  });

  it('keeps a bounded amount of memory, however many connections have needed some', () => {
    const burst = (): MsgpackWriter[] => Array.from({ length: 20 }, () => overflowing(1));
    const writers = burst();
    const before = new Set(writers.map(({ bytes }) => bytes));
    for (const writer of writers) writer.clear();
    assert.ok(writers.every(({ bytes }) => bytes.length <= OWN_BYTES_MAX));
    const reused = burst().filter(({ bytes }) => before.has(bytes));
    assert.equal(
      reused.reduce((sum, { bytes }) => sum + bytes.length, 0),
      POOL_BYTES_MAX,
    );
  });
});
