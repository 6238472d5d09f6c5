import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { topologySchema } from '../../contract/cluster-config.ts';
import type { KnownLeader } from '../../failover/leadership-engine.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import type { BucketCall } from '../buckets/bucket-call.ts';
import { type RouterLimits, RouterService } from './router-service.ts';

const SET = '00000000-0000-4000-8000-00000000000a';
const A = '00000000-0000-4000-8000-0000000000a1';
const B = '00000000-0000-4000-8000-0000000000a2';

const topology = topologySchema.parse({
  servers: Object.fromEntries(
    [A, B].map((uuid) => [
      uuid,
      { uri: `${uuid}:1`, http_uri: 'host:1', alias: uuid, replicaset_uuid: SET },
    ]),
  ) as unknown,
});

/** A request to an instance, which stays pending until the test responds. */
interface Question {
  readonly to: string;
  readonly method: string;
  readonly answer: (value: unknown) => void;
  readonly fail: (error: Error) => void;
}

class Fixture {
  readonly clock = new SimulatedClock();
  readonly open: Question[] = [];
  leader: KnownLeader | undefined = { uuid: A, term: 1 };
  readonly router: RouterService;

  constructor(limits: Partial<RouterLimits> = {}) {
    const peers: Peers = {
      call: (address, method) =>
        new Promise((answer, fail) => {
          this.open.push({ to: address.slice(0, -2), method, answer, fail });
        }),
    };
    this.router = new RouterService({
      storesBuckets: () => true,
      ownUuid: '',
      clock: this.clock,
      peers,
      limits,
      topology: () => topology,
      groups: () => ({
        default: {
          bucket_count: 1,
          bootstrapped: true,
          assignment: [{ replicaset_uuid: SET, first: 1, last: 1 }],
        },
      }),
      leaderOf: () => this.leader,
    });
  }

  /** Starts a call. Once it has ended, `outcome` is its value or its error code. */
  call(over: Partial<BucketCall> = {}): { outcome: unknown } {
    const seen: { outcome: unknown } = { outcome: 'waits' };
    const call = {
      bucketId: 1,
      mode: 'write',
      role: 'r',
      fn: 'f',
      args: [],
      timeoutMs: 5000,
    } as const;
    this.router.call({ ...call, ...over }).then(
      (value) => {
        seen.outcome = value;
      },
      (error: unknown) => {
        seen.outcome = error instanceof ClusterError ? error.code : error;
      },
    );
    return seen;
  }

  /** Lists the pending requests by method and instance. */
  async asked(): Promise<readonly string[]> {
    await this.clock.advance(0);
    return this.open.map(({ to, method }) => `${method} ${to === A ? 'A' : 'B'}`);
  }

  /** Returns the oldest pending request for this method. */
  async take(method: string): Promise<Question> {
    await this.clock.advance(0);
    const at = this.open.findIndex((question) => question.method === method);
    const [question] = at < 0 ? [] : this.open.splice(at, 1);
    assert.ok(question !== undefined, `nobody was asked for ${method}`);
    return question;
  }

  moveTo(leader: KnownLeader): void {
    this.leader = leader;
    this.router.leadersChanged();
  }
}

const refusal = (leader?: KnownLeader): ClusterError =>
  new ClusterError('NOT_LEADER', {
    details: { executed: false, ...(leader === undefined ? {} : { leader }) },
  });

