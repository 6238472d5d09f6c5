import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { compiledIfPlain } from '../../contract/parsing/plain-schemas.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { encodeValue } from './function-values.ts';
import { routeInput, takeInput } from './routed-input.ts';

describe('encodeValue', () => {
  it('omits undefined properties from maps of every size', () => {
    for (let size = 0; size < 40; size++) {
      const entries = Array.from({ length: size }, (_, at) => [`k${at}`, at % 3 || undefined]);
      const defined = entries.filter(([, value]) => value !== undefined);
      const expected = encode([Object.fromEntries(defined), 1]);
      assert.deepEqual(encodeValue([Object.fromEntries(entries), 1], 'input'), expected);
    }
  });

  it('shortens the header of a huge map that has undefined properties', () => {
    const entries = Array.from({ length: 2 ** 16 }, (_, at) => [
      `k${at}`,
      at < 20 ? at : undefined,
    ]);
    const expected = encode(Object.fromEntries(entries.slice(0, 20)) as Record<string, number>);
    assert.deepEqual(encodeValue(Object.fromEntries(entries), 'input'), expected);
  });

  it('runs a getter once, in maps of every size', () => {
    for (let size = 0; size < 40; size++) {
      let runs = 0;
      const value = Object.fromEntries(Array.from({ length: size }, (_, at) => [`k${at}`, at]));
      Object.defineProperty(value, 'lazy', { enumerable: true, get: () => ++runs });
      encodeValue(value, 'input');
      assert.equal(runs, 1);
    }
  });

  it('names the path of a value that cannot be sent', () => {
    const value = { lines: [1, { ok: 1, at: new Date(0) }] };
    assert.throws(() => encodeValue(value, 'input'), { field: 'lines[1].at' });
  });
});

describe('a plain schema', () => {
  it('has no callback or default at any depth', () => {
    const nested = (part: z.ZodType): z.ZodType =>
      z.strictObject({ items: z.array(z.union([z.null(), z.record(z.string(), part)])).min(1) });
    assert.notEqual(compiledIfPlain(nested(z.int().min(1).optional())), undefined);
    const text = z.string();
    for (const part of [
      text.default(''),
      text.refine(Boolean),
      text.transform(Number),
      text.trim(),
    ])
      assert.equal(compiledIfPlain(nested(part)), undefined);
    const tree: z.ZodType = z.object({
      get children() {
        return z.array(tree);
      },
    });
    assert.equal(compiledIfPlain(tree), undefined);
  });

  it('is parsed once for the router and the first run', () => {
    const schema = z.object({ id: z.string() });
    const bytes = encodeValue({ id: 'ada' }, 'input');
    const routed = routeInput(schema, bytes);
    assert.equal(takeInput(schema, bytes), routed);
    const again = takeInput(schema, bytes);
    assert.notEqual(again, routed);
    assert.deepEqual(again, routed);
  });
});
