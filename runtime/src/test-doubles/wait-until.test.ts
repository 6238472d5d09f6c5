import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterError } from '../foundation/errors.ts';
import {
  despite,
  eventually,
  ignoring,
  isOneOf,
  NOT_RUN,
  UNREACHABLE,
  waitUntil,
} from './wait-until.ts';

const refused = new Error('fetch failed', {
  cause: Object.assign(new Error(), { code: 'ECONNREFUSED' }),
});
const fault = new Error('status 500');
const unequal = new assert.AssertionError({ message: 'not yet' });

function failingWith(...errors: Error[]): () => string {
  return () => {
    const error = errors.shift();
    if (error !== undefined) throw error;
    return 'done';
  };
}

describe('a wait', () => {
  it('retries the errors that it names, and no others', async () => {
    assert.equal(await waitUntil('it', despite([UNREACHABLE], failingWith(refused))), 'done');
    const probe = despite([UNREACHABLE], failingWith(refused, fault));
    await assert.rejects(waitUntil('it', probe), { cause: fault });
    assert.throws(() => ignoring(UNREACHABLE)(fault), fault);
  });

  it('retries a failed assertion only in `eventually`', async () => {
    await assert.rejects(waitUntil('it', failingWith(unequal)), { cause: unequal });
    const check = despite([UNREACHABLE], failingWith(refused, unequal));
    assert.equal(await eventually('it', check, undefined, 1), 'done');
    await assert.rejects(eventually('it', failingWith(fault)), { cause: fault });
  });

  it('reports the last named error after the timeout', async () => {
    const probe = despite([UNREACHABLE], () => Promise.reject(refused));
    await assert.rejects(waitUntil('it', probe, 1, 1), { message: /^not within/, cause: refused });
  });

  it('does not blame an error that later attempts no longer had', async (context) => {
    context.mock.timers.enable({ apis: ['Date'] });
    const connect = failingWith(refused);
    const probe = despite([UNREACHABLE], () => {
      connect();
      context.mock.timers.tick(2);
      return false;
    });
    await assert.rejects(waitUntil('it', probe, 1, 1), {
      message: /^not within/,
      cause: undefined,
    });
  });
});

describe('isOneOf', () => {
  it('judges an error by its own code, and not by one that it mentions', () => {
    const cause = new ClusterError('NO_LEADER', { cause: new Error('ECONNREFUSED') });
    assert.ok(isOneOf([NOT_RUN], new Error('The call failed.', { cause })));
    assert.ok(isOneOf([UNREACHABLE], cause));
    const others = [
      new ClusterError('INTERNAL', { cause }),
      new ClusterError('STORAGE_FAILED', { message: 'It got NO_LEADER.', cause }),
      new Error('500: {"code":"INTERNAL","message":"NO_LEADER"}'),
      new TypeError("Cannot read properties of undefined (reading 'NO_LEADER')"),
    ];
    for (const error of others) assert.ok(!isOneOf([NOT_RUN], error), error.message);
  });
});

it('ends a wait whose attempt never returns, and says what it waited for', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const waiting = waitUntil('a leader', () => new Promise<never>(() => undefined), 1000);
  t.mock.timers.tick(61_000);
  await assert.rejects(waiting, {
    message: /a leader/,
    cause: new Error('one attempt did not end within 61000 ms'),
  });
});
