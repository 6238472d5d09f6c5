import assert from 'node:assert/strict';
import { it } from 'node:test';
import * as fc from 'fast-check';
import { requestType } from '../../../../net/core/iproto/protocol.ts';
import { RequestRun } from '../../../../net/core/iproto/request-run.ts';
import { decode } from '../../../../net/core/msgpack/decode.ts';
import { encode } from '../../../../net/core/msgpack/encode.ts';
import { DateTime } from '../../../../net/core/values/datetime.ts';
import { decimal } from '../../../../net/core/values/decimal.ts';
import { EncodedValue } from '../../../../net/core/values/encoded-value.ts';
import type { Tuple } from '../../../../net/core/values/values.ts';
import {
  attempt,
  nullable,
  stepsOn,
} from '../../../../test-doubles/reference-engine/random-steps.ts';
import { LoggedEngine } from '../../../../test-doubles/storages/logged-engine.ts';
import { BUCKET_SPACE, bucketFormat, bucketIndexes } from '../../buckets/bucket-row.ts';
import type { UpdateOperation } from '../../engine.ts';
import { RowCodec } from '../../rows.ts';
import { encodeMissingValue } from '../../spaces/missing-values.ts';
import type { PendingBuild } from '../../spaces/pending-index.ts';
import type { FieldOptions } from '../../spaces/space-definition.ts';
import type { TotalOptions } from '../../spaces/total-definition.ts';
import type { MemoryEngine } from '../memory-engine.ts';
import type { MemoryTransaction } from '../memory-transaction.ts';
import { RunWrites } from '../runs/run-writes.ts';
import { findTotalDifferences } from './total-differences.ts';

type Step = (tx: MemoryTransaction) => unknown;
interface World {
  readonly leader: LoggedEngine;
  readonly follower: LoggedEngine;
  readonly builds: PendingBuild[];
}
type Turn = (world: World) => void;

const defaulted = { name: 'defaulted', type: 'integer', isNullable: true } as const;
const format: readonly FieldOptions[] = [
  { name: 'id', type: 'unsigned' },
  { name: 'bucket_id', type: 'unsigned' },
  { name: 'name', type: 'string' },
  { name: 'small', type: 'unsigned' },
  { name: 'at', type: 'datetime', isNullable: true },
  { name: 'n', type: 'integer', isNullable: true },
  { name: 'amount', type: 'decimal', isNullable: true },
  { name: 'ms', type: 'number', isNullable: true },
  { ...defaulted, missingValue: encodeMissingValue(5, defaulted) } as FieldOptions,
];
const totals: readonly TotalOptions[] = [
  { name: 'plain', by: ['name'], sum: ['n', 'small', 'amount', 'defaulted'] },
  { name: 'plain', by: ['name', 'at'] },
  {
    name: 'monthly',
    by: ['name', { field: 'at', per: 'month', zone: 'America/St_Johns' }],
    sum: ['amount', 'n'],
    indexes: [
      { name: 'top', parts: ['at', 'amount'] },
      { name: 'n', parts: ['n', 'count'] },
    ],
  },
  {
    name: 'daily',
    by: ['small', { field: 'ms', per: 'day' }],
    indexes: [{ name: 'ms', parts: ['ms'] }],
  },
  { name: 'values', by: ['amount', 'defaulted', 'ms'], sum: ['small'] },
  { name: 'buckets', by: ['bucket_id', 'n'], sum: ['amount'] },
];

const bucket = fc.constantFrom(1, 1, 1, 2);
/** The encoded values are 1 and "a" in longer forms than they need. */
const integer = fc.oneof(
  fc.integer({ min: -2, max: 200 }),
  fc.constantFrom(
    2 ** 53 - 1,
    2n ** 64n - 1n,
    -(2n ** 63n),
    new EncodedValue(Uint8Array.of(0xd0, 1)),
  ),
);
const text = fc.constantFrom('a', 'b', new EncodedValue(Uint8Array.of(0xd9, 1, 97)));
const amount = fc.constantFrom(
  ...['0', '1.5', '1.50', '-99.99', '2e3', '9007199254740991', '9e37', '-9e37', '1e-38'].map(
    decimal,
  ),
);
const instant = fc.constantFrom(
  ...[
    '1969-12-31T23:59:59.5Z',
    '2027-01-01T03:29:59Z',
    '2027-01-01T03:30:00Z',
    '2027-01-01T00:00:00-03:30',
  ].map((each) => DateTime.parse(each)),
);
const row = fc
  .tuple(
    fc.nat(11),
    bucket,
    text,
    fc.nat(2),
    nullable(instant),
    nullable(integer),
    nullable(amount),
    nullable(fc.constantFrom(-0.5, 0, 1.5, decimal('1.50'), decimal('0.0'), 86_400_000)),
    nullable(fc.constantFrom(5, 6)),
    fc.constantFrom(4, 8, 9, 9, 9),
  )
  .map((values) => values.slice(0, values[9]));
