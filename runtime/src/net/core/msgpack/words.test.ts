import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SeededRandom } from '../../../testing/seeded-random.ts';
import { compareWords, copyWords, WORD_BYTES } from './words.ts';

const random = new SeededRandom(1);
const randomBytes = (length: number): Uint8Array =>
  Uint8Array.from({ length }, () => random.integer(256));
const viewOf = ({ buffer }: Uint8Array): DataView => new DataView(buffer);

/** Calls `check` for every size up to 40 bytes, and for all alignments of two runs. */
function forEachRun(check: (size: number, a: number, b: number) => void): void {
  for (let size = WORD_BYTES; size <= 40; size++)
    for (let a = 0; a < WORD_BYTES; a++) for (let b = 0; b < WORD_BYTES; b++) check(size, a, b);
}

describe('runs of words', () => {
  it('are copied without touching other bytes, also at the end of a buffer', () => {
    forEachRun((size, start, at) => {
      for (const after of [0, 5]) {
        const [from, to] = [randomBytes(start + size + after), randomBytes(at + size + after)];
        const expected = to.slice();
        expected.set(from.subarray(start, start + size), at);
        copyWords(viewOf(from), start, start + size, viewOf(to), at);
        assert.deepEqual(to, expected);
      }
    });
  });

  it('compare as their bytes do, wherever the first difference is', () => {
    forEachRun((size, a, b) => {
      const left = randomBytes(a + size);
      const right = randomBytes(b + size + random.pick([0, 5]));
      for (let shared = 0; shared <= size; shared++) {
        right.set(left.subarray(a, a + shared), b);
        const expected = Buffer.compare(left.subarray(a), right.subarray(b, b + size));
        assert.equal(compareWords(viewOf(left), a, viewOf(right), b, size), expected);
      }
    });
  });
});
