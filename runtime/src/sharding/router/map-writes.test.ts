/** Tests map writes, and the reservations that keep their buckets from moving. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { within } from '../../foundation/async/within.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { PeerError } from '../../net/peers.ts';
import type { BucketTable } from '../../storage/core/memory/buckets/bucket-table.ts';
import { typedCalls } from '../../test-doubles/protocol/typed-calls.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { BucketReferences } from '../buckets/bucket-references.ts';
import { BucketReservations } from '../buckets/bucket-reservations.ts';
import { BucketRoutes } from './core/bucket-routes.ts';
import { type MapWrite, MapWrites } from './map-writes.ts';
import type { RouterRoutes } from './router-routes.ts';

const COUNT = 4;

/** Simulates one storage leader, with its buckets and the write function that the map call runs. */
class Storage {
  readonly references: BucketReferences;
  readonly holds: BucketReservations;
  readonly ids: Set<number>;
  runs = 0;
  args: unknown;
  fails: Error | undefined;
  /** How long this leader takes to reserve its buckets. */
  stallsMs = 0;
  readonly #clock: SimulatedClock;

  constructor(clock: SimulatedClock, ids: readonly number[]) {
    this.#clock = clock;
    this.ids = new Set(ids);
    this.references = new BucketReferences(clock);
    let last = 0;
    this.holds = new BucketReservations({
      clock,
      references: this.references,
      requireLeader: () => undefined,
      random: { fraction: () => 0, uuid: () => String(++last) },
      buckets: () =>
        ({
          isWritable: (id) => this.ids.has(id),
          idsOf: () => [...this.ids],
          row: () => undefined,
        }) as Partial<BucketTable> as BucketTable,
    });
  }

  get heldIds(): readonly number[] {
    return [...this.ids].filter((id) => this.references.isWritten(id));
  }

  async answer(method: string, body: unknown): Promise<unknown> {
    if (method === 'bucket.hold' && this.stallsMs > 0) await this.#clock.sleep(this.stallsMs);
    if (method !== 'bucket.call') return this.holds.handlers().get(method)?.(body);
    const { hold, args } = body as { hold: string; args: unknown };
    this.args = args;
    this.holds.require(hold);
    assert.deepEqual(this.heldIds.length > 0, true);
    this.runs++;
    this.holds.release(hold);
    if (this.fails !== undefined) throw this.fails;
    return { value: this.ids.size, cover: null };
  }
}

class World {
  readonly clock = new SimulatedClock();
  readonly sets: Readonly<Record<string, Storage>>;
  readonly writes: MapWrites;
  readonly #routes = new BucketRoutes({ bucket_count: COUNT, bootstrapped: true, assignment: [] });

  constructor(buckets: Readonly<Record<string, readonly number[]>>) {
    this.sets = Object.fromEntries(
      Object.entries(buckets).map(([uuid, ids]) => [uuid, new Storage(this.clock, ids)]),
    );
    this.#discover();
    const router = {
      routes: {
        discover: async () => this.#discover(),
        whyLost: () => undefined,
      } as unknown as RouterRoutes,
      bucketCount: () => COUNT,
      owners: () => [...this.#routes.owners().keys()],
      ownerOf: (id: number) => this.#routes.ownerOf(id),
      ask: typedCalls(
        async (uuid: string, method: string, body: unknown, timeoutMs: number = 2000) => {
          const answer = this.sets[uuid]?.answer(method, body);
          if (answer === undefined) throw new PeerError('not-sent', uuid);
          if (await within(this.clock, timeoutMs, answer)) return answer;
          throw new PeerError('unknown', `${uuid} did not answer in time`);
        },
      ),
    };
    this.writes = new MapWrites(router, this.clock);
  }

  async write(options: Partial<MapWrite> = {}): Promise<readonly (readonly [string, unknown])[]> {
    const call = { role: 'r', fn: 'f', args: [], timeoutMs: 1000 };
    const done = this.writes.write({ ...call, ...options });
    done.catch(() => undefined);
    await this.clock.advance(1001);
    return [...(await done)];
  }

  /** Moves buckets between two replica sets, one after another, as fast as that is allowed. */
  async rebalance(): Promise<never> {
    const [a, b] = Object.values(this.sets);
    assert(a !== undefined && b !== undefined, 'buckets move between two');
    for (let moved = 0; ; moved++) {
      const id = (moved % COUNT) + 1;
      const [from, to] = a.ids.has(id) ? [a, b] : [b, a];
      while (!from.references.mayMove || from.references.isWritten(id)) await this.clock.sleep(1);
      from.ids.delete(id);
      await this.clock.sleep(30);
      to.ids.add(id);
    }
  }

  #discover(): void {
    for (const [uuid, { ids }] of Object.entries(this.sets)) {
      const ranges = [...ids].map((id) => ({ first: id, last: id }));
      this.#routes.told(uuid, ranges);
    }
  }
}

