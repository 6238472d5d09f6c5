/** Tests that a caller gets a response whatever the handler returns or throws. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { AppError } from '../foundation/app-error.ts';
import { ClusterError } from '../foundation/errors.ts';
import { silentLogger } from '../foundation/logger.ts';
import { decodeInternal, encodeInternal, type InternalAnswer } from './core/internal-codec.ts';
import { markOrigin } from './core/remote-stack.ts';
import { InternalCalls } from './internal-calls.ts';
import { mergeHandlers } from './peers.ts';

const MOST_BYTES = 2 * 1024 * 1024;

async function answerTo(give: () => unknown, exposesErrors = false): Promise<InternalAnswer> {
  const handlers = new Map([['f', async () => give()]]);
  const calls = new InternalCalls({
    handlers: () => handlers,
    logger: silentLogger,
    exposesErrors,
  });
  const bytes = await calls.answer('f', new Uint8Array(0), MOST_BYTES);
  return decodeInternal(bytes) as InternalAnswer;
}

const circular: Record<string, unknown> = {};
circular['self'] = circular;
const tooWide = 2n ** 70n;

describe('a response to another instance', () => {
  it('may have more keys than 16 bits can count', async () => {
    const value = Object.fromEntries(Array.from({ length: 70_000 }, (_, key) => [`k${key}`, key]));
    assert.deepEqual(await answerTo(() => value), { ok: true, value });
  });

  const unsendable: readonly (readonly [string, () => unknown, RegExp])[] = [
    ['is too large', () => new Uint8Array(MOST_BYTES), /the limit is \d+/],
    ['has a number of more than 64 bits', () => tooWide, /64-bit/],
    ['contains itself', () => circular, /stack/],
    [
      'is an error with such details',
      () => {
        throw new ClusterError('TUPLE_INVALID', { details: { tooWide } });
      },
      /64-bit/,
    ],
  ];
  for (const [what, give, why] of unsendable) {
    it(`explains the failure when it ${what}`, async () => {
      const answer = await answerTo(give);
      assert.ok(!answer.ok);
      assert.equal(answer.error.code, 'ANSWER_NOT_SENT');
      assert.match(answer.error.message, /^The answer to f cannot be sent: /);
      assert.match(answer.error.message, why);
    });
  }
});

it('sends the stack of an expected error only with expose_errors', async () => {
  const hasStack = async (error: Error, exposesErrors: boolean): Promise<boolean> => {
    markOrigin(error, 'app.f on storage-1, called by');
    const answer = await answerTo(() => Promise.reject(error), exposesErrors);
    return !answer.ok && typeof answer.error.stack === 'string';
  };
  for (const [error, isSent] of [
    [new AppError('POOR'), false],
    [new AppError('BROKEN', { status: 500 }), false],
    [new ClusterError('DUPLICATE_KEY'), false],
    [new ClusterError('TUPLE_INVALID'), true],
    [new ClusterError('ROLE_FAILED'), true],
  ] as const)
    assert.deepEqual(
      [await hasStack(error, false), await hasStack(error, true)],
      [isSent, true],
      error.code,
    );
});

describe('a malformed peer request', () => {
  const handlers = new Map([['f', async (body: unknown) => z.object({ n: z.int() }).parse(body)]]);
  const calls = new InternalCalls({ handlers: () => handlers, logger: silentLogger });
  const ask = async (body: Uint8Array) =>
    decodeInternal(await calls.answer('f', body)) as InternalAnswer;

  for (const [what, body, field] of [
    ['a field of the wrong type', encodeInternal({ n: 'one' }), 'n'],
    ['a truncated body', encodeInternal({ n: 1 }).subarray(0, 2), 'body'],
  ] as const) {
    it(`with ${what} is a client error that names the field`, async () => {
      const answer = await ask(body);
      assert.ok(!answer.ok);
      assert.match(JSON.stringify(answer.error), new RegExp(`"REQUEST_INVALID".*"${field}: `));
    });
  }
});

it('rejects a peer method that is registered twice', () => {
  const one = new Map([['leadership.promise', async () => null]]);
  assert.throws(() => mergeHandlers(one, one), /"leadership.promise" is registered twice/);
});
