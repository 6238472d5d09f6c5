/** Tests where and how often a router looks for buckets that move. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Topology, topologySchema, type VshardGroups } from '../../contract/cluster-config.ts';
import { SpaceCache } from '../../crud/router/space-cache.ts';
import { StorageCalls } from '../../crud/router/storage-calls.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { PeerError } from '../../net/peers.ts';
import { runUntilSettled } from '../../test-doubles/simulated/run-clock.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { RouterService } from './router-service.ts';
import { makeVshard } from './vshard-access.ts';

const uuidOf = (letter: string): string => `00000000-0000-4000-8000-00000000000${letter}`;
const nameOf = (uuid: string): string => uuid.slice(-1);
const A = uuidOf('a');
const B = uuidOf('b');
const C = uuidOf('c');

function topologyOf(sets: readonly string[], group: (uuid: string) => string): Topology {
  const servers = sets.map((uuid) => [
    uuid,
    { uri: `${nameOf(uuid)}:1`, http_uri: 'h:1', alias: nameOf(uuid), replicaset_uuid: uuid },
  ]);
  const replicasets = sets.map((uuid) => [
    uuid,
    { alias: nameOf(uuid), failover_priority: [uuid], vshard_group: group(uuid) },
  ]);
  return topologySchema.parse({
    servers: Object.fromEntries(servers) as unknown,
    replicasets: Object.fromEntries(replicasets) as unknown,
  });
}

const call = { role: 'r', fn: 'f', args: [], timeoutMs: 1000 };

/** Simulates replica sets with one leader each, which own buckets or know where they went. */
class World {
  readonly clock = new SimulatedClock();
  /** What each replica set reports for a bucket: that it is here, in transit, or sent to another set. */
  readonly buckets = new Map<string, Map<number, 'here' | 'moving' | { to: string }>>();
  readonly asked: string[] = [];
  topology: Topology;
  groups: VshardGroups;
  readonly router: RouterService;
  readonly #ended = new AbortController();

  constructor(
    groups: VshardGroups,
    sets = [A, B],
    group: (uuid: string) => string = () => 'default',
  ) {
    this.groups = groups;
    this.topology = topologyOf(sets, group);
    for (const { assignment } of Object.values(groups)) {
      for (const { replicaset_uuid: uuid, first, last } of assignment)
        for (let id = first; id <= last; id++) this.put(uuid, id, 'here');
    }
    this.router = new RouterService({
      clock: this.clock,
      topology: () => this.topology,
      groups: () => this.groups,
      leaderOf: (uuid) => ({ uuid, term: 1 }),
      storesBuckets: () => true,
      ownUuid: '',
      peers: { call: async (address, method, body) => this.#answer(address, method, body) },
    });
    void this.router.routes.run(this.#ended.signal);
  }

  put(uuid: string, id: number, what: 'here' | 'moving' | { to: string }): void {
    const buckets = this.buckets.get(uuid) ?? new Map<number, typeof what>();
    this.buckets.set(uuid, buckets.set(id, what));
  }

  move(id: number, from: string, to: string): void {
    this.put(from, id, { to });
    this.put(to, id, 'here');
  }

  call(bucketId: number, group?: string): Promise<unknown> {
    return this.#end(this.router.call({ ...call, mode: 'write', bucketId, group }));
  }

  /** Runs a map call on all replica sets, or on the owners of the given buckets. */
  whole(bucketIds?: readonly number[]): Promise<unknown> {
    const { whole, wholeWrites } = this.router;
    return this.#end(bucketIds ? wholeWrites.write({ ...call, bucketIds }) : whole.read(call));
  }

  /** Loads the space definitions, as `crud` does before its first request. */
  loadSpaces(): Promise<unknown> {
    const spaces = new SpaceCache(new StorageCalls(this.router), this.clock);
    return this.#end(spaces.load('default', call.timeoutMs));
  }

  #end(done: Promise<unknown>): Promise<unknown> {
    return runUntilSettled(this.clock, 'the call', done);
  }

  #answer(address: string, method: string, body: unknown): unknown {
    const uuid = uuidOf(address.charAt(0));
    const buckets = this.buckets.get(uuid);
    if (buckets === undefined) throw new PeerError('not-sent', `${address} is gone`);
    if (method === 'bucket.routes') return this.#routes(buckets, body as { version: string });
    const { bucketId } = body as { bucketId: number };
    this.asked.push(`${bucketId} ${address.charAt(0)}`);
    if (bucketId === 0) return { value: { kind: 'done', result: [] }, cover: null };
    const found = buckets.get(bucketId);
    if (found === 'here') return nameOf(uuid);
    const isMoving = found === 'moving';
    const details = {
      executed: false,
      ...(typeof found === 'object' && { destination: found.to }),
    };
    throw new ClusterError(isMoving ? 'BUCKET_MOVING' : 'WRONG_BUCKET', { details });
  }

