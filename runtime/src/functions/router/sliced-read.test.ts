/** Tests that a sliced `queryAll` sees what an unsliced one sees, while buckets move between its slices. */
import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import { silentLogger } from '../../foundation/logger.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { queryAll } from '../../roles/api/define-function.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import type { ReadTransaction, Transaction } from '../../roles/api/transaction.ts';
import type { BucketCall } from '../../sharding/buckets/bucket-call.ts';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import {
  BUCKET_SPACE,
  bucketFormat,
  bucketIndexes,
  toBucketTuple,
} from '../../storage/core/buckets/bucket-row.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { EngineStorage } from '../../test-doubles/storages/engine-storage.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { encodeValue } from '../core/function-values.ts';
import type { SliceReply } from '../core/messages.ts';
import { SLICE_MAX } from '../core/slice-sizes.ts';
import { FunctionStorage } from '../storage/function-storage.ts';
import { CallMeter } from '../transaction/call-meter.ts';
import { openTransaction } from '../transaction/local-space.ts';
import { SlicedRead } from './sliced-read.ts';

const BUCKETS = 120;
const ids = Array.from({ length: BUCKETS }, (_, at) => at + 1);

const orders = defineSpace({
  name: 'order',
  fields: {
    customer: 'unsigned',
    number: 'unsigned',
    total: 'unsigned',
    note: { type: 'string', isNullable: true },
  },
  primaryKey: ['customer', 'number'],
  shardingKey: ['customer'],
  indexes: { total: ['total'], note: ['note', 'total'] },
});

const bucketOf = (customer: number) => 1 + (customer % BUCKETS);
const totalOf = (customer: number, number: number) => (customer * 31 + number * 17) % 50;

function setBucket(rows: MemoryTransaction, id: number, status: 'active' | 'sent') {
  const peer = status === 'active' ? null : 'other';
  rows.replace(BUCKET_SPACE, toBucketTuple({ id, status, generation: 1, peer, transfer: null }));
}

/** Returns a storage that has the orders of all customers. */
async function filledStorage(customers: number, ordersEach: number) {
  const storage = new EngineStorage();
  await createSpace(storage, { name: BUCKET_SPACE, format: bucketFormat, indexes: bucketIndexes });
  await createSpace(storage, orders);
  await storage.write((rows) => {
    for (const id of ids) setBucket(rows, id, 'active');
    for (let customer = 0; customer < customers; customer++) {
      const keyed = { fn: 'f', key: [customer], bucketId: bucketOf(customer) };
      const tx = openTransaction(rows, { fn: 'f', keyed, mayWrite: true, meter: new CallMeter() });
      for (let number = 0; number < ordersEach; number++) {
        const note = [null, 'a', 'B', 'c'][(customer + number) % 4] ?? null;
        tx(orders).insert({ customer, number, total: totalOf(customer, number), note });
      }
    }
  });
  return storage;
}

describe('a slice', () => {
  let storage: EngineStorage;
  before(async () => {
    storage = await filledStorage(300, 5);
  });
  const read = <T>(
    buckets: number[] | undefined,
    work: (tx: Transaction) => T,
    meter = new CallMeter(),
  ) =>
    storage.read((rows) =>
      work(openTransaction(rows, { fn: 'f', keyed: undefined, mayWrite: false, meter, buckets })),
    );

  it("returns the rows of its buckets, in the whole space's order", async () => {
    const random = new SeededRandom(1);
    const pick = <const T>(list: readonly T[]) => list[random.integer(list.length)] as T;
    const values = {
      customer: () => random.integer(300),
      number: () => random.integer(5),
      total: () => pick([random.integer(50), 7.5]),
      note: () => pick([null, 'a', 'b', 'c']),
    };
    let matched = 0;
    for (let round = 0; round < 400; round++) {
      const buckets = ids.filter(() => random.integer(3) > 0);
      const conditions = Array.from({ length: random.integer(3) }, () => {
        const field = pick(['customer', 'number', 'total', 'note']);
        return [pick(['=', '>', '>=', '<', '<=']), field, values[field]()];
      }) as never[];
      const options = {
        index: pick([undefined, undefined, 'total', 'note']),
        order: pick([undefined, 'asc', 'desc']),
      };
      const whole = await read(undefined, (tx) => tx(orders).select(conditions, options));
      const expected = whole.filter(({ customer }) => buckets.includes(bucketOf(customer)));
      matched += expected.length;
      const found = await read(buckets, (tx) => {
        const first = tx(orders).page(conditions, { ...options, first: 7 });
        const after = first.next;
        const rest = after ? tx(orders).page(conditions, { ...options, first: 7, after }).rows : [];
        return {
          all: [...tx(orders).pairs(conditions, options)],
          three: tx(orders).select(conditions, { ...options, first: 3 }),
          pages: [...first.rows, ...rest],
          count: tx(orders).count(conditions),
        };
      });
      const [three, pages] = [expected.slice(0, 3), expected.slice(0, 14)];
      const wanted = { all: expected, three, pages, count: expected.length };
      assert.deepEqual(found, wanted, JSON.stringify([conditions, options]));
    }
    assert.ok(matched > 10_000);
  });

  it('finds a row by its key only in its own buckets, and reads one key without the others', async () => {
    const meter = new CallMeter();
    const found = await read(
      ids.slice(0, 60),
      (tx) => [
        tx(orders).get([3, 0])?.customer,
        tx(orders).get([70, 0]),
        tx(orders).count([['=', 'customer', 3]]),
        tx(orders).count([['=', 'customer', 70]]),
      ],
      meter,
    );
    assert.deepEqual([found, meter.scannedRows], [[3, undefined, 5, 0], 10]);
  });
});

