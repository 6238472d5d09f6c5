import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type BucketCover, bucketMark } from '../../storage/core/buckets/bucket-cover.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { BucketRoutes } from './core/bucket-routes.ts';
import { MapCalls } from './map-calls.ts';
import type { RouterRoutes } from './router-routes.ts';

const coverOf = (ids: readonly number[]): BucketCover => ({
  count: ids.length,
  sum: ids.reduce((sum, id) => (sum + bucketMark(id)) >>> 0, 0),
});

/**
 * One entry per attempt of the map call, with the bucket ids that each replica set reports. Null means that a bucket
 * moved to or from that replica set during the read. The last entry repeats forever.
 */
type Rounds = readonly Readonly<Record<string, readonly number[] | null>>[];

function worldOf(rounds: Rounds): { calls: MapCalls; clock: SimulatedClock; asked: string[] } {
  const clock = new SimulatedClock();
  const asked: string[] = [];
  let round = 0;
  const now = (): Rounds[number] => rounds[Math.min(round, rounds.length - 1)] ?? {};
  const router: ConstructorParameters<typeof MapCalls>[0] = {
    routes: {
      discover: async () => {
        round++;
        return [];
      },
      whyLost: () => undefined,
      of: () => new BucketRoutes({ bucket_count: 4, bootstrapped: true, assignment: [] }),
    } as unknown as RouterRoutes,
    bucketCount: () => 4,
    owners: () => Object.keys(now()),
    readWholeReplica: () => assert.fail('No read prefers a follower.'),
    callWhole: async (uuid) => {
      asked.push(uuid);
      const ids = now()[uuid];
      return { value: ids, cover: ids == null ? null : coverOf(ids) };
    },
  };
  return { calls: new MapCalls(router, clock), clock, asked };
}

const call = { role: 'r', fn: 'f', args: [], timeoutMs: 1000 };

describe('a map read', () => {
  it('is repeated until it has seen each bucket exactly once', async () => {
    const { calls, clock, asked } = worldOf([
      // Bucket 2 is first seen twice, then not at all, and then it moves during the read.
      { a: [1, 2], b: [2, 3, 4] },
      { a: [1], b: [3, 4] },
      { a: [1], b: null },
      { a: [1], b: [2, 3], c: [4] },
    ]);
    const done = calls.read(call);
    await clock.advance(900);
    assert.deepEqual(
      [...(await done)],
      [
        ['a', [1]],
        ['b', [2, 3]],
        ['c', [4]],
      ],
    );
    assert.equal(asked.join(''), 'abababab' + 'c');
  });

  it('gives up at its deadline', async () => {
    const { calls, clock } = worldOf([{ a: [1, 2], b: [2, 3, 4] }]);
    const done = calls.read(call);
    done.catch(() => undefined);
    await clock.advance(1001);
    await assert.rejects(done, { code: 'BUCKET_MOVING' });
  });
});