const operation: fc.Arbitrary<UpdateOperation> = fc.oneof(
  fc.tuple(fc.constant('+'), fc.constantFrom('n', 'small'), fc.integer({ min: -1, max: 1 })),
  fc.tuple(fc.constant('='), fc.constant('name'), text),
  fc.tuple(fc.constant('='), fc.constant('amount'), amount),
  fc.tuple(fc.constant('='), fc.constant('bucket_id'), bucket),
);
const retyped = (name: string, change: Partial<FieldOptions>) =>
  format.map((field) => (field.name === name ? { ...field, ...change } : field));
const usual = stepsOn({
  row,
  operation,
  indexes: [{ name: 'n', parts: ['n'] }],
  formats: [
    retyped('small', { type: 'integer', isNullable: true }),
    retyped('n', { type: 'number' }),
  ],
});
const total = fc.constantFrom(...totals);
const write: fc.Arbitrary<Step> = fc.oneof(
  usual.insert,
  usual.replace,
  usual.update,
  usual.upsert,
  usual.delete,
);
const writes = fc.array(write, { minLength: 1, maxLength: 4 });
const runAll = (tx: MemoryTransaction, all: readonly Step[]) => {
  for (const each of all) attempt(() => each(tx));
};

function become(tx: MemoryTransaction, id: number, status: string): void {
  tx.replace(BUCKET_SPACE, [id, status, 2, null, null]);
}

/** Sends a bucket away, collects its rows and receives them again. Its groups are hidden meanwhile. */
function moveBucket(tx: MemoryTransaction, id: number): void {
  const { parts } = tx.moving.take([id], undefined, { rows: 100, bytes: 100_000 });
  const requireHidden = () => {
    for (const { name } of tx.space('space')?.totals ?? []) {
      const groups = tx.select(`space.${name}`, []);
      const countAt = tx
        .space(`space.${name}`)!
        .format.findIndex((field) => field.name === 'count');
      assert.equal(
        groups.reduce((sum, group) => sum + Number(group[countAt]), 0),
        tx.count('space'),
      );
      assert.equal(tx.count(`space.${name}`), groups.length);
    }
  };
  become(tx, id, 'garbage');
  requireHidden();
  tx.moving.collect(id, 100);
  become(tx, id, 'receiving');
  tx.moving.receive(parts);
  requireHidden();
  become(tx, id, 'active');
}

/** A scan returns the groups as they were at its first batch, whatever is written between its batches. */
function scanWhileWriting(
  tx: MemoryTransaction,
  { name, indexes }: TotalOptions,
  all: readonly Step[],
): void {
  const index = indexes?.[0]?.name ?? 'primary';
  const before = tx.select(`space.${name}`, [], { index });
  const scan = tx.openScan(`space.${name}`, { index: { name: index }, iterator: 'GE', key: [] });
  const found: Tuple[] = [];
  for (let batch = 0; !scan.isOver; batch++) {
    scan.read(1, { take: (bytes, start) => found.push(decode(bytes, start) as Tuple) > 0 });
    runAll(tx, all.slice(batch, batch + 1));
  }
  assert.deepEqual(found, before);
}

const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 60, arbitrary: write },
  { weight: 5, arbitrary: usual.select },
  {
    weight: 4,
    arbitrary: fc.oneof(
      usual.truncate,
      usual.alterSpace,
      usual.renameSpace,
      usual.createIndex,
      usual.dropIndex,
    ),
  },
  {
    weight: 3,
    arbitrary: total.map(
      (each): Step =>
        (tx) =>
          tx.createTotal('space', each),
    ),
  },
  {
    weight: 2,
    arbitrary: total.map(
      ({ name }): Step =>
        (tx) =>
          tx.dropTotal('space', name),
    ),
  },
  {
    weight: 2,
    arbitrary: bucket.map(
      (id): Step =>
        (tx) =>
          moveBucket(tx, id),
    ),
  },
  {
    weight: 4,
    arbitrary: fc.tuple(total, writes).map(
      ([each, all]): Step =>
        (tx) =>
          scanWhileWriting(tx, each, all),
    ),
  },
  {
    weight: 4,
    arbitrary: fc.tuple(writes, fc.boolean()).map(
      ([all, isApplied]): Step =>
        (tx) => {
          const held = tx.held.tryOut(1, () => {
            runAll(tx, all);
            return tx.held.capture(1, 0);
          });
          if (isApplied) tx.held.apply(held.writes, 'overwrite');
        },
    ),
  },
);

function transact(engine: MemoryEngine, all: readonly Step[], isKept = true): void {
  const tx = engine.begin();
  runAll(tx, all);
  assert.deepEqual(findTotalDifferences(engine), []);
  if (isKept) tx.commit();
  else tx.rollback();
}

