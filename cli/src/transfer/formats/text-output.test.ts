import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EncodedValue, encode } from '@tonearm/runtime/internal/wire';
import * as fc from 'fast-check';
import type { Field } from '../fields.ts';
import { guard, lineOf } from './csv-records.ts';
import { csvWriter } from './csv-text.ts';
import { jsonLine } from './json-text.ts';

const fields: readonly Field[] = ['a', 'b'].map((name) => ({
  name,
  type: 'string',
  isNullable: true,
}));
const space = { name: 'pair', fields, sequenceField: undefined };

const piece = fc.oneof(
  fc.constantFrom('a', 'é', 'я', '語', '😀', 'NULL', '\\N', 'x'.repeat(40), 'x'.repeat(300)),
  fc.constantFrom(...Array.from(' \t\r\n\v\0"\'\\,;|=+-@§→＝\u00a0\u1680\u2028\u3000\ufeff\ufffd')),
  fc.string({ unit: 'binary', maxLength: 2 }),
);
const text = fc.array(piece, { maxLength: 3 }).map((pieces) => pieces.join(''));

describe('the strings of an export', () => {
  it('are quoted and guarded in CSV as any other cell is, whatever the delimiter', async () => {
    const delimiters = fc.constantFrom(',', '\t', '|', ' ', 'a', '§', '→', '😀');
    await fc.assert(
      fc.property(text, text, delimiters, (a, b, delimiter) => {
        const written = csvWriter(space, delimiter, false).lines([encode([a, b])]);
        assert.equal(
          written.toString(),
          lineOf([guard(a), guard(b)], { delimiter, quoting: 'csv' }),
        );
      }),
      { numRuns: 2000 },
    );
  });

  it('are written in JSON as `JSON.stringify` writes them', async () => {
    await fc.assert(
      fc.property(text, text, (a, b) => {
        assert.equal(jsonLine(fields, encode([a, b]), []), `${JSON.stringify({ a, b })}\n`);
      }),
      { numRuns: 1000 },
    );
  });

  it('are not copied if they are not UTF-8', () => {
    const row = encode(['a', new EncodedValue(Uint8Array.of(0xa2, 0x61, 0xff))]);
    assert.equal(jsonLine(fields, row, []), '{"a":"a","b":{"$msgpack":"omH/"}}\n');
    assert.throws(() => csvWriter(space, ',', false).lines([row]), /exact value of "b" in row 1/);
  });
});
