import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Intake, whyNoIntake } from '../../core/intake.ts';
import {
  decideRebalance,
  type ObservedReplicaSet,
  ownedBy,
  type RebalanceDecision,
} from './decide-rebalance.ts';

const MIB = 1024 ** 2;

interface Figures {
  readonly weight?: number;
  readonly copies?: number;
  /** Sizes are in MiB, and the leader's limit is 100. */
  readonly used?: number;
  readonly unsharded?: number;
  readonly followerLimit?: number;
}

function storage(name: string, active: number, live: number, more: Figures = {}) {
  const { weight = 1, copies = 2, used = live, unsharded = 0, followerLimit = 100 } = more;
  const intake: Intake = {
    copies,
    copiesNeeded: 2,
    memory: {
      liveBytes: live * MIB,
      usedBytes: used * MIB,
      limitBytes: 100 * MIB,
      shardedBytes: (live - unsharded) * MIB,
      smallest: { name: `${name}-1`, limitBytes: followerLimit * MIB },
    },
  };
  const buckets = { counts: { active }, moves: [] };
  return { uuid: name, name, weight, isLocked: false, buckets, intake };
}

function decide(...replicaSets: readonly ObservedReplicaSet[]): RebalanceDecision {
  const count = replicaSets.reduce((sum, { buckets }) => sum + (buckets ? ownedBy(buckets) : 0), 0);
  const group = { bucket_count: count, bootstrapped: true, assignment: [] };
  const decision = decideRebalance({ group, replicaSets, miscountedMs: 0, before: undefined });
  return decision ?? assert.fail('The counts do not add up.');
}

function movesOf({ plan }: RebalanceDecision): string {
  return plan.map(({ from, to, buckets }) => `${from}>${to} ${buckets}`).join(', ');
}

const LEAVING = { weight: 0 };

describe('rebalancing to a replica set with too few copies', () => {
  it('waits, says why, and withdraws the order that the source has', () => {
    const source = storage('a', 100, 10);
    const moves = [{ to: 'b', left: 50, moved: 0, bytes: 0, error: null }];
    const { state, reason, left, orders } = decide(
      { ...source, buckets: { ...source.buckets, moves } },
      storage('b', 0, 0, { copies: 1 }),
    );
    assert.deepEqual([state, left, orders], ['waiting', 50, [{ from: 'a', to: 'b', buckets: 0 }]]);
    assert.equal(
      reason,
      'waits for b, which has 1 of the 2 in-sync members that it needs to receive buckets',
    );
  });

  it('goes on to the other sets, and away from that set', () => {
    const single = { copies: 1 };
    const sets = [storage('a', 90, 9, single), storage('b', 0, 0, single), storage('c', 0, 0)];
    assert.equal(movesOf(decide(...sets)), 'a>c 30');
  });

  it('waits even if the source is full', () => {
    assert.equal(decide(storage('a', 100, 96), storage('b', 0, 0, { copies: 1 })).state, 'waiting');
  });
});

describe('rebalancing with little memory', () => {
  it('does not start a scale-in that does not fit, and says how much is missing', () => {
    const { state, reason, plan } = decide(
      storage('a', 100, 58),
      storage('b', 100, 58, LEAVING),
      storage('c', 100, 58, LEAVING),
    );
    assert.deepEqual([state, plan], ['waiting', []]);
    assert.equal(
      reason,
      'the buckets do not fit a: about 89 MiB are missing, because it would hold about 174 MiB and may fill 85 MiB (85 % of memtx_memory on a-1)',
    );
  });

  it('starts one that fits, although deleted rows have not been compacted yet', () => {
    const sets = [storage('a', 100, 42, { used: 80 }), storage('b', 100, 42, LEAVING)];
    assert.equal(movesOf(decide(...sets)), 'b>a 100');
  });

  it('waits while the destination has allocated too much to accept a bucket', () => {
    const sets = [storage('a', 100, 42, { used: 95 }), storage('b', 100, 10, LEAVING)];
    assert.match(decide(...sets).reason, /do not fit a: about 20 MiB are missing/);
  });

  it('goes by the smallest member', () => {
    const sets = [storage('a', 100, 30, { followerLimit: 60 }), storage('b', 100, 30, LEAVING)];
    assert.match(decide(...sets).reason, /about 9 MiB are missing.* may fill 51 MiB .* on a-1/);
  });

  it('does not count the unsharded rows of the source', () => {
    const sets = [storage('a', 199, 70), storage('b', 1, 41, { weight: 0, unsharded: 40 })];
    assert.equal(movesOf(decide(...sets)), 'b>a 1');
  });

  it('does not count a bucket in transit twice', () => {
    const { blockers } = decide(
      { ...storage('a', 0, 79), buckets: { counts: { active: 99, receiving: 1 }, moves: [] } },
      { ...storage('b', 0, 30, LEAVING), buckets: { counts: { sending: 1 }, moves: [] } },
    );
    assert.deepEqual(blockers, []);
  });

  for (const count of [1, 2, 10]) {
    it(`scales out ${count} completely full replica sets`, () => {
      const full = Array.from({ length: count }, (_, index) => storage(`a${index}`, 330, 96));
      const { state, blockers } = decide(...full, storage('b', 0, 0));
      assert.deepEqual([state, blockers], ['moving', []]);
    });
  }

  it('relieves a full set as far as there is room, even if its share does not fit', () => {
    const small = storage('b', 0, 0, { followerLimit: 40 });
    const decision = decide(storage('a', 96, 96), small);
    assert.equal(movesOf(decision), 'a>b 34');
    assert.match(decision.blockers[0]?.reason ?? '', /about 14 MiB are missing/);
  });

  it('moves nothing between full sets', () => {
    assert.deepEqual(decide(storage('a', 100, 88), storage('b', 100, 96, LEAVING)).plan, []);
  });

  it('is not blocked by leaders that report no figures', () => {
    const [taker, giver] = [storage('a', 100, 58), storage('b', 100, 58, LEAVING)];
    assert.equal(movesOf(decide({ ...taker, intake: undefined }, giver)), 'b>a 100');
    assert.equal(movesOf(decide(taker, { ...giver, intake: undefined })), 'b>a 100');
  });
});

describe('rebalancing to a replica set with too little disk', () => {
  function onDisk(...figures: Parameters<typeof storage>): ObservedReplicaSet {
    const set = storage(...figures);
    return { ...set, intake: { ...storage('any', 0, 1).intake, disk: set.intake.memory } };
  }

  it('waits until the share fits the smallest volume', () => {
    const source = onDisk('b', 100, 40, LEAVING);
    const { state, reason, blockers } = decide(onDisk('a', 100, 40, { followerLimit: 80 }), source);
    assert.deepEqual([state, blockers[0]?.kind], ['waiting', 'disk']);
    assert.match(reason, /12 MiB are missing.*85 % of the volume on a-1/);
    assert.equal(movesOf(decide(onDisk('a', 100, 40), source)), 'b>a 100');
  });

  it('waits while other files fill the volume, and the destination rejects buckets too', () => {
    const taker = onDisk('a', 0, 0, { used: 95 });
    assert.equal(decide(taker, onDisk('b', 100, 1)).state, 'waiting');
    assert.match(whyNoIntake(taker.intake!) ?? '', /90 % of the volume/);
  });
});
