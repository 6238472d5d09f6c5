import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { encodeInternal } from '../../net/core/internal-codec.ts';
import { encode, encodeWith } from '../../net/core/msgpack/encode.ts';
import {
  isCompactAnswer,
  isCompactRequest,
  readCompactAnswer,
  readCompactRequest,
  writeCompactAnswer,
  writeCompactRequest,
} from './compact-pulls.ts';
import type { NewRows, PullRequest } from './messages.ts';

const seat = { uuid: '00000000-0000-4000-8000-000000000001', incarnation: 2 };
const other = { uuid: '00000000-0000-4000-8000-000000000002', incarnation: 300 };
const request: PullRequest = {
  replicaSetUuid: '00000000-0000-4000-8000-0000000000f0',
  seat,
  term: 7,
  session: 3000,
  position: { term: 6, sequence: 2 ** 40 },
  waitMs: 1000,
};
const rows: NewRows = {
  kind: 'rows',
  term: 7,
  acknowledged: { term: 6, sequence: 2 ** 40 },
  inSync: [seat, other],
  batches: [3, 200, 8192, 70_000, 1].map((size, at) => ({
    term: 7,
    firstSequence: 2 ** 40 + 1 + 2 * at,
    rowCount: 2,
    payload: new Uint8Array(size).fill(at + 1),
  })),
};
const malformed = { code: 'REQUEST_INVALID' };

describe('the compact encoding of pulls', () => {
  it('keeps every field of a request', () => {
    const bytes = encodeWith((out) => writeCompactRequest(out, request));
    assert.deepEqual(readCompactRequest(bytes, 0), request);
  });

  it('gives an early pull and a report a length that the previous release rejects', () => {
    for (const isReport of [false, true]) {
      const early = { ...request, received: { term: 7, sequence: 2 ** 40 + 9 }, isReport };
      const bytes = encodeWith((out) => writeCompactRequest(out, early));
      assert.deepEqual(readCompactRequest(bytes, 0), early);
      assert.notEqual(bytes[0], 0x98);
    }
  });

  it('keeps every field of a response, and does not refer to its bytes', () => {
    const bytes = encodeWith((out) => writeCompactAnswer(out, rows)).slice();
    const read = readCompactAnswer(bytes, 0, bytes.length);
    bytes.fill(0);
    assert.deepEqual(read, { ...rows, keepsSchema: true });
  });

  it('leaves to the general encoding what it has no field for', () => {
    assert.equal(isCompactRequest(request), true);
    assert.equal(isCompactRequest({ ...request, isIncomplete: true }), false);
    assert.equal(isCompactRequest({ ...request, building: { id: '7.1', share: 0 } }), false);
    assert.equal(isCompactAnswer(rows, true), true);
    assert.equal(isCompactAnswer(rows, false), false);
    assert.equal(isCompactAnswer({ ...rows, indexes: { rows: new Uint8Array(1) } }, true), false);
    assert.equal(isCompactAnswer({ ...rows, kind: 'join' }, true), false);
    const general = encodeInternal({ ok: true, value: rows });
    assert.equal(readCompactAnswer(general, 0, general.length), undefined);
  });

  it('rejects a request with a missing or wrong field', () => {
    const fields = [request.replicaSetUuid, seat.uuid, 1, 1, 0, 0, 0, 1000];
    assert.equal(readCompactRequest(encode(fields), 0).waitMs, 1000);
    assert.throws(() => readCompactRequest(encode(fields.slice(1)), 0), malformed);
    for (const at of fields.keys())
      for (const wrong of [-1, 0.5])
        assert.throws(() => readCompactRequest(encode(fields.with(at, wrong)), 0), malformed);
  });

  it('rejects a response that is cut short', () => {
    const bytes = encodeWith((out) => writeCompactAnswer(out, rows));
    for (const end of [20, 500, bytes.length - 1])
      assert.throws(() => readCompactAnswer(bytes, 0, end), malformed);
  });
});
