import assert from 'node:assert/strict';
import { it } from 'node:test';
import { condenseChunks } from './condense-chunks.ts';
import type { Chunk } from './layout.ts';
import { followChain } from './wal-chain.ts';

const at = (sequence: number, term = 1) => ({ sequence, term });
const run = Array.from(
  { length: 21 },
  (_, n): Chunk => ({ key: String(n), from: at(n), to: at(n + 1), atMs: n, isNotable: false }),
);
const changed = (change: Partial<Chunk>): Chunk[] => run.with(10, { ...run[10]!, ...change });

for (const [name, chunks, kept] of [
  ['nothing special', run, '0 1 20'],
  ['a missing chunk', run.toSpliced(10, 1), '0 1 9 11 12 20'],
  ['a notable chunk', changed({ isNotable: true }), '0 1 9 10 11 12 20'],
  ['another term', changed({ to: at(11, 2) }), '0 1 9 10 11 12 20'],
  ['a wrong clock', changed({ atMs: 3_600_000 }), '0 1 9 10 11 12 20'],
  ['an overlap', changed({ to: at(15) }), '0 1 10 11 12 20'],
] as const) {
  it(`a condensed WAL with ${name} ends where the whole one does`, () => {
    const endOf = (listed: readonly Chunk[]) => ({
      ...followChain({ chunks: listed, head: undefined }, at(0)),
      chunks: [],
    });
    const condensed = condenseChunks(chunks);
    assert.equal(condensed.map(({ key }) => key).join(' '), kept);
    assert.deepEqual(endOf(condensed), endOf(chunks));
  });
}
