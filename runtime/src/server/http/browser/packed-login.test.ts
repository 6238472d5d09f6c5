import assert from 'node:assert/strict';
import { it } from 'node:test';
import { packLogin, unpackLogin } from './packed-login.ts';

it('a login is forwarded exactly, or not at all', () => {
  const teams = new Map([[1n, new Set(['owner'])]]);
  const user = { sub: 'ada', exp: undefined, since: new Date(5), teams, list: [null, 1.5] };
  assert.deepEqual(unpackLogin(packLogin({ user }) ?? ''), { user });
  const cycle: unknown[] = [];
  cycle.push(cycle);
  for (const claim of [() => true, new URL('https://example.com'), NaN, cycle])
    assert.equal(packLogin({ user: { claim } }), undefined);
});
