import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterError } from '../../../foundation/errors.ts';
import { isNotExecuted } from '../../../net/core/execution-proof.ts';
import { overloaded, type Rejection } from '../../../sharding/queue/core/queued-call.ts';
import { mustGiveWay, rankingDeadline } from './conflicts.ts';
import { errorWithoutStep, verdictOn } from './verdicts.ts';

describe('the verdict on a hold', () => {
  const decision = { bucketId: 1, attemptId: 'a.1', holds: [[2, 'h']], time: 0, fn: 'f' } as const;

  it('is apply only if a decision lists that very hold', () => {
    assert.equal(verdictOn({ bucketId: 2, holdId: 'h' }, decision, false), 'apply');
    assert.equal(verdictOn({ bucketId: 2, holdId: 'late' }, decision, false), 'discard');
    assert.equal(verdictOn({ bucketId: 3, holdId: 'h' }, decision, false), 'discard');
  });

  it('is wait while the attempt may still commit', () => {
    assert.equal(verdictOn({ bucketId: 2, holdId: 'h' }, undefined, true), 'wait');
    assert.equal(verdictOn({ bucketId: 2, holdId: 'h' }, undefined, false), 'discard');
  });
});

describe('a conflict', () => {
  it('makes exactly one of two calls give way, in whichever attempts they are', () => {
    for (const deadline of [1, 2, 3])
      for (const [first, second] of [
        ['a.1', 'b.10'],
        ['a.10', 'b.1'],
      ] as const) {
        const [one, other] = [
          { deadline, attemptId: first },
          { deadline: 2, attemptId: second },
        ];
        assert.equal(mustGiveWay(one, true, other), deadline > 2);
        assert.equal(mustGiveWay(other, true, one), deadline <= 2);
        assert.equal(mustGiveWay(one, false, other), false);
      }
  });

  it('does not punish a long timeout', () => {
    assert.deepEqual([rankingDeadline(600_000, 0), rankingDeadline(3000, 0)], [10_000, 3000]);
    assert.deepEqual(
      [rankingDeadline(600_000, 4000), rankingDeadline(Infinity, 4000)],
      [10_000, 14_000],
    );
  });
});

describe('a step without a result', () => {
  it('lets the router try again if only its own deadline was too short for the queue', () => {
    const call = { role: 'r', fn: 'step.s', bucketId: 1, args: [], timeoutMs: 1000 };
    const codeAfter = (why: Rejection): string =>
      errorWithoutStep('r.f', 'r.s', overloaded(call, { why, waitMs: 1500, replicaSet: 'a' })).code;
    assert.deepEqual((['deadline', 'full', 'overload'] as const).map(codeAfter), [
      'NOT_READY',
      'OVERLOADED',
      'OVERLOADED',
    ]);
  });

  it('never makes the outcome of its mutation unknown, or its home seem leaderless', () => {
    const codes = {
      OUTCOME_UNKNOWN: 'NOT_READY',
      NO_LEADER: 'NOT_READY',
      WRONG_BUCKET: 'NOT_READY',
      ROLE_FUNCTION_UNKNOWN: 'SCHEMA_STALE',
      BUCKET_MOVING: 'BUCKET_MOVING',
      OVERLOADED: 'OVERLOADED',
      NO_ROUTE_TO_BUCKET: 'NOT_READY',
    } as const;
    for (const [code, expected] of Object.entries(codes)) {
      const error = errorWithoutStep('r.f', 'r.s', new ClusterError(code as keyof typeof codes));
      assert.deepEqual([error.code, isNotExecuted(error)], [expected, true]);
    }
    assert.equal(errorWithoutStep('r.f', 'r.s', new ClusterError('DISK_FULL')).code, 'DISK_FULL');
  });
});