  #routes(buckets: ReadonlyMap<number, unknown>, { version }: { version: string | null }): unknown {
    const here = [...buckets].flatMap(([id, what]) => (what === 'here' ? [id] : []));
    const now = here.join();
    const ranges = here.map((id) => ({ first: id, last: id }));
    const isReceiving = [...buckets.values()].includes('moving');
    return { version: now, ranges: now === version ? null : ranges, isReceiving };
  }
}

const range = (replicaset_uuid: string, first: number, last: number) => ({
  replicaset_uuid,
  first,
  last,
});
const groupOf = (...assignment: VshardGroups[string]['assignment']): VshardGroups[string] => ({
  bucket_count: 10,
  bootstrapped: true,
  assignment,
});

describe('a router while buckets move', () => {
  it('follows a bucket to its new owner, and routes there directly afterwards', async () => {
    const world = new World({ default: groupOf(range(A, 1, 5), range(B, 6, 10)) });
    world.move(3, A, B);
    assert.equal(await world.call(3), 'b');
    assert.equal(await world.call(3), 'b');
    assert.equal(await world.call(4), 'a');
    assert.deepEqual(world.asked, ['3 a', '3 b', '3 b', '4 a']);
  });

  it('learns from one rejection about all buckets that moved to the same replica set', async () => {
    const world = new World({ default: groupOf(range(A, 1, 5), range(B, 6, 10)) });
    await world.call(1);
    await world.clock.advance(1000);
    for (const id of [3, 4, 5]) world.move(id, A, B);
    for (const id of [3, 4, 5, 2]) await world.call(id);
    assert.deepEqual(world.asked, ['1 a', '3 a', '3 b', '4 b', '5 b', '2 a']);
  });

  it('waits for a bucket in transit', async () => {
    const world = new World({ default: groupOf(range(A, 1, 5), range(B, 6, 10)) });
    world.put(A, 1, 'moving');
    void world.clock.sleep(300).then(() => world.move(1, A, B));
    assert.equal(await world.call(1), 'b');
  });

  it('reports that a bucket is moving if the transfer takes too long', async () => {
    const world = new World({ default: groupOf(range(A, 1, 10)) });
    world.put(A, 1, 'moving');
    await assert.rejects(world.call(1), { code: 'BUCKET_MOVING' });
  });

  it('does not spin between two replica sets that redirect to each other', async () => {
    const world = new World({ default: groupOf(range(A, 1, 5), range(B, 6, 10)) });
    world.put(A, 1, { to: B });
    world.put(B, 1, { to: A });
    await assert.rejects(world.call(1), { code: 'NO_LEADER' });
    assert.ok(world.asked.length < 20, `${world.asked.length} questions in a second`);
  });

  it('finds buckets whose initial owner has left the cluster', async () => {
    const world = new World({ default: groupOf(range('expelled', 1, 5), range(B, 6, 10)) }, [B, C]);
    for (let id = 1; id <= 5; id++) world.put(C, id, 'here');
    assert.equal(await world.call(2), 'c');
    assert.equal(world.router.routes.of('default')?.unknownCount, 0);
  });

  it('finds a storage to ask for spaces when all initial owners have left the cluster', async () => {
    const world = new World({ default: groupOf(range('expelled', 1, 10)) }, [C]);
    for (let id = 1; id <= 10; id++) world.put(C, id, 'here');
    // Time passes without any call, so the router's polling loop is asleep when the spaces are loaded. The load must
    // wake it to find the buckets.
    await world.clock.advance(100);
    await world.loadSpaces();
    assert.deepEqual(world.asked, ['0 c']);
  });

  it('reports when there is no storage to ask for spaces, and finds one that appears later', async () => {
    const world = new World({ default: groupOf(range('expelled', 1, 10)) }, [C]);
    await assert.rejects(world.loadSpaces(), { code: 'NOT_READY', message: /group "default"/ });
    void world.clock.sleep(300).then(() => world.put(C, 1, 'here'));
    await world.loadSpaces();
    assert.deepEqual(world.asked, ['0 c']);
  });

  it('finds buckets that passed through a replica set that left before the router started', async () => {
    const world = new World({ default: groupOf(range(A, 1, 5), range(C, 6, 10)) }, [A, C]);
    world.move(1, A, B);
    world.move(1, B, C);
    world.buckets.delete(B);
    assert.equal(await world.call(1), 'c');
    assert.ok(world.clock.monotonicMs() < 500);
  });

  it('polls all storages for their buckets on first use', async () => {
    const world = new World({ default: groupOf(range(A, 1, 5), range(B, 6, 10)) });
    for (let id = 1; id <= 5; id++) world.move(id, A, B);
    await world.call(1);
    await world.clock.advance(100);
    assert.equal(world.router.ownerOf(2), B);
  });

  it('finds the buckets of a replica set that left during the search', async () => {
    const world = new World({ default: groupOf(range(A, 1, 5), range(B, 6, 10)) });
    assert.equal(await world.call(1), 'a');
    for (let id = 1; id <= 5; id++) world.move(id, A, B);
    world.buckets.delete(A);
    world.topology = topologyOf([B], () => 'default');
    assert.equal(await world.call(1), 'b');
  });

  it('names a lost bucket once all storages have responded', async () => {
    const lost = { code: 'NO_ROUTE_TO_BUCKET', message: /bucket 2\..* "tonearm rebalance remake"/ };
    const groups = { default: groupOf(range('expelled', 1, 5), range(B, 6, 10)) };
    const world = new World(groups, [B]);
    await assert.rejects(world.call(2), lost);
    await assert.rejects(world.whole(), { code: 'NO_ROUTE_TO_BUCKET' });
    await assert.rejects(world.whole([7, 2]), lost);
    const silent = new World(groups, [A, B]);
    await assert.rejects(silent.call(2), { code: 'NO_LEADER', message: /bucket 2/ });
  });

  it('names a lost bucket when its replica set still exists but has lost its data', async () => {
    const world = new World({ default: groupOf(range(A, 1, 5), range(B, 6, 10)) });
    world.buckets.get(A)?.clear();
    await assert.rejects(world.call(2), { code: 'NO_ROUTE_TO_BUCKET' });
    world.put(A, 2, 'here');
    assert.equal(await world.call(2), 'a');
  });

  it('does not mistake a bucket that is in transit for a long time for a lost one', async () => {
    const world = new World({ default: groupOf(range(A, 1, 5), range(B, 6, 10)) });
    world.put(A, 2, { to: B });
    world.put(B, 2, 'moving');
    const { routes } = world.router;
    for (let round = 0; round < 2; round++) await routes.discover('default');
    assert.equal(routes.whyLost('default', [2]), undefined);
    world.buckets.get(B)?.delete(2);
    for (let round = 0; round < 2; round++) await routes.discover('default');
    assert.match(routes.whyLost('default', [2]) ?? '', /no replica set has bucket 2/);
  });

  it('keeps the routes of different groups separate', async () => {
    const world = new World(
      { default: groupOf(range(A, 1, 10)), hot: groupOf(range(B, 1, 10)) },
      [A, B],
      (uuid) => (uuid === A ? 'default' : 'hot'),
    );
    assert.deepEqual([await world.call(1), await world.call(1, 'hot')], ['a', 'b']);
    const refused = { code: 'REQUEST_INVALID', field: 'group' };
    await assert.rejects(world.call(1, 'cold'), refused);
    const cold = { ...call, group: 'cold' };
    await assert.rejects(world.router.whole.read(cold), refused);
    await assert.rejects(world.router.wholeWrites.write(cold), refused);
    const vshard = makeVshard(world.router, 'cold');
    assert.throws(() => vshard.bucketId('x'), refused);
    assert.throws(() => vshard.bucketIdMpCrc32('x'), refused);
  });
});

