import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ChunkDecoder, decodeBytes, NOT_TEXT } from './text.ts';

describe('the text decoder', () => {
  it('names UTF-32 and damaged UTF-16 as the cause', () => {
    for (const hex of ['fffe000061000000', '0000feff00000061', '0000006100000062'])
      assert.equal(decodeBytes(Buffer.from(hex, 'hex')).problem, NOT_TEXT);
    const cut = Buffer.from('\uFEFFa\nb', 'utf16le').subarray(0, -1);
    assert.match(decodeBytes(cut).problem ?? '', /UTF-16LE is damaged at line 2/);
  });

  it('accepts a U+FFFD that is validly encoded', () => {
    assert.deepEqual(decodeBytes(Buffer.from('a\uFFFD')), { text: 'a\uFFFD', problem: undefined });
  });

  it('finds the same invalid bytes wherever a chunk ends', () => {
    for (const [encoding, bytes] of [
      ['utf-8', Buffer.concat([Buffer.from('\uFEFF5 €\n😀\ncaf'), Buffer.from('é\n', 'latin1')])],
      ['utf-16le', Buffer.from('\uFEFF5 €\n😀\ncaf\uD800\n', 'utf16le')],
    ] as const)
      for (let end = 0; end <= bytes.length; end++) {
        const decoder = new ChunkDecoder(encoding);
        const text =
          decoder.decode(bytes.subarray(0, end), false) + decoder.decode(bytes.subarray(end), true);
        assert.deepEqual([text, decoder.invalidLine], ['5 €\n😀\ncaf\uFFFD\n', 3], `${end}`);
      }
  });
});