describe('a router whose leader accepts no calls', () => {
  it('polls once for all held calls, and sends them when the leader accepts calls', async () => {
    const fixture = new Fixture();
    const calls = [fixture.call(), fixture.call()];
    (await fixture.take('bucket.call')).fail(refusal());
    await fixture.asked();
    calls.push(fixture.call());
    assert.deepEqual(await fixture.asked(), ['bucket.call A', 'bucket.leader A']);
    (await fixture.take('bucket.call')).fail(refusal());
    assert.deepEqual(await fixture.asked(), ['bucket.leader A']);
    (await fixture.take('bucket.leader')).answer({ takesCalls: true, leader: null });
    assert.deepEqual(await fixture.asked(), ['bucket.call A', 'bucket.call A', 'bucket.call A']);
    for (const { answer } of fixture.open) answer('done');
    await fixture.clock.advance(0);
    assert.deepEqual(calls, Array(3).fill({ outcome: 'done' }));
  });

  it('uses the successor that an error names, before its own leader map knows it', async () => {
    const fixture = new Fixture();
    const call = fixture.call();
    (await fixture.take('bucket.call')).fail(refusal({ uuid: B, term: 2 }));
    (await fixture.take('bucket.call')).answer('done');
    await fixture.clock.advance(0);
    assert.deepEqual(call, { outcome: 'done' });
  });

  it('uses the successor that the old leader reports at the end of a switchover', async () => {
    const fixture = new Fixture();
    const call = fixture.call();
    (await fixture.take('bucket.call')).fail(refusal());
    const leader = { uuid: B, term: 2 };
    (await fixture.take('bucket.leader')).answer({ takesCalls: false, leader });
    assert.deepEqual(await fixture.asked(), ['bucket.leader B']);
    (await fixture.take('bucket.leader')).answer({ takesCalls: true, leader });
    (await fixture.take('bucket.call')).answer('done');
    await fixture.clock.advance(0);
    assert.deepEqual(call, { outcome: 'done' });
  });

  it('trusts its leader map again as soon as that changes', async () => {
    const fixture = new Fixture();
    fixture.call();
    (await fixture.take('bucket.call')).fail(refusal({ uuid: B, term: 9 }));
    assert.deepEqual(await fixture.asked(), ['bucket.call B']);
    fixture.moveTo({ uuid: A, term: 3 });
    fixture.call();
    assert.deepEqual(await fixture.asked(), ['bucket.call B', 'bucket.call A']);
  });

  it('wakes immediately when its map names a new leader, even if the old one is silent', async () => {
    const fixture = new Fixture();
    const call = fixture.call();
    (await fixture.take('bucket.call')).fail(new PeerError('not-sent', 'refused'));
    assert.deepEqual(await fixture.asked(), ['bucket.leader A']);
    fixture.moveTo({ uuid: B, term: 2 });
    assert.deepEqual(await fixture.asked(), ['bucket.leader A', 'bucket.leader B']);
    fixture.open.at(-1)?.answer({ takesCalls: true, leader: null });
    (await fixture.take('bucket.call')).answer('done');
    await fixture.clock.advance(0);
    assert.deepEqual([call.outcome, fixture.clock.monotonicMs()], ['done', 0]);
  });

  it('polls a dead leader slowly regardless of other replica sets, and its successor at once', async () => {
    const fixture = new Fixture();
    const refused = new PeerError('not-sent', 'the connection was refused');
    fixture.call();
    (await fixture.take('bucket.call')).fail(refused);
    (await fixture.take('bucket.leader')).fail(refused);
    await fixture.clock.advance(100);
    fixture.moveTo({ uuid: A, term: 1 });
    await fixture.clock.advance(100);
    assert.deepEqual(await fixture.asked(), []);
    fixture.moveTo({ uuid: B, term: 2 });
    assert.deepEqual(await fixture.asked(), ['bucket.leader B']);
  });

  it('reports at the deadline that nothing was done, and limits the number of held calls', async () => {
    const fixture = new Fixture({ heldCalls: 2 });
    fixture.leader = undefined;
    const calls = [fixture.call({ timeoutMs: 100 }), fixture.call(), fixture.call()];
    await fixture.clock.advance(0);
    assert.deepEqual(
      calls.map(({ outcome }) => outcome),
      ['waits', 'waits', 'NO_LEADER'],
    );
    await fixture.clock.advance(100);
    assert.deepEqual(
      calls.map(({ outcome }) => outcome),
      ['NO_LEADER', 'waits', 'NO_LEADER'],
    );
    // One call has timed out, which makes room for another.
    const another = fixture.call();
    await fixture.clock.advance(0);
    assert.equal(another.outcome, 'waits');
  });

  for (const [what, limits, size] of [
    ['calls', { heldCalls: 100 }, 1],
    ['bytes', { heldBytes: 10_000 }, 100],
  ] as const) {
    it(`leaves room for other replica sets, however many ${what} are held for one`, async () => {
      const fixture = new Fixture(limits);
      fixture.leader = undefined;
      const gates = [SET, 'another', 'a third'].map((uuid) => fixture.router.gateOf(uuid));
      const waiting = gates.map((gate) => {
        const seen = { count: 0 };
        for (let count = 0; count < 200; count++) {
          seen.count++;
          assert.equal(gate.letsPass(), false);
          gate.hold(1000, size, () => false).catch(() => seen.count--);
        }
        return seen;
      });
      await fixture.clock.advance(0);
      assert.deepEqual(
        waiting.map(({ count }) => count),
        [75, 19, 5],
      );
    });
  }

  it('also limits held calls by their size', async () => {
    const fixture = new Fixture({ heldBytes: 1000 });
    fixture.leader = undefined;
    const calls = [fixture.call(), fixture.call({ args: ['x'.repeat(1000)] })];
    await fixture.clock.advance(0);
    assert.deepEqual(
      calls.map(({ outcome }) => outcome),
      ['waits', 'NO_LEADER'],
    );
  });

  it('does not send all held calls to a new leader at once', async () => {
    const fixture = new Fixture();
    fixture.leader = undefined;
    for (let count = 0; count < 300; count++) fixture.call();
    await fixture.clock.advance(0);
    fixture.moveTo({ uuid: B, term: 1 });
    (await fixture.take('bucket.leader')).answer({ takesCalls: true, leader: null });
    assert.equal((await fixture.asked()).length, 256);
    for (const { answer } of fixture.open.splice(0)) answer('done');
    assert.equal((await fixture.asked()).length, 44);
  });

  it('drains the held calls soon after the change, even if callers call again immediately', async () => {
    const fixture = new Fixture();
    const gate = fixture.router.gateOf(SET);
    fixture.leader = undefined;
    for (let count = 0; count < 1000; count++) fixture.call();
    await fixture.clock.advance(0);
    fixture.moveTo({ uuid: B, term: 1 });
    (await fixture.take('bucket.leader')).answer({ takesCalls: true, leader: null });
    for (let round = 0; round < 5; round++) {
      await fixture.clock.advance(1);
      for (const { answer } of fixture.open.splice(0)) {
        answer('done');
        fixture.call();
      }
    }
    assert.equal((await fixture.asked()).length, 1000);
    assert.ok(gate.isCalm);
  });
});

