import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ClusterError } from '../../runtime/src/foundation/errors.ts';
import { outcomeUnknown } from '../../runtime/src/net/core/execution-proof.ts';
import { notDone } from '../../runtime/src/sharding/router/router-attempt.ts';
import { isOneOf } from '../support/wait-until.ts';
import { isExpected, READ_ONLY, RESTARTING, TIMED_OUT } from './expected-errors.ts';

it('counts a read that its leader answered too late as a timeout, but not a missing leader', () => {
  const late = notDone({ reason: 'bucket.call at 127.0.0.1:3301: no answer in time' }, 2700, true);
  assert.ok(isOneOf(TIMED_OUT, late));
  for (const reason of ['it sent no greeting in time', 'it did not accept the connection in time'])
    assert.ok(isOneOf(TIMED_OUT, notDone({ reason }, 2700)), reason);
  for (const reason of ['replica set s-1 has no leader', 'connect ECONNREFUSED'])
    assert.ok(!isOneOf(TIMED_OUT, notDone({ reason }, 2700)), reason);
});

const calm = { allowed: [], tookMs: 5, mayStall: true };
const unexplained = [
  outcomeUnknown(new Error('the connection broke')),
  new ClusterError('PEER_UNREACHABLE'),
  new ClusterError('OVERLOADED'),
];
const unanswered = outcomeUnknown(new Error('no answer in time'));

it('accepts a timeout in a calm step only if the error or the duration shows that the call was late', () => {
  assert.ok(isExpected(unanswered, calm));
  for (const error of unexplained) {
    assert.ok(!isExpected(error, calm), error.code);
    assert.ok(!isExpected(error, { ...calm, allowed: [READ_ONLY] }), error.code);
    assert.ok(isExpected(error, { ...calm, tookMs: 2000 }), error.code);
  }
  assert.ok(!isExpected(new ClusterError('INTERNAL'), { ...calm, tookMs: 2000 }));
});

it('accepts a timeout in the simulator only during a disruption', () => {
  const simulated = { allowed: [], tookMs: 3000, mayStall: false };
  for (const error of [unanswered, ...unexplained]) {
    assert.ok(!isExpected(error, simulated), error.code);
    assert.ok(isExpected(error, { ...simulated, allowed: RESTARTING }), error.code);
  }
});
