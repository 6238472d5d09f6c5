import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { typedCalls } from '../../test-doubles/protocol/typed-calls.ts';
import { A, B, BUCKETS, MovingBuckets } from '../../test-doubles/storages/moving-buckets.ts';
import { MapWrites } from '../router/map-writes.ts';
import type { RouterRoutes } from '../router/router-routes.ts';

describe('bucket transfers', () => {
  it('move the requested number of buckets with their rows, and leave nothing behind', async () => {
    const world = await new MovingBuckets().start();
    await world.a.ask('bucket.send', { to: B, count: 50 });
    await world.clock.advance(10_000);
    await world.check();
    assert.equal(world.b.leader.buckets.count, 50);
    const { counts, moves } = world.a.leader.buckets.view();
    assert.deepEqual(counts, { active: 150 });
    assert.deepEqual(
      moves.map(({ to, moved, left, error }) => ({ to, moved, left, error })),
      [{ to: B, moved: 50, left: 0, error: null }],
    );
    world.end();
  });

  for (const side of ['a', 'b'] as const) {
    it(`keep the source's rows until the change of owner is synced: ${side}`, async () => {
      const world = await new MovingBuckets().start();
      const synced = Promise.withResolvers<undefined>();
      world[side].synced = synced.promise;
      await world.a.ask('bucket.send', { to: B, count: 1 });
      await world.clock.advance(500);
      assert.deepEqual(world.a.leader.buckets.view().counts, { active: 199, sent: 1 });
      assert.deepEqual(
        world.b.leader.buckets.view().counts,
        side === 'a' ? { received: 1 } : { active: 1 },
      );
      synced.resolve(undefined);
      await world.clock.advance(5000);
      assert.deepEqual(world.a.leader.buckets.view().counts, { active: 199 });
      world.end();
    });
  }

  it('skip pinned buckets until they are unpinned', async () => {
    const world = await new MovingBuckets().start();
    const pin = (isPinned: boolean): Promise<unknown> =>
      world.passing(world.a.ask('bucket.pin', { ids: [1, 2, 999], isPinned }));
    assert.deepEqual(await pin(true), { ids: [1, 2] });
    await world.a.ask('bucket.send', { to: B, count: 200 });
    await world.clock.advance(40_000);
    const { counts, moves } = world.a.leader.buckets.view();
    assert.deepEqual([counts, moves[0]?.left], [{ pinned: 2 }, 2]);
    assert.match(world.a.leader.buckets.issues()[0]?.message ?? '', /^2 buckets cannot move/);
    const unpinned = world.a.ask('bucket.pin', { isPinned: false });
    assert.deepEqual(await world.passing(unpinned), { ids: [1, 2] });
    await world.clock.advance(2000);
    assert.deepEqual(world.a.leader.buckets.view().counts, {});
    assert.deepEqual(world.a.leader.buckets.issues(), []);
    await world.check();
    world.end();
  });

  it('that are stuck are no longer reported by a former leader', async () => {
    const world = await new MovingBuckets().start();
    world.onMessage = ({ method }) => {
      if (method === 'bucket.outcome') throw new Error('unreachable');
    };
    await world.a.ask('bucket.send', { to: B, count: 1 });
    await world.clock.advance(40_000);
    const { buckets } = world.a.leader;
    assert.match(buckets.issues().at(-1)?.message ?? '', /^Unfinished bucket moves/);
    world.end();
    await world.clock.advance(40_000);
    assert.deepEqual(buckets.issues(), []);
  });

  for (const locked of ['a', 'b'] as const) {
    it(`do not run if a replica set is locked: ${locked}`, async () => {
      const world = await new MovingBuckets().start();
      world[locked].isLocked = true;
      await world.a.ask('bucket.send', { to: B, count: 10 });
      await world.clock.advance(5000);
      assert.equal(world.b.leader.buckets.count, 0);
      world[locked].isLocked = false;
      await world.clock.advance(5000);
      assert.equal(world.b.leader.buckets.count, 10);
      await world.check();
      world.end();
    });
  }

  const smallest = { name: 'b-0', limitBytes: 100 };
  const memory = { liveBytes: 50, usedBytes: 91, limitBytes: 100, shardedBytes: 50, smallest };
  for (const [lacking, intake, error] of [
    ['a copy', { copies: 1, copiesNeeded: 2 }, /destination.* has 1 of the 2 in-sync members/],
    ['memory', { copies: 2, copiesNeeded: 2, memory }, /destination.* has filled 90 %/],
  ] as const) {
    for (const step of ['bucket.begin', 'bucket.chunk', 'bucket.end']) {
      it(`wait while the destination lacks ${lacking}, from ${step} on`, async () => {
        const world = await new MovingBuckets().start();
        const enough = world.b.intake;
        world.onMessage = ({ method }) => {
          if (method === step) world.b.intake = intake;
        };
        await world.a.ask('bucket.send', { to: B, count: 1 });
        await world.clock.advance(3000);
        assert.equal(world.b.leader.buckets.count, 0);
        assert.match(world.a.leader.buckets.view().moves[0]?.error ?? '', error);
        world.onMessage = () => undefined;
        world.b.intake = enough;
        await world.clock.advance(10_000);
        assert.equal(world.b.leader.buckets.count, 1);
        await world.check();
        world.end();
      });
    }
  }

  for (const isOutcomeLost of [false, true]) {
    const how = isOutcomeLost ? 'by recovery' : 'by the source';
    it(`are activated ${how} only after the reference rows have been fetched again`, async () => {
      const world = await new MovingBuckets().start();
      const { buckets } = world.b.storage;
      const statuses: string[] = [];
      let failing = 'receiving';
      world.catchUp = (isNeeded) => {
        const status = buckets.countOf('receiving') > 0 ? 'receiving' : 'received';
        assert.equal(isNeeded, status === 'receiving');
        if (status === failing) throw new Error('the reference rows do not fit');
        statuses.push(status);
      };
      await world.a.ask('bucket.send', { to: B, count: 1 });
      await world.clock.advance(3000);
      assert.match(world.a.leader.buckets.view().moves[0]?.error ?? '', /do not fit/);
      assert.equal(world.a.storage.buckets.countOf('sent'), 0);
      failing = 'received';
      world.onMessage = ({ method }) => {
        if (isOutcomeLost && method === 'bucket.outcome') throw new Error('it was lost');
      };
      await world.clock.advance(20_000);
      assert.deepEqual(world.b.leader.buckets.view().counts, { received: 1 });
      failing = '';
      await world.clock.advance(10_000);
      assert.deepEqual([world.b.leader.buckets.count, statuses], [1, ['receiving', 'received']]);
      world.end();
    });
  }

  it('are rejected by a replica set with weight 0', async () => {
    const world = await new MovingBuckets().start();
    world.b.weight = 0;
    await world.a.ask('bucket.send', { to: B, count: 10 });
    await world.clock.advance(5000);
    assert.deepEqual(world.b.leader.buckets.view().counts, {});
    assert.match(world.a.leader.buckets.view().moves[0]?.error ?? '', /has weight 0/);
    world.b.weight = 1;
    await world.clock.advance(5000);
    assert.equal(world.b.leader.buckets.count, 10);
    await world.check();
    world.end();
  });

  it('wait while a space differs at the destination, and report it', async () => {
    const world = await new MovingBuckets().start();
    await world.b.storage.write((transaction) => transaction.dropIndex('rows', 'bucket_id'));
    await world.a.ask('bucket.send', { to: B, count: 10 });
    await world.clock.advance(5000);
    assert.match(world.a.leader.buckets.view().moves[0]?.error ?? '', /fields or indexes differ/);
    await world.b.storage.write((transaction) => {
      transaction.createIndex('rows', { name: 'bucket_id', parts: ['bucket_id'], unique: false });
    });
    await world.clock.advance(5000);
    assert.equal(world.b.leader.buckets.count, 10);
    await world.check();
    world.end();
  });

  it('are not blocked by one bucket that the destination rejects', async () => {
    const world = await new MovingBuckets().start();
    for (const { storage } of [world.a, world.b]) {
      await storage.write((transaction) =>
        transaction.createIndex('rows', { name: 'text', parts: ['text'] }),
      );
    }
    await world.a.ask('bucket.send', { to: B, count: 1 });
    await world.clock.advance(5000);
    const write = (text: string): Promise<unknown> =>
      world.b.storage.write((transaction) => transaction.replace('rows', [199, 200, text]));
    // This row has the same unique `text` as a row of bucket 199, so the destination will reject that bucket.
    await write('row 198');
    await world.a.ask('bucket.send', { to: B, count: 10 });
    await world.clock.advance(5000);
    assert.equal(world.b.leader.buckets.count, 11);
    await world.a.ask('bucket.send', { to: B, count: BUCKETS - 11 });
    await world.clock.advance(50_000);
    assert.deepEqual(world.a.storage.buckets.idsOf('active'), [199]);
    assert.match(world.a.leader.buckets.issues()[0]?.message ?? '', /^1 buckets cannot move/);
    await write('row 199');
    await world.clock.advance(5000);
    await world.check();
    world.end();
  });

  it('do not delay a switchover: uncommitted ones are aborted and resume afterwards', async () => {
    const world = await new MovingBuckets().start();
    let drainedMs: number | undefined;
    world.onMessage = ({ method }) => {
      if (method !== 'bucket.chunk' || drainedMs !== undefined) return;
      const beganMs = world.clock.monotonicMs();
      drainedMs = -1;
      void world.a.leader.buckets.drain().then(() => {
        drainedMs = world.clock.monotonicMs() - beganMs;
      });
    };
    await world.a.ask('bucket.send', { to: B, count: 50 });
    await world.clock.advance(1000);
    assert.ok((drainedMs ?? 100) < 10, `it took ${drainedMs} ms`);
    const { counts } = world.a.leader.buckets.view();
    assert.equal(counts.sending, undefined);
    assert.ok((counts.active ?? 0) > 150);
    world.a.leader.buckets.letIn();
    await world.clock.advance(5000);
    assert.equal(world.b.leader.buckets.count, 50);
    await world.check();
    world.end();
  });

  it('let map writes start, and still make progress', async () => {
    const world = await new MovingBuckets().start();
    const call = world.call.bind(world);
    world.call = async (...message) => {
      // Each call gets a random delay. Without it, all transfers would start and end together. A write to all buckets
      // could then succeed in a gap between transfers, without having to pause them.
      await world.clock.sleep(1 + 9 * world.random.fraction());
      return call(...message);
    };
    const writes = new MapWrites(
      {
        routes: {
          discover: async () => [],
          whyLost: () => undefined,
        } as Partial<RouterRoutes> as RouterRoutes,
        bucketCount: () => BUCKETS,
        owners: () => [A, B],
        ownerOf: () => undefined,
        ask: typedCalls((to, method, body) => world.call('', to, method, body)),
      },
      world.clock,
    );
    await world.a.ask('bucket.send', { to: B, count: BUCKETS });
    await world.clock.advance(50);
    const tookMs: number[] = [];
    while (world.clock.monotonicMs() < 7000) {
      const beganMs = world.clock.monotonicMs();
      await world.passing(writes.write({ role: 'app', fn: 'run', args: [], timeoutMs: 2000 }));
      tookMs.push(world.clock.monotonicMs() - beganMs);
    }
    assert.ok(
      Math.max(...tookMs.slice(0, 50)) < 200,
      `it took ${Math.max(...tookMs.slice(0, 50))} ms`,
    );
    const { count } = world.b.leader.buckets;
    assert.ok(count > 50, `only ${count} buckets have moved`);
    world.end();
  });

  for (const method of ['bucket.end', 'bucket.outcome']) {
    for (const when of ['asked', 'answered'] as const) {
      it(`leave one owner if the next leader does not know the destination yet, as ${method} is ${when}`, async () => {
        const world = await new MovingBuckets().start();
        world.onMessage = (message) => {
          if (message.method !== method || message.when !== when || !world.a.knowsOthers) return;
          world.a.knowsOthers = false;
          world.a.changeLeader();
        };
        await world.a.ask('bucket.send', { to: B, count: 10 });
        await world.clock.advance(10_000);
        assert.equal(world.a.knowsOthers, false);
        world.onMessage = () => undefined;
        world.a.knowsOthers = true;
        await world.clock.advance(10_000);
        await world.check();
        world.end();
      });
    }
  }

  const methods = ['bucket.begin', 'bucket.chunk', 'bucket.end', 'bucket.outcome'];
  for (const side of ['source', 'destination'] as const) {
    for (const method of methods) {
      for (const when of ['asked', 'answered'] as const) {
        it(`leave one owner if the leader of the ${side} changes as ${method} is ${when}`, async () => {
          const world = await new MovingBuckets().start();
          let left = 3;
          world.onMessage = (message) => {
            if (message.method !== method || message.when !== when || left === 0) return;
            left -= 1;
            (side === 'source' ? world.a : world.b).changeLeader();
          };
          // The test repeats the request to send buckets, as the rebalancer would, because a new leader has no record
          // of it.
          for (let asked = 0; asked < 5; asked++) {
            await world.a.ask('bucket.send', { to: B, count: 30 - world.b.leader.buckets.count });
            await world.clock.advance(8000);
          }
          assert.ok(left < 3);
          assert.equal(world.b.leader.buckets.count, 30);
          await world.check();
          world.end();
        });
      }
    }
  }
});