describe('a router whose leader does not respond', () => {
  it('fails a write with an unknown outcome soon after a leader change, not at its deadline', async () => {
    const fixture = new Fixture();
    const [write, read] = [fixture.call(), fixture.call({ mode: 'read' })];
    await fixture.clock.advance(0);
    fixture.moveTo({ uuid: B, term: 2 });
    assert.deepEqual(await fixture.asked(), ['bucket.call A', 'bucket.call A', 'bucket.call B']);
    await fixture.clock.advance(1100);
    assert.deepEqual([write.outcome, read.outcome], ['OUTCOME_UNKNOWN', 'waits']);
    fixture.open.at(-1)?.answer('read');
    await fixture.clock.advance(0);
    assert.equal(read.outcome, 'read');
  });

  for (const [when, term, uuid, outcome, sent] of [
    ['keeps waiting when it only learns the term of its leader', 0, A, 'waits', 2],
    ['stops waiting when it had presumed the wrong leader', 0, B, 'OUTCOME_UNKNOWN', 3],
    ['stops waiting when the leader returns in a later term', 1, A, 'OUTCOME_UNKNOWN', 3],
  ] as const)
    it(when, async () => {
      const fixture = new Fixture();
      fixture.moveTo({ uuid: A, term });
      const write = fixture.call();
      fixture.call({ mode: 'read' });
      await fixture.clock.advance(0);
      fixture.moveTo({ uuid, term: 2 });
      await fixture.clock.advance(2000);
      assert.deepEqual([write.outcome, fixture.open.length], [outcome, sent]);
    });

  it('accepts a response that was in flight during a switchover', async () => {
    const fixture = new Fixture();
    const write = fixture.call();
    await fixture.clock.advance(0);
    fixture.moveTo({ uuid: B, term: 2 });
    await fixture.clock.advance(500);
    (await fixture.take('bucket.call')).answer('stored');
    await fixture.clock.advance(1000);
    assert.equal(write.outcome, 'stored');
  });

  it('stops sending writes after a while, until the leader confirms that it leads', async () => {
    const fixture = new Fixture();
    fixture.call();
    await fixture.clock.advance(300);
    const later = fixture.call();
    assert.deepEqual(await fixture.asked(), ['bucket.call A', 'bucket.leader A']);
    (await fixture.take('bucket.leader')).answer({ takesCalls: true, leader: null });
    // The leader has confirmed that it leads, so the second call is sent although the first is still running.
    assert.deepEqual(await fixture.asked(), ['bucket.call A', 'bucket.call A']);
    for (const { answer } of fixture.open) answer('done');
    await fixture.clock.advance(0);
    assert.equal(later.outcome, 'done');
  });
});
