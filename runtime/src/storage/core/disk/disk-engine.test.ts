import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import { MsgpackWriter } from '../../../net/core/msgpack/encode.ts';
import { DateTime } from '../../../net/core/values/datetime.ts';
import { decimal } from '../../../net/core/values/decimal.ts';
import {
  attempt,
  nullable,
  primaries,
  rowsInOrder,
  type Step,
  stepsOn,
  transact,
} from '../../../test-doubles/reference-engine/random-steps.ts';
import { ReferenceEngine } from '../../../test-doubles/reference-engine/reference-engine.ts';
import { type Limits, LoggedEngine } from '../../../test-doubles/storages/logged-engine.ts';
import type { Engine, UpdateOperation } from '../engine.ts';
import { engineStats, type SpaceStats } from '../memory/engine-stats.ts';
import type { FieldOptions, IndexOptions } from '../spaces/space-definition.ts';
import { encodeTuple } from '../spaces/tuple-bytes.ts';

/** The fields, indexes and values of a space that is put through random steps. */
interface Layout {
  readonly format: readonly FieldOptions[];
  readonly indexes: readonly IndexOptions[];
  readonly tuple: fc.Arbitrary<readonly unknown[]>;
  readonly operation: fc.Arbitrary<UpdateOperation>;
}

const text = fc.constantFrom('', 'a', 'a\0', 'a\0b', 'ab', '\u{1f600}', 'é');
const integer = fc.oneof(
  fc.integer({ min: -3, max: 3 }),
  fc.constantFrom(2 ** 53 - 1, 2n ** 63n, 2n ** 64n - 1n, -(2n ** 63n), -(2 ** 40)),
);
const uuid = fc.constantFrom(
  '00000000-0000-4000-8000-000000000001',
  'ffffffff-0000-4000-8000-000000000001',
);

const plain: Layout = {
  format: [
    { name: 'id', type: 'unsigned' },
    { name: 'name', type: 'string' },
    { name: 'n', type: 'integer', isNullable: true },
    { name: 'key', type: 'uuid', isNullable: true },
    { name: 'blob', type: 'varbinary', isNullable: true },
    { name: 'flag', type: 'boolean', isNullable: true },
  ],
  indexes: [
    { name: 'name', unique: false, parts: ['name'] },
    { name: 'n', unique: true, parts: ['n'] },
    { name: 'n_name', unique: false, parts: ['n', 'name'] },
    { name: 'key', unique: false, parts: ['key', 'flag'] },
    { name: 'blob', unique: true, parts: [{ field: 'blob', excludeNull: true }, 'name'] },
    { name: 'flag', unique: false, parts: ['flag'] },
    { name: 'hash', type: 'hash', unique: true, parts: ['name', 'id'] },
  ],
  tuple: fc.tuple(
    fc.oneof(fc.integer({ min: 0, max: 9 }), fc.constant(-1)),
    text,
    nullable(integer),
    nullable(uuid),
    nullable(fc.uint8Array({ maxLength: 2 })),
    nullable(fc.boolean()),
  ),
  operation: fc.oneof(
    fc.tuple(fc.constant('+'), fc.constantFrom('n', 'id'), fc.integer({ min: -2, max: 2 })),
    fc.tuple(fc.constant('='), fc.constantFrom('n', 'name'), fc.oneof(integer, text)),
  ),
};

const decimals = fc.constantFrom(
  ...['0', '0.1', '0.10', '1', '1.00', '-1.0', '1e37', '-1e-38', '0.10000000000000000001'].map(
    decimal,
  ),
);
const instants = fc.constantFrom(
  ...[
    '1969-12-31T23:59:59.5Z',
    '1970-01-01T03:00:00+03:00',
    '1970-01-01',
    '2027-01-01T00:00:00.000000001Z',
    '2026-12-31T19:00:00-05:00',
  ].map((each) => DateTime.parse(each)),
);
const numbers = fc.oneof(
  decimals,
  fc.constantFrom(0, 0.1, 1, -1, 1e37, 2 ** 63, 2n ** 63n + 1n, Infinity),
);
const scalars = fc.oneof(numbers, instants, fc.constantFrom('', 'a', true, Uint8Array.of(0)));
const typed = { decimal: decimals, datetime: instants, number: numbers, scalar: scalars };

function extended(id: keyof typeof typed, name: keyof typeof typed): Layout {
  return {
    format: [
      { name: 'id', type: id },
      { name: 'name', type: name },
      { name: 'n', type: 'number', isNullable: true },
      { name: 'key', type: 'datetime', isNullable: true },
      { name: 'blob', type: 'scalar', isNullable: true },
      { name: 'flag', type: 'decimal', isNullable: true },
    ],
    indexes: plain.indexes,
    tuple: fc.tuple(
      typed[id],
      typed[name],
      nullable(numbers),
      nullable(instants),
      nullable(scalars),
      nullable(decimals),
    ),
    operation: fc.tuple(fc.constant('='), fc.constantFrom('n', 'flag', 'blob'), numbers),
  };
}

