import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  type ReplicaSetConfig,
  topologySchema,
  type VshardGroup,
} from '../../contract/cluster-config.ts';
import type { BucketMove } from '../../contract/sharding.ts';
import { silentLogger } from '../../foundation/logger.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { BucketSurvey } from '../buckets/bucket-survey.ts';
import type { Intake } from '../core/intake.ts';
import { RebalancerService } from './rebalancer-service.ts';

const A = '00000000-0000-4000-8000-00000000000a';
const B = '00000000-0000-4000-8000-00000000000b';
const C = '00000000-0000-4000-8000-00000000000c';

interface Source {
  buckets: number;
  isAnswering: boolean;
  /** Without this, the leader behaves like a release that does not have the method. */
  intake?: (buckets: number) => Intake;
  readonly moves: Map<string, { moved: number; left: number }>;
}

/** Simulates storages that move ten buckets every 100 ms. Each leader has the UUID of its replica set. */
class World {
  readonly clock = new SimulatedClock();
  readonly storages = new Map<string, Source>();
  readonly orders: string[] = [];
  readonly #weights: Record<string, Partial<ReplicaSetConfig>>;
  readonly #ended = new AbortController();
  group: VshardGroup;
  isMoving = true;
  configVersion = 1;

  constructor(buckets: Record<string, number>, group: Partial<VshardGroup> = {}) {
    for (const [uuid, count] of Object.entries(buckets)) {
      this.storages.set(uuid, { buckets: count, isAnswering: true, moves: new Map() });
    }
    this.#weights = Object.fromEntries(Object.keys(buckets).map((uuid) => [uuid, { weight: 1 }]));
    const total = Object.values(buckets).reduce((sum, count) => sum + count, 0);
    this.group = { bucket_count: total, bootstrapped: true, assignment: [], ...group };
  }

  rebalancer(replicaSetUuid: string): RebalancerService {
    const { clock } = this;
    const topology = () => this.#topology();
    const survey = new BucketSurvey({
      topology,
      peers: this.#peers,
      leaderOf: (uuid) => ({ uuid }),
      storesBuckets: () => true,
    });
    const service = new RebalancerService({
      replicaSetUuid,
      survey,
      clock,
      logger: silentLogger,
      random: { uuid: () => 'plan' },
      capabilities: { isKnownToLack: () => false },
      topology,
      groups: () => ({ default: this.group }),
      configVersion: () => this.configVersion,
      isLeader: () => true,
      usedBytes: () => 0,
      measure: async () => ({ sizes: [], next: null }),
      isLed: (uuid) => this.storages.get(uuid)?.isAnswering === true,
    });
    void service.run(this.#ended.signal);
    return service;
  }

  weigh(uuid: string, weight: number): void {
    this.#weights[uuid] = { weight };
  }

  async pass(durationMs: number): Promise<void> {
    for (let passedMs = 0; passedMs < durationMs; passedMs += 100) {
      await this.clock.advance(100);
      if (this.isMoving) this.#move();
    }
  }

  counts(): readonly number[] {
    return [...this.storages.values()].map(({ buckets }) => buckets);
  }

  end(): void {
    this.#ended.abort();
  }

  #move(): void {
    for (const source of this.storages.values()) {
      for (const [to, order] of source.moves) {
        const destination = this.storages.get(to);
        if (!source.isAnswering || destination?.isAnswering !== true) continue;
        const count = Math.min(10, order.left);
        source.buckets -= count;
        destination.buckets += count;
        order.moved += count;
        order.left -= count;
      }
    }
  }

