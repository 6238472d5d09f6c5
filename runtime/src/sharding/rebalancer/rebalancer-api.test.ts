import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { rebalancerOverviewSchema } from '../../contract/admin/rebalancer-overview.ts';
import type { VshardGroups } from '../../contract/cluster-config.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { typedCalls } from '../../test-doubles/protocol/typed-calls.ts';
import type { ObservedReplicaSet } from './core/decide-rebalance.ts';
import { type RebalancerApi, rebalancerApi } from './rebalancer-api.ts';

const [A, B, C] = ['a', 'b', 'c'].map((end) => `00000000-0000-4000-8000-00000000000${end}`);

function storage(uuid = '', active: number, more: Partial<ObservedReplicaSet> = {}) {
  const name = `storage-${uuid.slice(-1)}`;
  const buckets = { counts: { active }, moves: [] };
  const intake = { copies: 1, copiesNeeded: 1, totals: { memory: 600, disk: 400 } };
  return { uuid, name, weight: 1, isLocked: false, buckets, intake, ...more };
}

const groups: VshardGroups = {
  default: { bucket_count: 90, bootstrapped: true, assignment: [] },
  cold: { bucket_count: 10, bootstrapped: false, assignment: [] },
};

function api(
  storages: readonly ObservedReplicaSet[],
  edits: (readonly [readonly string[], unknown])[] = [],
): RebalancerApi {
  return rebalancerApi({
    clock: { sleep: async () => undefined },
    rebalancer: () => ({
      chosenFor: (group) => (group === 'default' ? A : undefined),
      balanceOf: () => 'size',
      survey: {
        askCosts: async (observed) => observed,
        ask: async (group) => (group === 'default' ? storages : []),
        askWithIntake: async (group) => (group === 'default' ? storages : []),
        call: typedCalls(async (uuid, method) => {
          if (method === 'bucket.pin' && uuid === A) return { ids: [1, 2] };
          throw new ClusterError('NO_LEADER');
        }),
      },
    }),
    groups: {
      groups: () => groups,
      editAll: async (names, patch) => void edits.push([names, patch]),
      remake: async (name, ranges) => void edits.push([[name], ranges]),
    },
  });
}

describe('the admin API of rebalancing', () => {
  it("reports the actual and ideal bucket counts of every group's replica sets", async () => {
    const storages = [storage(A, 80), storage(B, 10), storage(C, 0, { isLocked: true })];
    const overview = rebalancerOverviewSchema.parse(await api(storages).overview());
    const [first, second] = overview.groups;
    assert.deepEqual(first?.rebalancer, { uuid: A, name: 'storage-a' });
    assert.deepEqual(
      first.replicaSets.map(({ buckets, share }) => [buckets, share]),
      [
        [80, 45],
        [10, 45],
        [0, 0],
      ],
    );
    assert.deepEqual([second?.rebalancer, second?.isBootstrapped], [null, false]);
  });

  it('reports no shares while a replica set is silent', async () => {
    const storages = [storage(A, 80), storage(B, 0, { buckets: undefined })];
    const [group] = (await api(storages).overview()).groups;
    assert.deepEqual(
      group?.replicaSets.map(({ buckets, share }) => [buckets, share]),
      [
        [80, null],
        [null, null],
      ],
    );
  });

  it('previews the buckets and bytes that other weights would move, by name or UUID', async () => {
    const preview = await api([storage(A, 45), storage(B, 45)]).preview({
      group: 'default',
      weights: { 'storage-a': 1, [B ?? '']: 2 },
    });
    assert.deepEqual(preview.moves, [{ from: A, to: B, buckets: 15, bytes: 333 }]);
    assert.deepEqual(
      preview.replicaSets.map(({ weight, buckets, then }) => [weight, buckets, then]),
      [
        [1, 45, 30],
        [2, 45, 60],
      ],
    );
  });

  it('rejects weights for unknown replica sets', async () => {
    const asked = api([storage(A, 90)]).preview({ group: 'default', weights: { 'storage-z': 1 } });
    await assert.rejects(asked, /"storage-z" .* it has storage-a/);
  });

  it('pins buckets, and lists those that it could not pin', async () => {
    const calls = api([storage(A, 80), storage(B, 10)]);
    const pin = (...buckets: readonly number[]): Promise<unknown> =>
      calls.pin(true, { group: 'default', buckets: [...buckets] });
    assert.deepEqual(await pin(1, 2), { group: 'default', buckets: [1, 2], isPinned: true });
    await assert.rejects(pin(1, 2, 90), { code: 'PARTLY_DONE', message: /^2 .* not 90: / });
    await assert.rejects(pin(1, 91), { code: 'REQUEST_INVALID', field: 'buckets' });
  });

  it('unpins all buckets, and names the leaders that do not respond', async () => {
    const unpin = (...storages: readonly ObservedReplicaSet[]): Promise<unknown> =>
      api(storages).pin(false, { group: 'default' });
    const all = { group: 'default', buckets: [1, 2], isPinned: false };
    assert.deepEqual(await unpin(storage(A, 90)), all);
    await assert.rejects(unpin(storage(A, 80), storage(B, 10)), {
      code: 'PARTLY_DONE',
      message: /^2 buckets .* leader of storage-b does not answer/,
    });
  });

  it('pauses all groups, or the named one', async () => {
    const edits: (readonly [readonly string[], unknown])[] = [];
    const calls = api([], edits);
    await calls.pause(true, undefined);
    await calls.pause(false, 'cold');
    assert.deepEqual(edits, [
      [['default', 'cold'], { rebalancer_paused: true }],
      [['cold'], { rebalancer_paused: null }],
    ]);
  });

  it('does not mistake an inherited object property for a group', async () => {
    const preview = api([]).preview({ group: 'constructor', weights: {} });
    await assert.rejects(preview, { code: 'NOT_FOUND', field: 'group' });
  });
});
