import assert from 'node:assert/strict';
import { it } from 'node:test';
import { notDone } from '../../runtime/src/sharding/router/router-attempt.ts';
import { isOneOf } from '../support/wait-until.ts';
import { TIMED_OUT } from './expected-errors.ts';

it('counts a read that its leader answered too late as a timeout, but not a missing leader', () => {
  const late = notDone({ reason: 'bucket.call at 127.0.0.1:3301: no answer in time' }, 2700, true);
  assert.ok(isOneOf(TIMED_OUT, late));
  for (const reason of ['it sent no greeting in time', 'it did not accept the connection in time'])
    assert.ok(isOneOf(TIMED_OUT, notDone({ reason }, 2700)), reason);
  for (const reason of ['replica set s-1 has no leader', 'connect ECONNREFUSED'])
    assert.ok(!isOneOf(TIMED_OUT, notDone({ reason }, 2700)), reason);
});
