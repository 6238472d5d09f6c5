import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { inspect } from 'node:util';
import { z } from 'zod';
import { copyData } from '../foundation/copy-data.ts';
import { protectedData } from '../foundation/protected-data.ts';
import { encodeValue, readInput } from '../functions/core/function-values.ts';
import { decode } from '../net/core/msgpack/decode.ts';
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

  for (const length of [2, 2000])
    it(`is allowed in a config section with ${length} entries, and does not reach the next call`, () => {
      const tier = z.object({ from: z.int(), tags: z.array(z.string()) });
      const plans = z.object({ tiers: z.array(tier), byName: z.record(z.string(), tier) });
      const role = { name: 'r', config: z.object({ plans, spare: z.array(tier) }) };
      const tiers = Array.from({ length }, (_, from) => ({ from, tags: ['a'] }));
      const byName = Object.fromEntries(tiers.map((one) => [`t${one.from}`, one]));
      const sections = { r: { plans: { tiers, byName }, spare: tiers } };
      const read = () => configOf(role, sections) as z.infer<typeof role.config>;
      const config = read();
      config.plans.tiers.sort((a, b) => b.from - a.from)[0]?.tags.push('b');
      assert.deepEqual(config.plans.tiers[0], { from: length - 1, tags: ['a', 'b'] });
      delete config.plans.byName['t0'];
      config.spare = [];
      assert.deepEqual([config.spare, Object.keys(config.plans.byName).length], [[], length - 1]);
      assert.deepEqual(read(), sections.r);
      assert.deepEqual(structuredClone(read()), sections.r);
      assert.equal(JSON.stringify(read()), JSON.stringify(sections.r));
      const frozen = Object.freeze(read());
      assert.equal(frozen.spare, frozen.spare);
    });

  for (const length of [2, 2000])
    it(`is allowed in lookup tables with ${length} entries, which behave like plain ones`, () => {
      const entries = (): [string, { tags: number[] }][] =>
        Array.from({ length }, (_, at) => [`k${at}`, { tags: [at] }]);
      const tables = () => ({
        record: Object.fromEntries(entries()),
        map: new Map(entries()),
        set: new Set(entries().map(([key]) => key)),
      });
      const read = protectedData(tables());
      const uses: ((all: ReturnType<typeof tables>) => unknown)[] = [
        ({ record }) => [record['k1'], record['x'], 'k1' in record, Object.hasOwn(record, 'x')],
        ({ record }) => [record['k1']?.tags.push(7), record['k1'], Object.values(record)[1]],
        ({ record }) => [delete record['k1'], (record['x'] = { tags: [] }), { ...record }],
        ({ record }) => [Object.isFrozen(Object.freeze(record)), record['k1']],
        ({ map }) => [map.size, map.has('k1'), map.get('k1')?.tags.push(7), map.get('x'), [...map]],
        ({ map }) => [map.delete('k1'), map.get('k1'), map.size, map instanceof Map],
        ({ set }) => [set.has('k1'), set.delete('k1'), set.has('k1'), set.size, new Set(set)],
        (all) => [inspect(all.record), inspect(all.map), JSON.stringify(all.record)],
        (all) => structuredClone(all),
        (all) => decode(encodeValue(all.record, 'result')),
      ];
      for (const use of [...uses, ...uses])
        assert.deepEqual(use(read()), use(tables()), String(use));
      assert.throws(() => structuredClone([read(), inspect]), { name: 'DataCloneError' });
    });

  it('is impossible in a read-only part of a config section, which calls share', () => {
    const prices = z.record(z.string(), z.int()).readonly();
    const shallow = z.array(z.object({ id: z.int() })).readonly();
    const role = { name: 'r', config: z.object({ prices, shallow }) };
    const sections = { r: { prices: { tea: 1 }, shallow: [{ id: 1 }] } };
    const read = () => configOf(role, sections) as z.infer<typeof role.config>;
    assert.equal(read().prices, read().prices);
    assert.ok(Object.isFrozen(read().prices));
    read().shallow[0]!.id = 2;
    assert.deepEqual(read(), sections.r);
  });
});

for (const [name, copied] of [
  ['copyData', copyData],
  ['protectedData', <Data>(data: Data): Data => protectedData(data)()],
] as const)
  it(`${name} keeps cycles and repeated objects, and shares objects that have behaviour`, () => {
    const list = Array.from({ length: 200 }, (_, id) => ({ id }));
    const byId = new Map(list.map((item) => [item.id, item]));
    const data = { all: [] as unknown[], pattern: /a/, counter: { next: () => 1 }, list, byId };
    data.all.push(data);
    const copy = copied(data);
    assert.equal(copy.all[0], copy);
    assert.equal(copy.byId.get(7), copy.list[7]);
    assert.notEqual(copy.list[7], list[7]);
    assert.equal(copy.pattern, data.pattern);
    assert.equal(copy.counter, data.counter);
  });
