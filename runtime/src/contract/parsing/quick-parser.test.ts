import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { quickParserOf } from './quick-parser.ts';

const ODD_VALUES = [undefined, null, 0, -0, 1, 1.5, -1, 2 ** 53, 1n, '', 'a', ' a ', true, [], {}];

describe('the quick parser', () => {
  let callbacks = 0;
  const counted = <T>(value: T) => {
    return (): T => {
      callbacks++;
      return value;
    };
  };
  const line = z.object({ sku: z.string().min(1), count: z.int().positive().default(counted(1)) });
  const order = z.object({
    id: z.int(),
    note: z.string().nullable().prefault(counted('none')),
    lines: z.array(line),
    gift: z.boolean().optional(),
  });

  it("returns the schema's value or nothing, and runs no callback", () => {
    const random = new SeededRandom(1);
    const { parse } = quickParserOf(order) ?? assert.fail();
    const mostly = (good: unknown): unknown =>
      random.chance(0.85) ? good : ODD_VALUES[random.integer(ODD_VALUES.length)];
    const objectOf = (entries: object): unknown =>
      mostly(Object.fromEntries(Object.entries(entries).filter(() => random.chance(0.95))));
    let accepted = 0;
    for (let round = 0; round < 2000; round++) {
      const lines = [objectOf({ sku: mostly('s'), count: mostly(2), other: 1 })];
      const value = objectOf({ id: mostly(7), note: mostly('n'), lines, gift: mostly(true) });
      callbacks = 0;
      const quick = parse(value);
      assert.equal(callbacks, 0);
      if (quick === z.INVALID) continue;
      accepted++;
      assert.deepEqual(quick, order.parse(value));
      assert.equal(callbacks, 0);
    }
    assert.ok(accepted > 300 && accepted < 1700, `${accepted} values were accepted`);
  });

  it('leaves a value that needs a default to the schema', () => {
    const { parse } = quickParserOf(order) ?? assert.fail();
    assert.equal(parse({ id: 1, note: 'n', lines: [{ sku: 's' }] }), z.INVALID);
    assert.equal(parse({ id: 1, note: undefined, lines: [] }), z.INVALID);
  });

  it('does not exist for a schema that may run a callback on any value', () => {
    const fields = [
      z.int().refine((value) => value > 0),
      z.string().transform(Number),
      z.int().optional().default(1),
      z.int().catch(() => 0),
    ];
    for (const id of fields) assert.equal(quickParserOf(z.object({ id })), undefined);
  });
});