interface World {
  nowMs: number;
  move: (id: number, to: number) => Promise<void>;
}

interface Trial {
  run?: (tx: ReadTransaction) => unknown[];
  sliced?: boolean[];
  beforeSlice?: (world: World) => unknown;
}

describe('a sliced queryAll', () => {
  const [CUSTOMERS, EACH] = [1000, 50];
  const totals = (tx: ReadTransaction) => {
    const sums: Record<number, number> = {};
    try {
      for (const { customer, total } of tx(orders).pairs([['>=', 'total', 0]]))
        sums[customer] = (sums[customer] ?? 0) + total;
    } catch {
      // A function that swallows errors must not return half of an abandoned slice.
    }
    return Object.entries(sums);
  };
  const expected = Array.from({ length: CUSTOMERS }, (_, customer) => {
    const each = Array.from({ length: EACH }, (__, number) => totalOf(customer, number));
    return [String(customer), each.reduce((a, b) => a + b)];
  });
  let storages: EngineStorage[];
  before(async () => {
    storages = [await filledStorage(CUSTOMERS, EACH), await filledStorage(CUSTOMERS, EACH)];
  });

  /** Both storages have all rows, and show those of the buckets that they own. The router's routes are never updated. */
  async function call({ run = totals, sliced = [true, true], beforeSlice }: Trial) {
    const replies: SliceReply[] = [];
    const owners = new Map<number, number>();
    const move = async (id: number, to: number) => {
      owners.set(id, to);
      for (const [at, storage] of storages.entries())
        await storage.write((rows) => setBucket(rows, id, at === to ? 'active' : 'sent'));
    };
    const world = { nowMs: 0, move };
    const clock = { monotonicMs: () => world.nowMs, wallMs: () => 0, sleep: async () => undefined };
    const first = (id: number) => (id <= BUCKETS / 2 ? 0 : 1);
    for (const id of ids) await world.move(id, first(id));
    const entries = storages.map((storage, at) => {
      const f = queryAll({ sliced: sliced[at]!, run, merge: (parts) => parts });
      const role = { name: 'r', functions: { f } };
      const limits = { bytes: 1e6, idempotencyKeyTtlMs: 1 };
      const options = { storage: () => storage, roles: () => [role], clock, limits };
      return new FunctionStorage(options).entryOf(role, 'queryAll.f');
    });
    const ask = async (at: number, request: unknown) => {
      const reply = await entries[at]!({ logger: silentLogger } as never, request as never);
      replies.push(reply as SliceReply);
      return reply;
    };
    const router = {
      bucketCount: () => BUCKETS,
      ownerOf: (id: number) => String(first(id)),
      whole: {
        read: async ({ args }: BucketCall) =>
          new Map([
            [0, await ask(0, args[0])],
            [1, await ask(1, args[0])],
          ]),
      },
      call: async ({ bucketId, args }: BucketCall) => {
        await beforeSlice?.(world);
        return ask(owners.get(bucketId)!, args[0]);
      },
    };
    const route = { group: 'default', role: 'r', fn: 'queryAll.f', timeoutMs: 1000 };
    const request = { input: encodeValue(undefined, 'input'), user: 'u' };
    const options = {
      router: router as never,
      clock,
      fn: 'r.f',
      route,
      request,
      choice: undefined,
    };
    const parts = await new SlicedRead(options).parts();
    const rows = parts.flatMap(({ part }) => decode(part) as unknown as [number, number][]);
    return { replies, rows: rows.sort((a, b) => a[0] - b[0]) };
  }

  it('reads each key exactly once while buckets move back and forth, in short slices', async () => {
    for (const seed of [1, 2, 3]) {
      const random = new SeededRandom(seed);
      const beforeSlice = async ({ move }: World) => {
        for (let n = 0; n < 4; n++) await move(1 + random.integer(BUCKETS), random.integer(2));
      };
      const { rows, replies } = await call({ beforeSlice });
      assert.deepEqual(rows, expected);
      assert.ok(replies.every((reply) => (reply?.rows ?? 0) <= SLICE_MAX.rows));
    }
  });

  it('runs once per replica set if an index makes it short', async () => {
    const run = (tx: ReadTransaction) => tx(orders).select([['>=', 'total', 40]], { first: 10 });
    const { replies, rows } = await call({ run });
    assert.deepEqual([replies.length, rows.length], [2, 20]);
  });

  it('is exact while a replica set runs a version that is not sliced', async () => {
    assert.deepEqual((await call({ sliced: [true, false] })).rows, expected);
  });

  it('says how far it got when its time runs out', async () => {
    const beforeSlice = (world: World) => (world.nowMs += 300);
    await assert.rejects(call({ beforeSlice }), {
      code: 'BUDGET_EXCEEDED',
      message: /^r\.f read only \d+ of 120 buckets within its timeout of 1000 ms/,
    });
  });

  it('limits the total size of its parts', async () => {
    const run = (tx: ReadTransaction) => [totals(tx).length, new Uint8Array(4 * 2 ** 20)];
    await assert.rejects(call({ run }), { code: 'BUDGET_EXCEEDED', message: /more than 32 MiB/ });
  });
});
