import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterError } from '../../foundation/errors.ts';
import { PeerError } from '../../net/peers.ts';
import { typedCalls } from '../../test-doubles/protocol/typed-calls.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import { askElsewhere } from './ask-elsewhere.ts';

/**
 * Queries two replica sets about a bucket. The one named `late` has no leader until `leaderAfterMs` has passed. Returns
 * the outcome, and the names of the replica sets that were queried.
 */
async function ask(leaderAfterMs: number) {
  const clock = new SimulatedClock();
  const ledMs = clock.monotonicMs() + leaderAfterMs;
  const asked: string[] = [];
  const options = {
    clock,
    storage: { isWritable: true },
    otherReplicaSets: () => ['prompt', 'late'],
    isConfigNewest: async () => asked.push('provider') > 0,
    callLeader: typedCalls(async (peer) => {
      asked.push(peer);
      if (peer === 'late' && clock.monotonicMs() < ledMs) throw new ClusterError('NO_LEADER');
      return [null];
    }),
  };
  const outcome = askElsewhere(options, [1]).then(({ size }) => size, String);
  await clock.advance(10_000);
  return { outcome: await outcome, asked };
}

describe('a replica set that is about to create buckets', () => {
  it('retries only the replica sets that have not responded, with backoff', async () => {
    const { outcome, asked } = await ask(2000);
    assert.equal(outcome, 0);
    assert.deepEqual(asked, ['provider', 'prompt', ...Array<string>(9).fill('late')]);
  });

  it('creates none while another replica set does not respond', async () => {
    const { outcome } = await ask(Number.POSITIVE_INFINITY);
    assert.match(String(outcome), /Replica set late did not report which buckets it has/);
  });

  it('waits longer for the leaders of a large group, and asks each replica set once', async () => {
    const clock = new SimulatedClock();
    const ledMs = clock.monotonicMs() + 15_000;
    const peers = Array.from({ length: 40 }, (_, index) => `set-${index}`);
    const answered: string[] = [];
    const options = {
      clock,
      storage: { isWritable: true },
      otherReplicaSets: () => peers,
      isConfigNewest: async () => true,
      callLeader: typedCalls(async (peer) => {
        if (clock.monotonicMs() < ledMs) throw new ClusterError('NO_LEADER');
        answered.push(peer);
        return [null];
      }),
    };
    const outcome = askElsewhere(options, [626]).then(({ size }) => size, String);
    await clock.advance(60_000);
    assert.equal(await outcome, 0);
    assert.deepEqual(answered.toSorted(), peers.toSorted());
  });

  it('succeeds when all replica sets ask each other and responses slow down with the load', async () => {
    const clock = new SimulatedClock();
    const peers = Array.from({ length: 40 }, (_, index) => `set-${index}`);
    let freeMs = 0;
    const options = {
      clock,
      storage: { isWritable: true },
      otherReplicaSets: () => peers,
      isConfigNewest: async () => true,
      // The simulated peers share one queue and need 200 ms per request, even for a request that times out.
      callLeader: typedCalls(async (peer) => {
        freeMs = Math.max(freeMs, clock.monotonicMs()) + 200;
        const takesMs = freeMs - clock.monotonicMs();
        await clock.sleep(Math.min(takesMs, 2000));
        if (takesMs > 2000) throw new PeerError('unknown', 'no answer in time');
        const id = peers.indexOf(peer) + 1;
        return [{ id, status: 'active', generation: 2, peer: null, transfer: null }];
      }),
    };
    const outcome = askElsewhere(options, [1]).then(({ size }) => size, String);
    await clock.advance(60_000);
    // Each peer reports a different bucket, so the result has one entry per peer only if no peer was skipped.
    assert.equal(await outcome, peers.length);
  });
});
