/**
 * Fuzz targets for the parsers of WAL segments and snapshots. A damaged file usually fails its checksum, and then never
 * reaches the row parser. So in half of the inputs, the rows are corrupted before their checksum is computed. Any error
 * is acceptable for such rows, but the parser must not hang or exhaust memory.
 */
import assert from 'node:assert/strict';
import { MemoryEngine } from '../../runtime/src/storage/core/memory/memory-engine.ts';
import { PAYLOAD_HEADROOM, type TakenRows } from '../../runtime/src/storage/core/row-writer.ts';
import { RowCodec } from '../../runtime/src/storage/core/rows.ts';
import type { Disk } from '../../runtime/src/storage/disk.ts';
import {
  encodeBlock,
  encodeSnapshotEnd,
  encodeSnapshotHeader,
} from '../../runtime/src/storage/snapshot/core/snapshot-format.ts';
import { readSnapshot } from '../../runtime/src/storage/snapshot/snapshot-reader.ts';
import {
  encodeBatch,
  encodeHeader,
  joined,
  readSegment,
} from '../../runtime/src/storage/wal/core/log-format.ts';
import { mutate } from '../../runtime/src/test-doubles/fuzzing/mutate.ts';
import type { SeededRandom } from '../../runtime/src/testing/seeded-random.ts';
import type { Target } from './target.ts';

const START = { sequence: 1, checksum: 0 };

/** Returns two encoded batches of rows: one that creates a space, and one that changes the space. */
function sampleRows(): readonly [TakenRows, TakenRows] {
  const engine = new MemoryEngine();
  const schema = engine.begin();
  schema.createSpace('rows', {
    format: [
      { name: 'id', type: 'unsigned' },
      { name: 'text', type: 'string' },
      { name: 'more', type: 'any', isNullable: true },
    ],
  });
  schema.createIndex('rows', { name: 'pk', parts: ['id'] });
  schema.createIndex('rows', { name: 'text', parts: ['text', 'id'] });
  schema.commit();
  const created = engine.rows.take();
  const data = engine.begin();
  data.insert('rows', [1, 'one', { list: [1.5, null] }]);
  data.insert('rows', [70_000, 'two']);
  data.replace('rows', [1, 'again', Uint8Array.of(1, 2)]);
  data.delete('rows', [70_000]);
  data.commit();
  return [created, engine.rows.take()];
}

/** Reads rows as recovery and `tonearm log dump` do. */
class RowReader {
  readonly #codec = new RowCodec();
  readonly #schema: Uint8Array;
  #engine: MemoryEngine | undefined;
  #uses = 0;

  constructor(schema: TakenRows) {
    this.#schema = schema.payload;
  }

  accepts(payload: Uint8Array): boolean {
    const isDecoded = succeeds(() => this.#codec.decode(payload));
    // To save time, the fuzzer reuses a storage engine for 50 inputs, even after an error. A real instance would stop
    // at the first error.
    if (this.#engine === undefined || ++this.#uses % 50 === 0) {
      this.#engine = new MemoryEngine();
      this.#engine.apply(this.#schema);
    }
    const engine = this.#engine;
    return succeeds(() => engine.apply(payload)) && isDecoded;
  }
}

function succeeds(run: () => unknown): boolean {
  try {
    run();
    return true;
  } catch (error) {
    assert.ok(error instanceof Error);
    return false;
  }
}

/** Encodes sample rows as a file with `frame`, and corrupts either the rows beforehand or the file afterwards. */
function damage(
  samples: readonly [TakenRows, TakenRows],
  frame: (rows: TakenRows) => Uint8Array,
  random: SeededRandom,
): { readonly file: Uint8Array; readonly rows: Uint8Array } {
  const { payload, rowCount } = samples[random.chance(0.1) ? 0 : 1];
  const isInRows = random.chance(0.5);
  const rows = isInRows ? mutate(payload, random) : payload;
  const file = frame({ payload: rows, rowCount });
  return { file: isInRows ? file : mutate(file, random), rows };
}

export const wal: Target = (random) => {
  const samples = sampleRows();
  const reader = new RowReader(samples[0]);
  const frame = (rows: TakenRows): Uint8Array => {
    const first = encodeBatch({ ...rows, term: 1, firstSequence: 1 }, 0, 0);
    const next = { ...rows, term: 2, firstSequence: 1 + rows.rowCount };
    return joined([encodeHeader(START), first.bytes, encodeBatch(next, first.checksum, 1).bytes]);
  };
  return () => {
    const { file, rows } = damage(samples, frame, random);
    const { batches, end, fault } = readSegment(file, START);
    assert.ok(fault !== undefined || end === file.length);
    for (const { payload } of batches) assert.equal(Buffer.compare(payload, rows), 0);
    return batches.length > 0 && reader.accepts(rows) && fault === undefined;
  };
};

export const snapshot: Target = (random) => {
  const samples = sampleRows();
  const reader = new RowReader(samples[0]);
  const start = { term: 2, sequence: 9 };
  const header = encodeSnapshotHeader({ start, runs: [{ term: 2, first: 1, last: 9 }] });
  const frame = ({ payload, rowCount }: TakenRows): Uint8Array => {
    const roomy = joined([new Uint8Array(PAYLOAD_HEADROOM), payload]).subarray(PAYLOAD_HEADROOM);
    const block = encodeBlock(roomy, rowCount, header.checksum);
    const end = encodeSnapshotEnd(start, rowCount, block.checksum);
    return joined([header.bytes, block.bytes, end.bytes]);
  };
  return async () => {
    const { file, rows } = damage(samples, frame, random);
    const disk: Pick<Disk, 'size' | 'readPart'> = {
      size: async () => file.length,
      readPart: async (_path, offset, length) => {
        assert.ok(offset + length <= file.length, 'a read beyond the end allocates for nothing');
        return file.slice(offset, offset + length);
      },
    };
    const reading = await readSnapshot(disk as Disk, 'snapshot', {
      chunkBytes: random.pick([64, 4096]),
      onBlock: (payload) => assert.equal(Buffer.compare(payload, rows), 0),
    });
    return reading.kind === 'whole' && reader.accepts(rows);
  };
};