describe('a router that holds calls for a dead replica set whose buckets have moved', () => {
  function givenDrained(): World {
    const world = new World({ default: groupOf(range(A, 1, 10)) });
    for (let id = 1; id <= 10; id++) world.move(id, A, B);
    world.buckets.delete(A);
    return world;
  }

  it('sends each of them once to the new owner, as soon as that is found', async () => {
    const world = givenDrained();
    const answer = world.router.call({ ...call, mode: 'write', bucketId: 3 });
    await world.clock.advance(100);
    assert.deepEqual(world.asked, ['3 b']);
    assert.equal(await answer, 'b');
  });

  it('releases only the calls whose bucket is reported to have moved', async () => {
    const world = new World({ default: groupOf(range(A, 1, 10)) });
    world.buckets.delete(A);
    const stays = world.router.call({ ...call, mode: 'write', bucketId: 4 });
    const refused = assert.rejects(stays, { code: 'NO_LEADER' });
    void world.router.call({ ...call, mode: 'write', bucketId: 3 });
    await world.clock.advance(500);
    world.put(B, 3, 'here');
    world.router.routes.moved('default', 3, B);
    await world.clock.advance(0);
    assert.deepEqual(world.asked, ['3 b']);
    await world.clock.advance(500);
    await refused;
  });

  it('sends map calls to the replica sets that now own the buckets', async () => {
    const world = givenDrained();
    // The map call fails, because the simulated storages never report a complete set of buckets. Only the replica set
    // that it was sent to matters here.
    await assert.rejects(world.whole(), { code: 'BUCKET_MOVING' });
    assert.equal(world.asked[0], '0 b');
  });

  it('makes crud ask the new owners for their spaces', async () => {
    const world = givenDrained();
    const spaces = new SpaceCache(new StorageCalls(world.router), world.clock);
    const loaded = spaces.load('default', call.timeoutMs);
    await world.clock.advance(100);
    assert.deepEqual(world.asked, ['0 b']);
    await loaded;
  });
});