  #topology(): ReturnType<typeof topologySchema.parse> {
    const uuids = [...this.storages.keys()];
    const set = (uuid: string) => ({ alias: uuid.slice(-1), failover_priority: [uuid] });
    const server = (uuid: string) => ({
      uri: `${uuid}:1`,
      http_uri: `${uuid}:2`,
      alias: uuid,
      replicaset_uuid: uuid,
    });
    return topologySchema.parse({
      servers: Object.fromEntries(uuids.map((uuid) => [uuid, server(uuid)])),
      replicasets: Object.fromEntries(
        uuids.map((uuid) => [uuid, { ...set(uuid), ...this.#weights[uuid] }]),
      ),
    });
  }

  readonly #peers: Peers = {
    call: async (address, method, body) => {
      const replicaSetUuid = address.slice(0, -2);
      const source = this.storages.get(replicaSetUuid);
      if (source?.isAnswering !== true) throw new PeerError('not-sent', 'refused');
      if (method === 'bucket.stat') {
        const moves = [...source.moves].map(
          ([to, { moved, left }]): BucketMove => ({
            to,
            moved,
            left,
            bytes: moved * 1000,
            error: this.isMoving ? null : 'the disk is full',
          }),
        );
        const view = { counts: { active: source.buckets }, moves };
        return { replicaSetUuid, isLocked: false, view };
      }
      if (method === 'bucket.intake')
        return source.intake?.(source.buckets) ?? { copies: 1, copiesNeeded: 1 };
      if (method === 'bucket.routes') {
        const first = replicaSetUuid === A ? 1 : 50;
        return { version: '', ranges: [{ first, last: first + source.buckets - 1 }] };
      }
      assert.equal(method, 'bucket.send');
      const { to, count } = body as { to: string; count: number };
      this.orders.push(`${replicaSetUuid.slice(-1)}>${to.slice(-1)} ${count}`);
      source.moves.set(to, { moved: source.moves.get(to)?.moved ?? 0, left: count });
      return {};
    },
  };
}

describe('the rebalancer', () => {
  /**
   * Simulates a leader change, checks that the rebalancer orders no bucket moves for about `pauseMs`, and returns the
   * orders that it gives right after that.
   */
  async function ordersAfter(pauseMs: number, sets: readonly string[]): Promise<string[]> {
    const world = new World(Object.fromEntries(sets.map((uuid) => [uuid, 100])));
    const rebalancer = world.rebalancer(A);
    await world.pass(1000);
    world.weigh(B, 0);
    rebalancer.leadersChanged();
    await world.pass(pauseMs - 100);
    assert.equal(world.orders.length, 0);
    await world.pass(200);
    world.end();
    return world.orders;
  }

  it('reports a lasting lack of copies or memory once, and continues when it ends', async () => {
    const world = new World({ [A]: 100, [B]: 100 });
    const given = { copies: 1, limitBytes: 200 };
    for (const storage of world.storages.values()) {
      storage.intake = (bytes) => {
        const { copies, limitBytes } = given;
        const sizes = { liveBytes: bytes, usedBytes: bytes, shardedBytes: bytes, limitBytes };
        const smallest = { name: 'one', limitBytes };
        return { copies, copiesNeeded: 2, memory: { ...sizes, smallest } };
      };
    }
    world.weigh(B, 0);
    const rebalancer = world.rebalancer(A);
    const topics = (): string[] => rebalancer.issues().map(({ topic }) => topic);
    await world.pass(3000);
    assert.deepEqual(topics(), []);
    await world.pass(70_000);
    assert.deepEqual(topics(), ['buckets-do-not-fit', 'too-few-copies']);
    given.copies = 2;
    await world.pass(3000);
    assert.deepEqual([topics(), world.orders], [['buckets-do-not-fit'], []]);
    given.limitBytes = 240;
    await world.pass(5000);
    assert.deepEqual([topics(), world.counts()], [[], [200, 0]]);
    world.end();
  });

  it('waits briefly after a leader change before it gives orders', async () => {
    assert.deepEqual(await ordersAfter(500, [A, B]), ['b>a 100']);
  });

  it('waits longer if there are many replica sets', async () => {
    const others = Array.from({ length: 18 }, (_, index) => `${A.slice(0, -3)}f${10 + index}`);
    assert.notEqual((await ordersAfter(2000, [A, B, ...others])).length, 0);
  });

  it('gives each source one order, and reports progress', async () => {
    const world = new World({ [A]: 300, [B]: 0, [C]: 0 });
    const rebalancer = world.rebalancer(A);
    await world.pass(5000);
    assert.deepEqual(world.orders, ['a>b 100', 'a>c 100']);
    const [view] = rebalancer.views();
    assert.deepEqual(view, {
      group: 'default',
      state: 'balanced',
      reason: 'balanced',
      plan: [],
      lastError: null,
      moved: 200,
      left: 0,
      bytes: 200_000,
      secondsLeft: null,
      configVersion: 1,
    });
    assert.deepEqual(world.counts(), [100, 100, 100]);
    world.end();
  });

  it('estimates the remaining time from the recent speed', async () => {
    const world = new World({ [A]: 2000, [B]: 0 });
    const rebalancer = world.rebalancer(A);
    await world.pass(4000);
    const [view] = rebalancer.views();
    assert.equal(view?.state, 'moving');
    assert.deepEqual(view.plan, [{ from: A, to: B, buckets: view.left }]);
    assert.ok(view.moved > 300 && view.moved + view.left === 1000);
    assert.ok(Math.abs((view.secondsLeft ?? 0) - view.left / 100) < 1);
    world.end();
  });

  it('runs on the leader of one replica set, and moves to the next if that has no leader', async () => {
    const world = new World({ [A]: 50, [B]: 50 });
    const [first, second] = [world.rebalancer(A), world.rebalancer(B)];
    await world.pass(100);
    assert.deepEqual([first.views().length, second.views().length], [1, 0]);
    const a = world.storages.get(A);
    if (a !== undefined) a.isAnswering = false;
    second.wake();
    await world.pass(100);
    assert.equal(second.views().length, 1);
    world.end();
  });

  it('reports the config version on which its decision is based', async () => {
    const world = new World({ [A]: 50, [B]: 50 });
    const rebalancer = world.rebalancer(A);
    await world.pass(100);
    world.configVersion = 2;
    assert.equal(rebalancer.views()[0]?.configVersion, 1);
    rebalancer.wake();
    await world.pass(100);
    assert.equal(rebalancer.views()[0]?.configVersion, 2);
    world.group = { ...world.group, bucket_count: 200 };
    world.configVersion = 3;
    rebalancer.wake();
    await world.pass(100);
    assert.equal(rebalancer.views()[0]?.configVersion, 2, 'the numbers do not add up');
    world.end();
  });

  it('applies new weights immediately, and withdraws outdated orders', async () => {
    const world = new World({ [A]: 1000, [B]: 0 });
    const rebalancer = world.rebalancer(A);
    await world.pass(1000);
    world.weigh(B, 0);
    rebalancer.wake();
    await world.pass(20_000);
    assert.deepEqual(world.counts(), [1000, 0]);
    world.end();
  });

  it('stops while paused, keeps manual orders given meanwhile, and resumes', async () => {
    const world = new World({ [A]: 1000, [B]: 0 });
    const rebalancer = world.rebalancer(A);
    await world.pass(1000);
    world.group = { ...world.group, rebalancer_paused: true };
    rebalancer.wake();
    await world.pass(1000);
    const paused = world.counts();
    assert.equal(world.orders.at(-1), 'a>b 0');
    assert.equal(rebalancer.views()[0]?.state, 'paused');
    assert.equal(rebalancer.views()[0]?.left, (paused[0] ?? 0) - 500);
    assert.match(rebalancer.issues()[0]?.message ?? '', /tonearm rebalance resume/);
    world.storages.get(A)?.moves.set(B, { moved: 0, left: 10 });
    await world.pass(100_000);
    assert.deepEqual(world.counts(), [(paused[0] ?? 0) - 10, (paused[1] ?? 0) + 10]);
    world.group = { ...world.group, rebalancer_paused: false };
    rebalancer.wake();
    await world.pass(20_000);
    assert.deepEqual(world.counts(), [500, 500]);
    world.end();
  });

  it('also stops a source that was silent when the pause began', async () => {
    const world = new World({ [A]: 0, [B]: 1000 });
    const rebalancer = world.rebalancer(A);
    await world.pass(1000);
    const source = world.storages.get(B);
    assert.ok(source);
    source.isAnswering = false;
    world.group = { ...world.group, rebalancer_paused: true };
    rebalancer.wake();
    await world.pass(10_000);
    source.isAnswering = true;
    await world.pass(100_000);
    assert.equal(world.orders.at(-1), 'b>a 0');
    assert.ok(source.buckets > 500);
    world.end();
  });

  it('reports what blocks transfers, first in its status and then as an issue', async () => {
    const world = new World({ [A]: 100, [B]: 0 });
    world.isMoving = false;
    const rebalancer = world.rebalancer(A);
    await world.pass(10_000);
    assert.equal(rebalancer.views()[0]?.lastError, 'a: the disk is full');
    assert.deepEqual(rebalancer.issues(), []);
    await world.pass(60_000);
    assert.match(rebalancer.issues()[0]?.message ?? '', /^50 buckets .* to move.*the disk is full/);
    world.end();
  });

  it('reports a group that is not bootstrapped only once', () => {
    const world = new World({ [A]: 0, [B]: 0 }, { bucket_count: 100, bootstrapped: false });
    const [first, second] = [world.rebalancer(A), world.rebalancer(B)];
    assert.match(first.issues()[0]?.message ?? '', /no buckets yet: bootstrap it with POST/);
    assert.deepEqual(second.issues(), []);
    world.end();
  });

  it('reports lost buckets, and balances the remaining ones', async () => {
    const world = new World({ [A]: 98, [B]: 0 }, { bucket_count: 100 });
    const rebalancer = world.rebalancer(A);
    await world.pass(10_000);
    assert.deepEqual([world.orders, rebalancer.issues()], [[], []]);
    assert.equal(rebalancer.views()[0]?.reason, 'counts 98 buckets instead of 100');
    await world.pass(20_000);
    assert.deepEqual(world.counts(), [49, 49]);
    const [view] = rebalancer.views();
    assert.deepEqual([view?.state, view?.reason], ['waiting', 'counts 98 buckets instead of 100']);
    const [issue] = rebalancer.issues();
    assert.equal(issue?.level, 'critical');
    assert.match(issue.message, /have 98 buckets instead of 100\. No replica set has 99, 100: /);
    // The buckets are recreated without the rebalancer being notified.
    Object.assign(world.storages.get(A) ?? {}, { buckets: 51 });
    await world.pass(3000);
    assert.deepEqual([world.counts(), rebalancer.issues()], [[50, 50], []]);
    world.end();
  });
});
