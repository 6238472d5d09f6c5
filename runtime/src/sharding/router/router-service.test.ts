import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { topologySchema, type VshardGroups } from '../../contract/cluster-config.ts';
import { ClusterError, type ErrorCode } from '../../foundation/errors.ts';
import { PeerError, type Peers } from '../../net/peers.ts';
import { runUntilSettled } from '../../test-doubles/simulated/run-clock.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import type { BucketCall } from '../buckets/bucket-call.ts';
import { RouterService } from './router-service.ts';

const SET_A = '00000000-0000-4000-8000-00000000000a';
const SET_B = '00000000-0000-4000-8000-00000000000b';
const LEADER_A = '00000000-0000-4000-8000-0000000000a1';
const OTHER_A = '00000000-0000-4000-8000-0000000000a2';

const groups: VshardGroups = {
  default: {
    bucket_count: 10,
    bootstrapped: true,
    assignment: [
      { replicaset_uuid: SET_B, first: 6, last: 10 },
      { replicaset_uuid: SET_A, first: 1, last: 5 },
    ],
  },
};

const server = (name: string): Record<string, unknown> => ({
  uri: `${name}:3301`,
  http_uri: `${name}:8081`,
  alias: name,
  replicaset_uuid: SET_A,
});
const topology = topologySchema.parse({
  servers: { [LEADER_A]: server('a1'), [OTHER_A]: server('a2') },
});

type Answer = ({ value: unknown } | { error: Error }) & { afterMs?: number };

/** Creates a router whose peers return the scripted responses in order, and then repeat the last one. */
function routerWith(
  answers: readonly Answer[],
  leaders: readonly (string | undefined)[] = [LEADER_A],
  lacksRole = false,
  isLeaderDown = false,
) {
  const clock = new SimulatedClock();
  const asked: string[] = [];
  const peers: Peers = {
    call: async (address, method, _body, { timeoutMs }) => {
      if (isLeaderDown) throw new PeerError('not-sent', 'connection refused');
      // The leader confirms immediately that it accepts calls.
      if (method === 'bucket.leader') return { takesCalls: true, leader: null };
      const answer = answers[Math.min(asked.length, answers.length - 1)];
      asked.push(address);
      if (answer === undefined) throw new Error('no answer scripted');
      const { afterMs = 0 } = answer;
      if (afterMs > 0) await clock.sleep(Math.min(afterMs, timeoutMs));
      if (afterMs > timeoutMs) throw new PeerError('unknown', 'no answer in time');
      if ('error' in answer) throw answer.error;
      return answer.value;
    },
  };
  const router = new RouterService({
    storesBuckets: () => true,
    lacksRole: () => lacksRole,
    ownUuid: '',
    clock,
    peers,
    topology: () => topology,
    groups: () => groups,
    leaderOf: () => {
      const uuid = leaders[Math.min(asked.length, leaders.length - 1)];
      return uuid === undefined ? undefined : { uuid, term: 1 };
    },
  });
  const call = async (over: Partial<BucketCall> = {}): Promise<unknown> => {
    const done = router.call({
      bucketId: 3,
      mode: 'write',
      role: 'r',
      fn: 'f',
      args: [],
      timeoutMs: 1000,
      ...over,
    });
    return runUntilSettled(clock, 'the call', done);
  };
  return { call, asked, router };
}

const refusal = (code: ErrorCode): Answer => ({ error: new ClusterError(code) });
/** The error with which an instance rejects a call that it has not started. */
const notEntered = (code: ErrorCode): Answer => ({
  error: new ClusterError(code, { details: { executed: false } }),
});
const network = (kind: 'not-sent' | 'unknown'): Answer => ({
  error: new PeerError(kind, 'broken'),
});

function failsWith(code: ErrorCode): (error: unknown) => boolean {
  return (error) => error instanceof ClusterError && error.code === code;
}

