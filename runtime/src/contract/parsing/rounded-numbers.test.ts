import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { bigIntegerSchema, decimalSchema } from '../../roles/api/index.ts';
import { integerInText, isRounded } from './number-texts.ts';
import { findRounded, mayHaveRoundedNumbers, parseNotingRounded } from './rounded-numbers.ts';

const LONG = '250.000000000000000001';
const BIG = '9007199254740993';

function placeIn(schema: z.ZodType, json: string): string | undefined {
  return findRounded(z.object({ a: schema }), parseNotingRounded(`{"a":${json}}`))?.path.join('.');
}

describe('rounded numbers', () => {
  it('are told from those that are only written differently', () => {
    for (const text of [LONG, BIG, `-${BIG}.0`, '1e-400', '1E400', '0.10000000000000001', '1e23'])
      assert.deepEqual([isRounded(text), mayHaveRoundedNumbers(`[ ${text}]`)], [true, true], text);
    for (const text of ['250.000000000000000000', '25e1', '-0.0', '0.30000000000000004', '1e20'])
      assert.deepEqual([isRounded(text), mayHaveRoundedNumbers(text)], [false, false], text);
    assert.deepEqual(['-9.007199254740993e15', '1.50', '1e21'].map(integerInText), [
      -BigInt(BIG),
      undefined,
      undefined,
    ]);
  });

  it('are found wherever a decimal or a large integer would take them', () => {
    const tree: z.ZodType = z.lazy(() => z.union([decimalSchema, z.array(tree)]));
    for (const [schema, json, place] of [
      [decimalSchema.nullish(), LONG, 'a'],
      [decimalSchema.transform(String), '1e-400', 'a'],
      [z.preprocess((given) => given, decimalSchema), LONG, 'a'],
      [
        z.record(z.string(), z.tuple([z.number()], decimalSchema)),
        `{"k":[${LONG},${LONG}]}`,
        'a.k.1',
      ],
      [z.object({}).and(z.object({ b: decimalSchema })), `{"b":${LONG}}`, 'a.b'],
      [tree, `[1,[${LONG}]]`, 'a.1.0'],
      [z.union([z.int(), decimalSchema]), '0.10000000000000001', 'a'],
      [bigIntegerSchema, LONG, 'a'],
      [z.coerce.bigint(), '1152921504606847000', 'a'],
      [z.union([z.number(), bigIntegerSchema]), BIG, 'a'],
    ] as const)
      assert.equal(placeIn(schema, json), place, json);
  });

  it('are left to a schema that takes a double', () => {
    const kinds = z.discriminatedUnion('kind', [
      z.object({ kind: z.literal('price'), of: decimalSchema }),
      z.object({ kind: z.literal('ratio'), of: z.number() }),
    ]);
    assert.equal(placeIn(kinds, `{"kind":"price","of":${LONG}}`), 'a.of');
    for (const [schema, json] of [
      [kinds, `{"kind":"ratio","of":${LONG}}`],
      [z.number(), BIG],
      [z.unknown(), `[${BIG}]`],
      [z.object({}), `{"dropped":${LONG}}`],
      [z.union([z.number(), decimalSchema]), LONG],
      [z.union([decimalSchema, z.number()]), '0.12345678901234567891'],
      [z.union([z.number(), bigIntegerSchema]), '1152921504606847000'],
    ] as const)
      assert.equal(placeIn(schema, json), undefined, json);
  });

  it('are forgotten once the application has replaced them', () => {
    const body = parseNotingRounded(`{"a":${LONG}}`) as { a: number };
    body.a = 7;
    assert.equal(findRounded(z.object({ a: decimalSchema }), body), undefined);
  });
});
