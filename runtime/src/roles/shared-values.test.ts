import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { copyData } from '../foundation/copy-data.ts';
import { readInput } from '../functions/core/function-values.ts';
import { encode } from '../net/core/msgpack/encode.ts';
import { decimal } from '../net/core/values/decimal.ts';
import { rowToWrite, rowValidator } from './api/spaces/space-validator.ts';
import { configOf } from './typed-config.ts';
import { parseSection } from './validate-role.ts';

const sample = () => ({
  lists: [[1]],
  bytes: Buffer.of(1),
  day: new Date(0),
  byName: new Map([['a', new Set([1])]]),
  price: decimal('1.50'),
});

function assertIsolated(read: () => unknown): void {
  const { v: first } = read() as { v: ReturnType<typeof sample> };
  first.lists[0]?.push(2);
  first.bytes.fill(2);
  first.day.setTime(2);
  first.byName.get('a')?.add(2);
  assert.deepEqual(read(), { v: sample() });
}

describe('a change to a value that the runtime has handed out', () => {
  it("does not reach a field's default", () => {
    const shared = sample();
    for (const given of [sample(), () => shared]) {
      const space = { name: 's', fields: { v: { type: 'map', default: given } } } as const;
      const validator = rowValidator(space) as z.ZodObject;
      assertIsolated(() => validator.pick({ v: true }).parse({}));
      assertIsolated(() => validator.parse({}));
      assertIsolated(() => rowToWrite(space, {}));
    }
  });

  for (const kind of ['default', 'prefault', 'catch'] as const) {
    it(`does not reach a zod ${kind} of an input, a field or a config section`, () => {
      const filling = (value: Record<string, unknown>) =>
        z.record(z.string(), z.unknown())[kind](value);
      const nested = () => z.lazy(() => z.object({ v: filling(sample()) }));
      const [input, whole] = [nested(), filling({ v: sample() })];
      assertIsolated(() => readInput(input, encode({})));
      assertIsolated(() => readInput(whole, encode(null)));
      const row = rowValidator({ name: 's', fields: { m: { type: 'map', schema: nested() } } });
      assertIsolated(() => (row.parse({ m: {} }) as { m: unknown }).m);
      const [role, sections] = [{ name: 'r', config: nested() }, { r: {} }];
      assertIsolated(() => parseSection(role, sections));
      assertIsolated(() => configOf(role, sections));
    });
  }

  it('fails in a config section that is too large to copy for each call', () => {
    const role = { name: 'r', config: z.object({ ids: z.array(z.int()) }) };
    const sections = { r: { ids: Array.from({ length: 501 }, (_, id) => id) } };
    const config = configOf(role, sections) as { ids: number[] };
    assert.equal(configOf(role, sections), config);
    assert.throws(() => config.ids.push(1), TypeError);
  });
});

describe('copyData', () => {
  it('keeps cycles, and shares objects that have behaviour', () => {
    const data = { all: [] as unknown[], pattern: /a/, counter: { next: () => 1 } };
    data.all.push(data);
    const copy = copyData(data);
    assert.equal(copy.all[0], copy);
    assert.equal(copy.pattern, data.pattern);
    assert.equal(copy.counter, data.counter);
  });
});
