import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { PAYLOAD_HEADROOM } from '../core/row-writer.ts';
import type { Disk } from '../disk.ts';
import { SnapshotCheck, type SnapshotReading } from './core/snapshot-check.ts';
import { encodeBlock, encodeSnapshotEnd, encodeSnapshotHeader } from './core/snapshot-format.ts';
import { type ReadSnapshotOptions, readSnapshot } from './snapshot-reader.ts';

const header = { start: { term: 2, sequence: 9 }, runs: [{ term: 2, first: 1, last: 9 }] };
const end = { term: 2, sequence: 12 };
/** The block of 24 bytes is as long as an end block. Each payload is filled with its own size. */
const SIZES = [5, 24, 80, 9];
const ROWS = 3000;

function partsOf(sizes = SIZES, rowCount = ROWS * sizes.length): Uint8Array[] {
  let last = encodeSnapshotHeader(header);
  const parts = [last.bytes];
  for (const size of sizes) {
    const payload = new Uint8Array(PAYLOAD_HEADROOM + size).fill(size).subarray(PAYLOAD_HEADROOM);
    last = encodeBlock(payload, ROWS, last.checksum);
    parts.push(last.bytes);
  }
  return [...parts, encodeSnapshotEnd(end, rowCount, last.checksum).bytes];
}

const FILE = new Uint8Array(Buffer.concat(partsOf()));
const STARTS = partsOf().map((_, index, all) => Buffer.concat(all.slice(0, index)).length);
const WHOLE = {
  kind: 'whole',
  snapshot: { ...header, end, blocks: 4, rowCount: 4 * ROWS, bytes: FILE.length },
};

function read(file: Uint8Array, options: ReadSnapshotOptions): Promise<SnapshotReading> {
  const disk: Pick<Disk, 'size' | 'readPart'> = {
    size: async () => file.length,
    async readPart(_path, offset, length, into) {
      assert.ok(into !== undefined && offset + length <= file.length);
      into.set(file.subarray(offset, offset + length));
      return into;
    },
  };
  return readSnapshot(disk as Disk, 'snapshot', options);
}

function download(file: Uint8Array, size: number, check = new SnapshotCheck()): SnapshotReading {
  for (let at = 0; at < file.length; at += size) {
    const piece = new Uint8Array(file.subarray(at, at + size));
    check.add(piece);
    piece.fill(0);
  }
  return check.reading;
}

async function faultOf(file: Uint8Array): Promise<{ offset: number; reason: string }> {
  const small = await read(file, { chunkBytes: 100 });
  assert.equal(small.kind, 'faulty');
  assert.deepEqual(await read(file, { chunkBytes: 100, pause: async () => undefined }), small);
  const reading = await read(file, {});
  assert.deepEqual(download(file, 17), reading);
  assert.ok(reading.kind === 'faulty');
  return reading.fault;
}

describe('verifying a snapshot', () => {
  it('accepts pieces of any size, and keeps no view of them', () => {
    for (let size = 1; size <= FILE.length; size++) assert.deepEqual(download(FILE, size), WHOLE);
  });

  it('passes each block on once, whatever the size of a chunk', async () => {
    for (let chunkBytes = 48; chunkBytes <= FILE.length; chunkBytes++) {
      const blocks: Uint8Array[] = [];
      const onBlock = (payload: Uint8Array): void => void blocks.push(payload.slice());
      // A reader that can pause also reads ahead.
      const ahead = chunkBytes % 2 === 0 ? { pause: async () => undefined } : {};
      assert.deepEqual(await read(FILE, { chunkBytes, onBlock, ...ahead }), WHOLE);
      assert.deepEqual(
        blocks,
        SIZES.map((size) => new Uint8Array(size).fill(size)),
      );
    }
  });

  it('pauses between the blocks of one chunk, once it has passed on enough rows', async () => {
    const seen: (number | 'pause')[] = [];
    const onBlock = (payload: Uint8Array): void => void seen.push(payload.length);
    const pause = async (): Promise<void> => void seen.push('pause');
    assert.deepEqual(await read(FILE, { onBlock, pause }), WHOLE);
    assert.deepEqual(seen, [5, 24, 'pause', 80, 9, 'pause']);
  });

  it('locates every damaged byte and every cut, and can go on from the intact part', async () => {
    for (const [at, byte] of FILE.entries()) {
      for (const file of [FILE.with(at, byte ^ (1 << (at % 8))), FILE.subarray(0, at)]) {
        const { offset } = await faultOf(file);
        assert.equal(
          offset,
          STARTS.findLast((start) => start <= at),
        );
        const check = new SnapshotCheck();
        await read(file, { check });
        check.rewind();
        assert.deepEqual(download(FILE.subarray(check.verifiedBytes), 50, check), WHOLE);
      }
    }
  });

  it('rejects intact parts that do not belong together', async () => {
    const cases: readonly (readonly [Uint8Array[], RegExp])[] = [
      [partsOf().toSpliced(1, 1), /incomplete or damaged/],
      [[...partsOf([6]).slice(0, 2), ...partsOf().slice(2)], /incomplete or damaged/],
      [partsOf(SIZES, 1), /row count/],
      [[FILE, Uint8Array.of(0)], /after the end block/],
    ];
    for (const [parts, reason] of cases)
      assert.match((await faultOf(Buffer.concat(parts))).reason, reason);
  });
});
