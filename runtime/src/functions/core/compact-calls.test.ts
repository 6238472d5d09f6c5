import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeInternal } from '../../net/core/internal-codec.ts';
import { encode, encodeWith } from '../../net/core/msgpack/encode.ts';
import { SeededRandom } from '../../testing/seeded-random.ts';
import { compactCalls } from './compact-calls.ts';

const query = { input: Uint8Array.of(1), user: 'u', key: ['ada'], bucketId: 7, waitMs: 5 };
const mutation = { ...query, id: 'i', isIdempotencyKey: false, isRepeat: true, deadline: 1.7e12 };

function bodyOf(request: object, fields: object = {}): object {
  const [mode, fn] = 'id' in request ? ['write', 'mutation.pay'] : ['read', 'query.see'];
  const replicaSetUuid = '00000000-0000-4000-8000-00000000b001';
  const timing = { timeoutMs: 10, sender: 3, sentMs: 99 };
  return {
    replicaSetUuid,
    bucketId: 7,
    mode,
    role: 'r',
    fn,
    args: [request],
    ...timing,
    ...fields,
  };
}

function encoded(body: object): Uint8Array {
  assert.ok(compactCalls.fits(body));
  return encodeWith((out) => compactCalls.writeBody(out, body));
}

describe('the compact form of a bucket call', () => {
  it('returns every field as it was sent', () => {
    const random = new SeededRandom(1);
    const pick = <T>(...items: T[]): T => items[random.integer(items.length)] as T;
    const text = (): string =>
      pick('a', 'b', 'é', '😀').repeat(pick(0, 1, 24, 31, 32, 64, 65, 300));
    for (let round = 0; round < 1000; round++) {
      const request = {
        ...pick<object>(query, { ...mutation, id: text(), isIdempotencyKey: pick(true, false) }),
        input: Uint8Array.from({ length: pick(0, 64, 65, 255, 256, 2000) }, (_, at) => at + round),
        user: text(),
        key: [text(), pick<unknown>(true, -1, 0.5, 2 ** 53 - 1)],
        waitMs: pick(1, 0.5, 600_000),
        ...pick({}, { fingerprint: '0123456789ab' }),
      };
      const body = bodyOf(request, { role: text(), sentMs: pick(0, 2 ** 40) });
      assert.deepEqual(compactCalls.decodeBody(encoded(body)), body);
    }
  });

  it('leaves to the general form what it would change or drop', () => {
    for (const body of [
      bodyOf({ ...mutation, key: [2n ** 70n] }),
      bodyOf({ ...mutation, key: ['\ud83d'] }),
      bodyOf({ ...mutation, id: '\ud83d' }),
      bodyOf({ ...mutation, more: 1 }),
      bodyOf({ ...mutation, fingerprint: 'f', terms: '{}' }),
      bodyOf({ ...query, terms: '{}' }),
      bodyOf({ ...query, bucketId: 8 }),
      bodyOf({ ...query, input: new Uint8Array(20_000) }),
      bodyOf(mutation, { hold: 'h' }),
      bodyOf(mutation, { mode: 'read' }),
      bodyOf(mutation, { fn: 'pay' }),
      bodyOf(mutation, { args: [null] }),
      bodyOf(mutation, { args: [mutation, 1] }),
    ])
      assert.equal(compactCalls.fits(body), false);
  });

  it('rejects a call that is cut short', () => {
    const bytes = encoded(bodyOf(mutation));
    for (let size = 0; size < bytes.length; size++)
      assert.throws(() => compactCalls.decodeBody(bytes.subarray(0, size)), RangeError);
  });

  it('copies results, and tells them from general replies', () => {
    for (const size of [0, 64, 256, 16_384]) {
      const bytes = new Uint8Array(size).fill(7);
      for (const result of [bytes, [true, bytes], [false, bytes]]) {
        assert.ok(compactCalls.isShortResult(result));
        const reply = encode(result);
        const decoded = compactCalls.decodeResult(reply, 0);
        reply.fill(0);
        assert.deepEqual(decoded, result);
      }
    }
    for (const result of [null, [true, 'text'], new Uint8Array(16_385)])
      assert.equal(compactCalls.isShortResult(result), false);
    assert.equal(compactCalls.decodeResult(encodeInternal({ ok: true, value: 1 }), 0), undefined);
  });
});
