/** Applies the same payloads to two engines, one of which forms no groups, and expects the same rows and errors. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { encode } from '../../../net/core/msgpack/encode.ts';
import { randomKeys } from '../../../test-doubles/reference-engine/random-keys.ts';
import { transact } from '../../../test-doubles/reference-engine/random-steps.ts';
import { SeededRandom } from '../../../testing/seeded-random.ts';
import { RowCodec } from '../rows.ts';
import { MemoryEngine } from './memory-engine.ts';
import { RowGroup } from './row-group.ts';

const KEY_TYPES = ['string', 'integer', 'uuid', 'number'] as const;

/** Creates one space for each type of primary key, with the type as its name. */
function newLeader(): MemoryEngine {
  const leader = new MemoryEngine();
  transact(leader, (tx) => {
    for (const type of KEY_TYPES) {
      const format = [
        { name: 'id', type },
        { name: 'tag', type: 'string', isNullable: true },
      ] as const;
      tx.createSpace(type, { format });
      tx.createIndex(type, { name: 'primary', parts: ['id'] });
      const parts = [{ field: 'tag', excludeNull: true }];
      tx.createIndex(type, { name: 'tag', unique: false, parts });
    }
  });
  return leader;
}

/** Writes runs of rows to random spaces. Keys repeat within a run, and tuples have one to four fields. */
function write(leader: MemoryEngine, random: SeededRandom, runs: number): Uint8Array {
  for (let run = 0; run < runs; run++) {
    const type = random.pick(KEY_TYPES);
    const ids = Array.from({ length: random.pick([1, 2, 90]) }, () => randomKeys[type](random));
    for (const id of [...ids, ...ids.slice(-3)]) {
      const row = [id, randomKeys.string(random), [1, { a: 2 }], 'x'.repeat(random.integer(300))];
      transact(leader, (tx) => tx.replace(type, row.slice(0, 1 + random.integer(4))));
      if (random.chance(0.5)) leader.rows.endTransaction();
    }
    transact(leader, (tx) => tx.delete(type, [random.pick(ids)]));
  }
  return leader.rows.take().payload;
}

/** Returns the bytes of all tuples in the order of each index, and checks that the primary index finds each. */
function contentOf({ catalog, memory: { arena } }: MemoryEngine): unknown {
  const hexOf = (handle: number): string => {
    const start = arena.startOf(handle);
    const bytes = arena.chunkOf(handle).subarray(start, start + arena.sizeOf(handle));
    return Buffer.from(bytes).toString('hex');
  };
  return catalog.inOrder().map((space) => {
    for (const handle of space.handles()) {
      space.check.locate(arena.chunkOf(handle), arena.startOf(handle));
      assert.equal(space.primary().findSame(arena.chunkOf(handle), space.check.positions), handle);
    }
    const indexes = space.indexes.map((index) => Array.from(index.handles(), hexOf));
    return { indexes, tupleBytes: space.tupleBytes, allBytes: arena.tupleBytes };
  });
}

function replay(payloads: readonly Uint8Array[], isLoading: boolean): unknown {
  const engine = new MemoryEngine();
  let error: unknown;
  if (isLoading) engine.beginLoad();
  try {
    for (const payload of payloads) engine.apply(payload);
  } catch (thrown) {
    error = (thrown as Error).message;
  }
  if (isLoading) engine.endLoad();
  return { error, content: contentOf(engine) };
}

function checkBothWays(context: TestContext, payloads: readonly Uint8Array[]): readonly unknown[] {
  return [true, false].map((isLoading) => {
    const grouped = replay(payloads, isLoading);
    const read = context.mock.method(RowGroup.prototype, 'read', () => undefined);
    assert.deepEqual(grouped, replay(payloads, isLoading));
    read.mock.restore();
    return grouped;
  });
}

describe('rows that are applied in groups', () => {
  it('give what single rows give, in recovery and on a follower', (context) => {
    const random = new SeededRandom(1);
    const leader = newLeader();
    const wal = [write(leader, random, 20), write(leader, random, 20)];
    const snapshot = leader.scan(undefined, Number.POSITIVE_INFINITY).payload.slice();
    const tail = write(leader, random, 10);
    const expected = { error: undefined, content: contentOf(leader) };
    assert.deepEqual(checkBothWays(context, [...wal, tail]), [expected, expected]);
    assert.deepEqual(checkBothWays(context, [snapshot, tail]), [expected, expected]);
  });

  it('end a migration of their space', () => {
    const engine = newLeader();
    const space = engine.catalog.byName('integer');
    space.isReadOnly = true;
    engine.apply(new RowCodec().encode([{ kind: 'replace', space: space.id, tuple: [1] }]));
    assert.deepEqual([space.size, space.isReadOnly], [1, false]);
  });

  it('stop at the same row, with the same error, if a payload is damaged', (context) => {
    const leader = newLeader();
    const schema = leader.rows.take().payload;
    const { id } = leader.catalog.byName('integer');
    const rows = [1, 2, 1].map((key) => [1, id, [key, 'tag', [key]]]);
    const whole = encode(rows);
    const oddRows = [7, [], [1, id], [1, id, 5], [1, id, [5], 6], [1, id + 99, [5]], [99, id, [5]]];
    const payloads = [
      ...Array.from(whole.keys(), (length) => whole.subarray(0, length)),
      ...oddRows.map((odd) => encode([...rows, odd, [1, id, [9]]])),
      // The first has one row more than it says, and the second a tuple that claims four billion fields.
      Uint8Array.of(0x92, ...whole.subarray(1)),
      Uint8Array.of(
        0x94,
        ...whole.subarray(1),
        0x93,
        1,
        ...encode(id),
        0xdd,
        255,
        255,
        255,
        255,
        1,
      ),
    ];
    const outcomes = payloads.flatMap((payload) => checkBothWays(context, [schema, payload]));
    assert.match(JSON.stringify(outcomes), /a row is a whole array.*a row has a tuple/);
  });
});