/** Stores rows outside any transaction, as the binary protocol does. */
function storeRun(engine: MemoryEngine, rows: readonly unknown[][]): void {
  const tuples = rows.map((each) => encode(each as Tuple));
  const run = new RequestRun();
  run.begin(Uint8Array.from(tuples.flatMap((tuple) => [...tuple])));
  run.type = requestType.REPLACE;
  for (const { length } of tuples) {
    run.starts[run.count] = run.ends[run.count - 1] ?? 0;
    run.ends[run.count] = run.starts[run.count]! + length;
    run.count++;
  }
  new RunWrites().store(engine, engine.catalog.byName('space'), run);
}

/** Begins a build on the leader, and announces it to the follower. */
function beginBuild({ leader, follower, builds }: World, options: TotalOptions): void {
  const build = leader.engine.beginTotal('space', options, 0);
  if (build === undefined) return;
  const rows = new RowCodec().encode([
    { kind: 'create-total', space: build.space.id, total: build.definition },
  ]);
  builds.push(build, ...follower.engine.beginIndexes(rows, 0));
}

const member = fc.constantFrom('leader', 'follower');
const turn: fc.Arbitrary<Turn> = fc.oneof(
  {
    weight: 10,
    arbitrary: fc.tuple(fc.array(step, { minLength: 1, maxLength: 6 }), fc.nat(2)).map(
      ([all, kept]): Turn =>
        ({ leader }) =>
          transact(leader.engine, all, kept > 0),
    ),
  },
  {
    weight: 2,
    arbitrary: fc.array(row, { maxLength: 5 }).map(
      (rows): Turn =>
        ({ leader }) =>
          storeRun(leader.engine, rows),
    ),
  },
  {
    weight: 5,
    arbitrary: fc.tuple(member, fc.constantFrom(0.8, 1)).map(
      ([who, part]): Turn =>
        (world) =>
          world[who].flush(part),
    ),
  },
  {
    weight: 2,
    arbitrary: total.map(
      (each): Turn =>
        (world) =>
          void attempt(() => beginBuild(world, each)),
    ),
  },
  {
    weight: 3,
    arbitrary: fc.constant<Turn>(({ builds }) => builds.forEach((build) => void build.step(2))),
  },
  {
    weight: 1,
    arbitrary: member.map(
      (who): Turn =>
        (world) =>
          world[who].snapshot(),
    ),
  },
  {
    weight: 1,
    arbitrary: fc.tuple(member, fc.boolean()).map(
      ([who, keepsStore]): Turn =>
        (world) => {
          for (const build of world.builds.splice(0)) build.giveUp();
          world[who].restart({ keepsStore });
        },
    ),
  },
);

for (const engine of ['memory', 'disk'] as const) {
  it(`the totals of a ${engine} space equal its rows after any history, on the leader and on a follower`, async () => {
    const history = fc.array(turn, { maxLength: 40, size: 'max' });
    const property = fc.property(
      fc.subarray([...totals]),
      fc.constantFrom(1, 1e6),
      history,
      (first, bytes, turns) => {
        const limits = { changeBytes: bytes, waitingBytes: bytes, pageBytes: bytes };
        const world = {
          leader: new LoggedEngine(limits),
          follower: new LoggedEngine(limits),
          builds: [],
        };
        const { leader, follower } = world;
        const create: Step = (tx) => {
          tx.createSpace(BUCKET_SPACE, { format: bucketFormat });
          for (const index of bucketIndexes) tx.createIndex(BUCKET_SPACE, index);
          for (const id of [1, 2]) become(tx, id, 'active');
          tx.createSpace('space', { format, engine });
          tx.createIndex('space', { name: 'pk', parts: ['id'] });
          tx.createIndex('space', { name: 'bucket_id', parts: ['bucket_id'], unique: false });
        };
        const adding = (all: readonly TotalOptions[]) =>
          all.map(
            (each): Step =>
              (tx) =>
                tx.createTotal('space', each),
          );
        const dropping = [
          (tx: MemoryTransaction) => tx.dropSpace('space'),
          (tx: MemoryTransaction) => tx.dropSpace(BUCKET_SPACE),
        ];
        const all: readonly Turn[] = [
          () => transact(leader.engine, [create, ...adding(first)]),
          ...turns,
          // This finishes the builds that the history has begun.
          () => transact(leader.engine, adding(totals)),
          () => leader.flush(1),
          () => follower.flush(1),
          () => transact(leader.engine, dropping),
        ];
        for (const each of all) {
          each(world);
          follower.follow(leader.write());
          assert.deepEqual(
            [leader, follower].flatMap((one) => findTotalDifferences(one.engine)),
            [],
          );
          assert.deepEqual(
            follower.engine.catalog.definitions(),
            leader.engine.catalog.definitions(),
          );
        }
        for (const one of [leader, follower]) {
          while (one.engine.collectGarbage());
          assert.equal(one.engine.memory.arena.tupleBytes, 0);
        }
      },
    );
    await fc.assert(property, {
      seed: Number(process.env['SEED'] ?? 103),
      numRuns: Number(process.env['RUNS'] ?? 40),
    });
  });
}