function stepOf({ format, indexes, tuple, operation }: Layout): fc.Arbitrary<Step> {
  const formats: readonly (readonly FieldOptions[])[] = [
    [...format, { name: 'more', type: 'string', isNullable: true }],
    format.map((field) => (field.name === 'flag' ? { ...field, type: 'any' } : field)),
  ];
  const steps = stepsOn({ row: tuple, indexes, operation, formats });
  const anew = fc.constantFrom(...primaries).map(
    (primary): Step =>
      (tx) => {
        tx.dropSpace('space');
        tx.createSpace('space', { format, engine: 'disk' });
        tx.createIndex('space', { name: 'pk', parts: primary });
      },
  );
  return fc.oneof(
    { weight: 40, arbitrary: steps.insert },
    { weight: 25, arbitrary: steps.replace },
    { weight: 20, arbitrary: steps.delete },
    { weight: 15, arbitrary: steps.get },
    { weight: 30, arbitrary: steps.select },
    { weight: 15, arbitrary: steps.visit },
    { weight: 10, arbitrary: steps.minOrMax },
    { weight: 10, arbitrary: steps.count },
    { weight: 20, arbitrary: steps.update },
    { weight: 15, arbitrary: steps.upsert },
    { weight: 1, arbitrary: steps.createIndex },
    { weight: 1, arbitrary: steps.dropIndex },
    { weight: 1, arbitrary: steps.truncate },
    { weight: 1, arbitrary: steps.alterSpace },
    { weight: 1, arbitrary: steps.renameSpace },
    { weight: 1, arbitrary: anew },
  );
}

function content(engine: Engine): unknown {
  return transact(
    engine,
    (tx) =>
      tx.spaces().map(({ name, engine: kind, indexes: all }) => ({
        name,
        kind,
        indexes: all.map((index) => ({ index, rows: rowsInOrder(tx, name, index) })),
      })),
    false,
  );
}

const turnOf = (step: fc.Arbitrary<Step>) =>
  fc.oneof(
    {
      weight: 8,
      arbitrary: fc.record({
        kind: fc.constant('transaction' as const),
        steps: fc.array(step, { minLength: 1, maxLength: 8, size: 'max' }),
        isKept: fc.boolean(),
      }),
    },
    {
      weight: 5,
      arbitrary: fc.record({
        kind: fc.constant('flush' as const),
        part: fc.constantFrom(0.5, 0.9, 1),
      }),
    },
    {
      weight: 1,
      arbitrary: fc.record({
        kind: fc.constantFrom('snapshot', 'restart', 'restart without store'),
      }),
    },
  );

const limits = fc.record<Limits>({
  changeBytes: fc.constantFrom(1, 10_000),
  waitingBytes: fc.constantFrom(1, 200, 1_000_000),
  pageBytes: fc.constantFrom(1, 40, 1_000_000),
});

function outcomesOf(all: readonly Step[], isKept: boolean): (target: Engine) => unknown {
  return (target) => transact(target, (tx) => all.map((each) => attempt(() => each(tx))), isKept);
}

function sizesOf(engine: Engine): readonly SpaceStats[] {
  return transact(
    engine,
    (tx) =>
      tx.spaces().map((space) => {
        const rows = tx.select(space.name, []);
        const writer = new MsgpackWriter();
        for (const row of rows) encodeTuple(space, row, writer);
        return {
          name: space.name,
          rows: rows.length,
          tupleBytes: writer.take().length,
          indexes: [],
        };
      }),
    false,
  );
}

async function checkHistories(layout: Layout, runs: number): Promise<void> {
  const { format, indexes } = layout;
  await fc.assert(
    fc.property(
      fc.record({
        primary: fc.constantFrom(...primaries),
        limits,
        more: fc.subarray([...indexes]),
      }),
      fc.array(turnOf(stepOf(layout)), { maxLength: 40, size: 'max' }),
      ({ primary, limits: chosen, more }, turns) => {
        const leader = new LoggedEngine(chosen);
        const follower = new LoggedEngine(chosen);
        const oracle = new ReferenceEngine();
        for (const target of [leader.engine, oracle]) {
          transact(target, (tx) => {
            tx.createSpace('space', { format, engine: 'disk' });
            tx.createIndex('space', { name: 'pk', parts: primary });
            for (const index of more) tx.createIndex('space', index);
          });
        }
        follower.follow(leader.write());
        for (const each of turns) {
          if (each.kind === 'transaction') {
            const outcomes = outcomesOf(each.steps, each.isKept);
            assert.deepEqual(outcomes(leader.engine), outcomes(oracle));
            follower.follow(leader.write());
          } else if (each.kind === 'flush') {
            leader.flush(each.part);
            follower.flush(each.part ** 2);
          } else if (each.kind === 'snapshot') leader.snapshot();
          else leader.restart({ keepsStore: each.kind === 'restart' });
          const sizes = sizesOf(oracle);
          for (const { engine } of [leader, follower])
            assert.deepEqual(engineStats(engine).diskSpaces, sizes);
        }
        assert.deepEqual(content(leader.engine), content(oracle));
        assert.deepEqual(content(follower.engine), content(oracle));
        leader.restart({ keepsStore: true });
        assert.deepEqual(content(leader.engine), content(oracle));
        follower.snapshot();
        for (const instance of [leader, follower]) {
          instance.restart({ keepsStore: instance === leader });
          assert.deepEqual(content(instance.engine), content(oracle));
          instance.flush(1);
          assert.deepEqual(content(instance.engine), content(oracle));
          instance.flush(1);
          while (instance.engine.collectGarbage());
          assert.equal(instance.engine.memory.arena.tupleBytes, 0);
          assert.equal(instance.sizeWithoutSpaces(), 1);
        }
      },
    ),
    { numRuns: Number(process.env['RUNS'] ?? runs) },
  );
}

describe('a disk space', () => {
  it('matches the reference engine for any history, on the leader, on followers and after restarts', async () => {
    await checkHistories(plain, 300);
  });

  for (const [id, name] of [
    ['decimal', 'datetime'],
    ['number', 'scalar'],
  ] as const) {
    it(`does so with keys of the types ${id} and ${name}`, async () => {
      await checkHistories(extended(id, name), 60);
    });
  }
});
