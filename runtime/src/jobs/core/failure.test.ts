import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ERROR_LENGTH_MAX, failureOf, STACK_LENGTH_MAX } from './failure.ts';

describe('the failure of a handler', () => {
  it('names the cause, whatever was thrown', () => {
    const circle: Record<string, unknown> = { count: 1n };
    circle['self'] = circle;
    const unreadable = Object.defineProperty({}, 'message', { get: () => assert.fail() });
    const cases: readonly (readonly [unknown, string])[] = [
      [
        new TypeError('fetch failed', { cause: new Error('over quota') }),
        'fetch failed; caused by: over quota',
      ],
      [new Error('no mail: over quota', { cause: 'over quota' }), 'no mail: over quota'],
      [
        new AggregateError([new Error('no IPv4'), new Error('no IPv6')]),
        'AggregateError; caused by: no IPv4; caused by: no IPv6',
      ],
      [{ code: 429, message: 'over quota' }, '429: over quota'],
      [circle, '{"count":"1","self":"…"}'],
      [Object.create(null), '{}'],
      [undefined, 'undefined'],
      [unreadable, 'The thrown value cannot be read.'],
    ];
    for (const [thrown, error] of cases) assert.equal(failureOf(thrown).error, error);
  });

  it('keeps the cause and its stack within the limits, and no part of a secret', () => {
    const cause = new Error('the token hunter2 has expired');
    const thrown = new Error('hunter2'.repeat(1_000_000), { cause });
    cause.cause = thrown;
    const { error, stack } = failureOf(thrown, (text) => text.replaceAll('hunter2', '******'));
    assert.match(error, /^\*+; caused by: the token \*{6} has expired$/);
    assert.match(
      stack ?? '',
      /^Error: \*+\nCaused by: Error: the token \*{6} has expired\n +at .*failure.test.ts/,
    );
    assert.ok(error.length <= ERROR_LENGTH_MAX && (stack ?? '').length <= STACK_LENGTH_MAX);
  });
});