describe('a map write', () => {
  it('runs once on each replica set with its buckets reserved, and then releases them', async () => {
    const world = new World({ a: [1, 2], b: [3, 4] });
    assert.deepEqual(await world.write(), [
      ['a', 2],
      ['b', 2],
    ]);
    assert.deepEqual(
      Object.values(world.sets).flatMap(({ heldIds }) => heldIds),
      [],
    );
  });

  it('starts immediately, even with a timeout of many hours', async () => {
    const world = new World({ a: [1, 2], b: [3, 4] });
    const call = { role: 'r', fn: 'f', args: [], timeoutMs: 7_200_000 };
    world.writes.write(call).catch(() => undefined);
    await world.clock.advance(1000);
    assert.equal(world.sets['a']?.runs, 1);
  });

  it('runs only on the owners of the given buckets', async () => {
    const world = new World({ a: [1, 2], b: [3, 4] });
    assert.deepEqual(await world.write({ bucketIds: [3, 4, 3] }), [['b', 2]]);
    assert.equal(world.sets['a']?.runs, 0);
  });

  it('passes each replica set the values of the buckets that it owns now', async () => {
    const world = new World({ a: [1, 2], b: [3, 4] });
    const { a, b } = world.sets;
    a?.ids.delete(2);
    b?.ids.add(2);
    const byBucket = new Map([
      [1, 'one'],
      [2, 'two'],
    ]);
    await world.write({ args: ['all'], bucketIds: [1, 2], byBucket });
    assert.deepEqual(a?.args, ['all', [[1, 'one']]]);
    assert.deepEqual(b?.args, ['all', [[2, 'two']]]);
  });

  it('starts nowhere while a bucket is in transit', async () => {
    const world = new World({ a: [1, 2], b: [4] });
    const { a, b } = world.sets;
    void world.clock.sleep(300).then(() => {
      assert.deepEqual([a?.runs, b?.runs], [0, 0]);
      b?.ids.add(3);
    });
    assert.deepEqual(await world.write(), [
      ['a', 2],
      ['b', 2],
    ]);
    assert.deepEqual([a?.runs, b?.runs], [1, 1]);
  });

  for (const bucketIds of [undefined, [1, 2, 3, 4]]) {
    it(`starts during continuous rebalancing, with ${bucketIds ? 'a' : 'no'} list of buckets`, async () => {
      const world = new World({ a: [1, 2], b: [3, 4] });
      void world.rebalance();
      assert.equal((await world.write({ bucketIds })).length, 2);
    });
  }

  it('writes nothing and keeps no reservation if it never gets all buckets', async () => {
    const world = new World({ a: [1, 2], b: [4] });
    await assert.rejects(world.write(), { code: 'BUCKET_MOVING' });
    await assert.rejects(world.write({ bucketIds: [3] }), { code: 'NO_LEADER' });
    const { a, b } = world.sets;
    assert.deepEqual([a?.runs, b?.runs, a?.heldIds, b?.heldIds], [0, 0, [], []]);
  });

  for (const stallsMs of [950, 1200]) {
    it(`starts nowhere if one reservation takes ${stallsMs} of 1000 ms`, async () => {
      const world = new World({ a: [1, 2], b: [3, 4] });
      const { a, b } = world.sets;
      if (b !== undefined) b.stallsMs = stallsMs;
      await assert.rejects(world.write(), { code: 'NO_LEADER', message: /safe to try again/ });
      await world.clock.advance(5000);
      assert.deepEqual([a?.runs, b?.runs, a?.heldIds, b?.heldIds], [0, 0, [], []]);
    });
  }

  it('reports an unknown function if no replica set has it', async () => {
    const world = new World({ a: [1, 2], b: [3, 4] });
    for (const set of Object.values(world.sets))
      set.fails = new ClusterError('ROLE_FUNCTION_UNKNOWN');
    await assert.rejects(world.write(), { code: 'ROLE_FUNCTION_UNKNOWN' });
  });

  it('names the replica sets on which it failed', async () => {
    const world = new World({ a: [1, 2], b: [3, 4] });
    const { b } = world.sets;
    if (b !== undefined) b.fails = new ClusterError('DUPLICATE_KEY');
    await assert.rejects(world.write(), {
      code: 'PARTLY_DONE',
      effect: 'partial',
      details: { done: ['a'], failed: ['b'] },
    });
  });

  it('has no effect only if it had none on any replica set', async () => {
    for (const [effect, code] of [
      ['none', 'DUPLICATE_KEY'],
      ['unknown', 'PARTLY_DONE'],
    ] as const) {
      const world = new World({ a: [1, 2], b: [3, 4] });
      world.sets['a']!.fails = new ClusterError('DUPLICATE_KEY');
      world.sets['b']!.fails = new ClusterError('DUPLICATE_KEY', { effect });
      await assert.rejects(world.write(), { code, effect });
    }
  });
});

describe('a bucket reservation', () => {
  it('expires if its call never arrives', async () => {
    const clock = new SimulatedClock();
    const storage = new Storage(clock, [1, 2]);
    const body = { replicaSetUuid: 'a', bucketIds: [1], timeoutMs: 500 };
    const { hold } = (await storage.answer('bucket.hold', body)) as { hold: string };
    assert.deepEqual(storage.heldIds, [1]);
    await clock.advance(501);
    assert.deepEqual(storage.heldIds, []);
    await assert.rejects(storage.answer('bucket.call', { hold }), { code: 'BUCKET_MOVING' });
  });

  it('lasts until its function ends, however long that takes', async () => {
    const clock = new SimulatedClock();
    const storage = new Storage(clock, [1, 2]);
    const body = { replicaSetUuid: 'a', bucketIds: [1], timeoutMs: 500 };
    const { hold } = (await storage.answer('bucket.hold', body)) as { hold: string };
    storage.holds.require(hold);
    await clock.advance(501);
    assert.deepEqual(storage.heldIds, [1]);
    storage.holds.release(hold);
    assert.deepEqual(storage.heldIds, []);
  });

  it('is rejected for a bucket that is about to be sent', async () => {
    const storage = new Storage(new SimulatedClock(), [1, 2]);
    storage.references.close([1]);
    const ask = (bucketIds: readonly number[] | null): Promise<unknown> =>
      storage.answer('bucket.hold', { replicaSetUuid: 'a', bucketIds, timeoutMs: 500 });
    await assert.rejects(ask([1]), { details: { executed: false } });
    assert.equal(((await ask(null)) as { cover: { count: number } }).cover.count, 1);
  });
});
