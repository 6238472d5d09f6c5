import assert from 'node:assert/strict';
import { it } from 'node:test';
import { notDone } from '../../runtime/src/sharding/router/router-attempt.ts';
import { isOneOf } from '../support/wait-until.ts';
import { TIMED_OUT } from './expected-errors.ts';

it('counts a read that its leader answered too late as a timeout, but not a missing leader', () => {
  const late = notDone({ reason: 'bucket.call at 127.0.0.1:3301: no answer in time' }, 2700, true);
  assert.ok(isOneOf(TIMED_OUT, late));
  assert.ok(!isOneOf(TIMED_OUT, notDone({ reason: 'replica set s-1 has no leader' }, 2700)));
});