describe('RouterService', () => {
  for (const mode of ['read', 'write'] as const) {
    it(`does not send a ${mode} again to a storage that is overloaded`, async () => {
      const { call, asked } = routerWith([notEntered('OVERLOADED'), { value: 42 }]);
      await assert.rejects(call({ mode }), failsWith('OVERLOADED'));
      assert.equal(asked.length, 1);
    });
  }

  it('calls the leader of the owner', async () => {
    const { call, asked } = routerWith([{ value: 42 }]);
    assert.equal(await call(), 42);
    assert.deepEqual(asked, ['a1:3301']);
  });

  it('follows the leader when nothing was executed', async () => {
    const { call, asked } = routerWith(
      [notEntered('NOT_LEADER'), network('not-sent'), { value: 1 }],
      [LEADER_A, OTHER_A],
    );
    assert.equal(await call(), 1);
    assert.deepEqual(asked, ['a1:3301', 'a2:3301', 'a2:3301']);
  });

  it('never resends a write whose outcome is unknown', async () => {
    const { call, asked } = routerWith([network('unknown'), { value: 1 }]);
    await assert.rejects(call(), failsWith('OUTCOME_UNKNOWN'));
    assert.equal(asked.length, 1);
  });

  it('resends an unanswered read that needs a writable leader', async () => {
    const { router } = routerWith([network('unknown'), { value: 1 }]);
    const read = { bucketId: 1, role: 'r', fn: 'get', args: [], timeoutMs: 1000, isRead: true };
    assert.equal(await router.call({ ...read, mode: 'write' }), 1);
    assert.deepEqual([router.inFlight.sent.has(1), router.inFlight.queued.has(1)], [false, false]);
  });

  const fromWithin: readonly ErrorCode[] = [
    'ROLE_UNKNOWN',
    'NOT_LEADER',
    'WRONG_BUCKET',
    'STATE_FORBIDS',
    'NO_LEADER',
  ];
  for (const code of fromWithin) {
    it(`never resends a write whose function itself failed with ${code}`, async () => {
      const { call, asked } = routerWith([refusal(code), { value: 1 }]);
      await assert.rejects(call(), failsWith(code));
      assert.equal(asked.length, 1);
    });
  }

  it('resends a write to an instance that was not ready for calls', async () => {
    const { call, asked } = routerWith([notEntered('NOT_FOUND'), { value: 1 }]);
    assert.equal(await call(), 1);
    assert.equal(asked.length, 2);
  });

  it('does not resend a write with so little time left that its outcome would be unknown', async () => {
    for (let timeoutMs = 300; timeoutMs < 600; timeoutMs += 10) {
      const { call } = routerWith([{ ...notEntered('BUCKET_MOVING'), afterMs: 30 }]);
      await assert.rejects(call({ timeoutMs }), failsWith('BUCKET_MOVING'));
    }
  });

  it('retries a read after a transient error', async () => {
    const { call } = routerWith([network('unknown'), refusal('SCHEMA_STALE'), { value: 1 }]);
    assert.equal(await call({ mode: 'read' }), 1);
  });

  it("retries a read after each request timeout, until the call's deadline", async () => {
    const slow: Answer = { value: 1, afterMs: 1000 };
    const times = { mode: 'read', timeoutMs: 5000, requestTimeoutMs: 200 } as const;
    const { call, asked } = routerWith([slow, slow, { value: 2 }]);
    assert.equal(await call(times), 2);
    assert.equal(asked.length, 3);
    const late = routerWith([slow]);
    await assert.rejects(late.call(times), /within 5000 ms.* may be what blocks the instance/);
    assert.ok(late.router.gateOf(SET_A).isCalm, 'calls of others are not held for it');
  });

  it('fails immediately if a read function lacks something, such as a space', async () => {
    const { call, asked } = routerWith([refusal('SCHEMA_MISSING'), { value: 1 }]);
    await assert.rejects(call({ mode: 'read' }), failsWith('SCHEMA_MISSING'));
    assert.equal(asked.length, 1);
  });

  it('reports at its deadline that the schema is still being changed', async () => {
    const { call } = routerWith([refusal('SCHEMA_STALE')]);
    await assert.rejects(call({ mode: 'read' }), failsWith('SCHEMA_STALE'));
  });

  it('waits for a role that the replica set should have, and does not suggest a retry', async () => {
    const { call, asked } = routerWith([notEntered('ROLE_UNKNOWN')]);
    const told = (error: unknown): boolean =>
      failsWith('ROLE_UNKNOWN')(error) && !/try again/.test(String(error));
    await assert.rejects(call(), told);
    assert.ok(asked.length > 1);
  });

  it('does not wait for a role that the replica set is not configured to have', async () => {
    const { call, asked } = routerWith([notEntered('ROLE_UNKNOWN')], [LEADER_A], true);
    await assert.rejects(call(), { code: 'ROLE_UNKNOWN', message: /"r"/ });
    assert.equal(asked.length, 1);
  });

  it("passes on the role's own error", async () => {
    const { call, asked } = routerWith([refusal('DUPLICATE_KEY'), { value: 1 }]);
    await assert.rejects(call(), failsWith('DUPLICATE_KEY'));
    assert.equal(asked.length, 1);
  });

  it('explains why it gave up at its deadline, when nothing was executed', async () => {
    const { call } = routerWith([{ value: 1 }], [undefined]);
    await assert.rejects(
      call(),
      (error) => failsWith('NO_LEADER')(error) && /has no leader/.test(String(error)),
    );
  });

  it('names the leader that it could not reach', async () => {
    const { call } = routerWith([], [LEADER_A], false, true);
    await assert.rejects(call(), {
      code: 'NO_LEADER',
      message: /the leader a1 of replica set .+ is unavailable: connection refused/,
    });
  });

  for (const bucketId of [0, 11, 1.5]) {
    it(`rejects bucket ${bucketId} of 10 and names the field`, async () => {
      const { call, asked } = routerWith([{ value: 1 }]);
      await assert.rejects(
        call({ bucketId }),
        (error) => error instanceof ClusterError && error.field === 'bucketId',
      );
      assert.equal(asked.length, 0);
    });
  }
});
