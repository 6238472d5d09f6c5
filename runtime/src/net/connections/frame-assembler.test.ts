import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FrameAssembler } from './frame-assembler.ts';

const SIZE = 100_000;

function filled(byte: number): FrameAssembler {
  const assembler = new FrameAssembler();
  assembler.append(new Uint8Array(SIZE).fill(byte), 0, SIZE);
  return assembler;
}

describe('the buffer of a large frame', () => {
  it('serves one other connection once all of it was consumed', () => {
    const first = filled(1);
    const { bytes } = first;
    first.drop(SIZE - 1);
    assert.ok(filled(2).bytes !== bytes);
    first.drop(1);
    first.drop(0);
    assert.ok(filled(3).bytes === bytes);
    assert.ok(filled(4).bytes !== bytes);
  });

  it('stays intact if its connection closes while the frame is read', () => {
    const closed = filled(1);
    const { bytes } = closed;
    closed.clear();
    filled(2);
    assert.equal(bytes[0], 1);
  });
});
