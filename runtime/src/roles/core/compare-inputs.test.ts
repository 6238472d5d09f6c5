import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { compareInputs } from './compare-inputs.ts';
import { describeInput, fingerprintOf } from './describe-input.ts';
import { keptFields, misreadInput } from './misread-input.ts';

type Schema = z.ZodType | undefined;

const fingerprint = (schema: Schema): string => fingerprintOf(describeInput(schema));
const misread = (sender: Schema, receiver: Schema, given: unknown): string | undefined =>
  misreadInput(keptFields(sender, given), receiver, given)?.field;
const predicted = (sender: Schema, receiver: Schema): string => {
  const { verdict, fields } = compareInputs(describeInput(sender), describeInput(receiver));
  return [verdict, ...fields].join(' ');
};

const id = z.string();
const plain = z.object({ id });

describe('the description of an input', () => {
  it('ignores the order of keys, messages, metadata and the values of defaults', () => {
    const one = z.object({ a: z.enum(['x', 'y']), b: z.int().min(1).max(5).default(1) });
    const b = z.int().max(5, 'Too many.').min(1).describe('Seats');
    const other = z.object({ b: b.default(() => assert.fail()), a: z.enum(['y', 'x']) });
    assert.equal(fingerprint(one), fingerprint(other));
  });

  it('is JSON, and differs between schemas that differ', () => {
    const tree: z.ZodType = z.lazy(() => z.object({ children: z.array(tree) }));
    const endless = (): z.ZodType => z.object({ a: z.lazy(endless), b: z.lazy(endless) });
    const schemas = [
      ...[undefined, id, id.min(1), id.regex(/a/), id.regex(/b/), z.email(), id.optional(), tree],
      ...[z.int(), z.number(), z.number().positive(), z.number().min(0), z.coerce.number()],
      ...[z.bigint().min(1n), z.literal(1n), z.custom(() => true), id.transform(Number), endless()],
      ...[z.tuple([id]), z.tuple([id, id]), plain, plain.strict(), plain.loose(), id.catch('')],
      z.lazy(() => assert.fail()),
    ];
    for (const description of schemas.map(describeInput))
      assert.deepEqual(JSON.parse(JSON.stringify(description)), description);
    assert.equal(new Set(schemas.map(fingerprint)).size, schemas.length);
  });
});

describe('an input that another version reads', () => {
  const wider = plain.extend({ off: z.int().optional() });
  const given = { id: 'a', off: 1 };

  it('is misread if a value is dropped at any depth', () => {
    const places: [(inner: z.ZodType) => z.ZodType, unknown, string][] = [
      [(inner) => inner, given, 'off'],
      [(inner) => z.object({ a: z.array(inner) }), { a: [{ id: 'b' }, given] }, 'a[1].off'],
      [(inner) => z.record(id, inner.nullable()), { k: given }, 'k.off'],
      [(inner) => z.union([z.int(), inner]), given, 'off'],
      [(inner) => z.tuple([id, z.lazy(() => inner)]), ['a', given], '[1].off'],
      [(inner) => inner.transform(() => 1), given, 'off'],
      [(inner) => z.preprocess((value) => value, inner), given, 'off'],
      [(inner) => z.intersection(z.object({}), inner), given, 'off'],
    ];
    for (const [around, value, field] of places) {
      assert.equal(misread(around(wider), around(plain), value), field);
      assert.equal(misread(around(plain), around(wider), value), undefined);
      assert.equal(misread(around(plain), around(plain), value), undefined);
    }
  });

  it('is misread if only the sender has a default, or the receiver replaces the value', () => {
    const filled = plain.extend({ off: z.int().default(0) });
    assert.equal(misread(filled, plain, { id: 'a' }), 'off');
    assert.equal(misread(filled, wider, { id: 'a' }), 'off');
    assert.equal(misread(wider, filled, { id: 'a' }), undefined);
    assert.equal(misread(z.enum(['a', 'b']), z.enum(['a']).catch('a'), 'b'), 'input');
  });

  it('counts every key of an input that is given alone', () => {
    assert.deepEqual(misreadInput({ id: 'a', off: null }, plain), {
      field: 'off',
      reason: 'dropped',
    });
    assert.equal(misreadInput({ id: 1 }, plain)?.reason, 'rejected');
    assert.equal(misreadInput(given, wider), undefined);
    assert.equal(misreadInput(null, undefined), undefined);
  });

  it('is predicted with the fields concerned', () => {
    const priced = plain.extend({ price: z.custom(() => true) });
    assert.equal(predicted(plain, z.object({ id })), 'same');
    assert.equal(predicted(plain, wider), 'compatible');
    assert.equal(predicted(wider, plain), 'some-wait off');
    assert.equal(predicted(plain, plain.extend({ n: z.int() })), 'all-wait n');
    assert.equal(predicted(z.array(wider), z.array(plain)), 'some-wait [].off');
    assert.equal(predicted(z.enum(['a', 'b']), z.enum(['a'])), 'some-wait input');
    assert.equal(predicted(priced, priced.extend({ n: z.int().optional() })), 'compatible');
    assert.equal(predicted(priced, plain.extend({ price: id })), 'unknown price');
    assert.equal(predicted(wider.transform(String), plain.transform(String)), 'some-wait off');
  });
});

