import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encode } from '../../net/core/msgpack/encode.ts';
import type { Value } from '../../net/core/values/values.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { operationAt } from './fast-path-operations.ts';
import { type CallTerms, COMBINATIONS_MAX, FastPathOptions } from './fast-path-options.ts';

const format = ['id', 'bucket_id', 'name'].map((name) => ({ name, type: 'any' }));
const space = { name: 'goods', format } as unknown as SpaceDefinition;

function reading(): (name: string, given: Value) => CallTerms | undefined {
  const options = new FastPathOptions(space, undefined);
  return (name, given) => {
    const bytes = encode(given);
    return options.read(operationAt(encode(`crud.${name}`), 0)!, bytes, 0, bytes.length);
  };
}

describe('the options of a call on the fast path', () => {
  it('have their own timeout and bucket, and share the work on the others', () => {
    const read = reading();
    const first = read('get', { timeout: 0.25, fields: ['name'] });
    const second = read('get', { fields: ['name'], bucket_id: 300, timeout: 1e9 });
    assert.deepEqual([first?.timeoutMs, first?.bucketId], [250, undefined]);
    assert.deepEqual([second?.timeoutMs, second?.bucketId], [86_400_000, 300]);
    assert.equal(second?.reply, first?.reply);
    assert.notEqual(read('get', { fields: ['id'] })?.reply, first?.reply);
  });

  it('are remembered for a limited number of combinations', () => {
    const read = reading();
    const replyOf = (unknown: number): unknown =>
      read('replace_object', { known_fields: ['id', 'name', `later ${unknown}`] })?.reply;
    const replies = Array.from({ length: COMBINATIONS_MAX + 1 }, (_, at) => replyOf(at));
    assert.equal(replyOf(1), replies[1]);
    assert.notEqual(replyOf(0), replies[0]);
  });

  it('are accepted if the router can apply them', () => {
    const read = reading();
    const accepted: readonly (readonly [string, Value])[] = [
      ['get', null],
      ['get', []],
      ['get', { timeout: null, fields: null }],
      ['get', { mode: 'write', balance: true, vshard_router: 'default' }],
      ['get', { prefer_replica: false, fetch_latest_metadata: true }],
      ['delete', { noreturn: true }],
      ['replace_object', { known_fields: ['name', 'id'] }],
      ['insert_object', { known_fields: ['id'] }],
    ];
    for (const call of accepted) assert.equal(read(...call)?.timeoutMs, 2000, JSON.stringify(call));
  });

  it('are declined if they are invalid or need the general path, whatever was accepted before', () => {
    const read = reading();
    assert.ok(read('delete', { noreturn: true }));
    const declined: readonly (readonly [string, Value])[] = [
      ['get', { noreturn: true }],
      ...[0, -1, '1', Number.NaN, Number.POSITIVE_INFINITY].map(
        (timeout) => ['get', { timeout }] as const,
      ),
      ...[0, 1.5, '1'].map((bucket_id) => ['get', { bucket_id }] as const),
      ['get', 5],
      ['get', [1]],
      ['get', { timeouts: 1 }],
      ['get', { fields: ['size'] }],
      ['get', { fields: ['name', 'name'] }],
      ['get', { prefer_replica: true }],
      ['get', { balance: true }],
      ['get', { request_timeout: 1 }],
      ['replace', { known_fields: ['id', 'name'] }],
      ['replace_object', { known_fields: ['id'] }],
      ['replace_object', { retired_fields: ['name'] }],
      ['update', { checked_fields: ['name'] }],
    ];
    for (const call of [...declined, ...declined])
      assert.equal(read(...call), undefined, JSON.stringify(call));
  });
});
