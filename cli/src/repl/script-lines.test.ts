import assert from 'node:assert/strict';
import { PassThrough, Readable } from 'node:stream';
import { describe, it } from 'node:test';
import { scriptLines } from './script-lines.ts';

function linesOf(bytes: Buffer, unfinished = ''): Promise<string[]> {
  const chunks = Readable.from([...bytes].map((byte) => Buffer.of(byte)));
  return Readable.from(scriptLines(chunks, () => unfinished)).toArray() as Promise<string[]>;
}

describe('a script for the console', () => {
  it('is read from UTF-8 and UTF-16, with a byte order mark and CRLF', async () => {
    for (const encoding of ['utf8', 'utf16le'] as const)
      assert.deepEqual(await linesOf(Buffer.from('\uFEFF"5 €"\r\n2\r\n', encoding)), [
        '"5 €"',
        '2',
      ]);
  });

  it('yields a line before the pipe ends', async () => {
    const pipe = new PassThrough();
    const lines = scriptLines(pipe, () => '');
    pipe.write('1\n');
    assert.equal((await lines.next()).value, '1');
    pipe.end();
    assert.equal((await lines.next()).done, true);
  });

  it('stops at invalid bytes in code, and only warns about those in a comment', async (test) => {
    for (const code of ['save("café")', 'save("http://café")', 'save(`/* café`)'])
      await assert.rejects(linesOf(Buffer.from(`1\n${code}\n`, 'latin1')), /not UTF-8.* line 2/);
    await assert.rejects(linesOf(Buffer.from('// café\n', 'latin1'), 'save(`\n'), /not UTF-8/);
    await assert.rejects(linesOf(Buffer.from('0000feff00000031', 'hex')), /UTF-32/);
    const write = test.mock.method(process.stderr, 'write', () => true);
    assert.equal((await linesOf(Buffer.from('save("a") // café\n2', 'latin1'))).length, 2);
    assert.match(String(write.mock.calls[0]?.arguments[0]), /Warning: a comment .* line 1/);
    assert.equal((await linesOf(Buffer.from('café */ 1', 'latin1'), '/*\n')).length, 1);
  });
});