interface Generated {
  readonly schema: z.ZodType;
  readonly sample: () => unknown;
}

/** Builds a schema from the choices of `choose`, with a source of its valid values. */
function generate(
  choose: (n: number) => number,
  any: (n: number) => number,
  depth: number,
): Generated {
  const oneOf = (schema: z.ZodType, ...values: unknown[]): Generated => ({
    schema,
    sample: () => values[any(values.length)],
  });
  const inner = (): Generated => generate(choose, any, depth - 1);
  const object = (tag: object = {}): Generated => {
    const fields = ['a', 'b'].flatMap((name) => {
      const [{ schema, sample }, how] = [inner(), choose(5)];
      const wrapped = [schema, schema, schema.optional(), schema.default(sample)][how];
      return wrapped === undefined ? [] : [{ name, wrapped, sample, mayOmit: how > 1 }];
    });
    const tags = Object.entries(tag).map(([name, value]) => [name, z.literal(value as string)]);
    const shape = Object.fromEntries([
      ...tags,
      ...fields.map((f) => [f.name, f.wrapped]),
    ]) as object;
    const isStrict = choose(4) === 0;
    const sample = (): unknown => ({
      ...tag,
      ...(!isStrict && any(3) === 0 && { stray: 1 }),
      ...Object.fromEntries(
        fields.filter((f) => !f.mayOmit || any(2) === 0).map((f) => [f.name, f.sample()]),
      ),
    });
    return { schema: isStrict ? z.strictObject(shape) : z.object(shape), sample };
  };
  const around = (
    wrap: (schema: z.ZodType) => z.ZodType,
    fill: (sample: () => unknown) => unknown,
  ) => {
    const { schema, sample } = inner();
    return { schema: wrap(schema), sample: () => fill(sample) };
  };
  const leaves = [
    () => oneOf(z.string(), '', 'x', 'y', 'long'),
    () => oneOf(z.string().max(1), '', 'x', 'q'),
    () => oneOf(z.enum(['x', 'y']), 'x', 'y'),
    () => oneOf(z.enum(['x', 'y', 'long']), 'x', 'y', 'long'),
    () => oneOf(z.number(), -1, 0, 0.5, 9),
    () => oneOf(z.int().min(0), 0, 9),
    () => oneOf(z.int().positive(), 1, 9),
    () => oneOf(z.boolean(), true, false),
  ];
  const containers = [
    object,
    object,
    () => around(z.array, (sample) => Array.from({ length: any(3) }, sample)),
    () =>
      around(
        (of) => z.record(id, of),
        (sample) => (any(3) === 0 ? {} : { k: sample() }),
      ),
    () => around(z.nullable, (sample) => (any(3) === 0 ? null : sample())),
    (): Generated => {
      const options = [object({ kind: 'p' }), object({ kind: choose(2) === 0 ? 'q' : 'r' })];
      return {
        schema: z.union(options.map((o) => o.schema)),
        sample: () => options[any(2)]?.sample(),
      };
    },
  ];
  const kinds = depth > 0 && choose(4) > 0 ? containers : leaves;
  return (kinds[choose(kinds.length)] as () => Generated)();
}

describe('the prediction for generated pairs of schemas', () => {
  it('agrees with the test of each value', () => {
    const seen = new Map<string, number>();
    for (let seed = 1; seed <= 600; seed++) {
      const random = new SeededRandom(seed);
      const any = (n: number): number => random.integer(n);
      const choices = Array.from({ length: 200 }, () => any(840));
      const version = (changedAt: number): Generated => {
        let at = 0;
        return generate((n) => (at++ === changedAt ? any(n) : (choices[at] as number) % n), any, 2);
      };
      const [sender, receiver] = [version(any(12)), version(any(12))];
      const [verdict = ''] = predicted(sender.schema, receiver.schema).split(' ');
      const waits = (): boolean =>
        misread(sender.schema, receiver.schema, sender.sample()) !== undefined;
      const tries = Array.from({ length: verdict === 'some-wait' ? 1000 : 25 });
      const agrees = {
        same: () => !tries.some(waits),
        compatible: () => !tries.some(waits),
        'some-wait': () => tries.some(waits),
        'all-wait': () => tries.every(waits),
      }[verdict];
      assert.ok(agrees?.() ?? true, `Seed ${seed} was predicted as ${verdict}.`);
      seen.set(verdict, (seen.get(verdict) ?? 0) + 1);
    }
    for (const verdict of ['same', 'compatible', 'some-wait', 'all-wait'])
      assert.ok((seen.get(verdict) ?? 0) >= 15, JSON.stringify([...seen]));
    assert.ok((seen.get('unknown') ?? 0) < 30);
  });
});
