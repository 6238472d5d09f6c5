/** What comes of a plain request for a row: its answer, or the usual call where nothing can have been written. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { CrudSpace } from '../../core/crud/crud-space.ts';
import { errorNumber } from '../../core/iproto/error-numbers.ts';
import { LinkReply } from '../../core/iproto/link-frames.ts';
import { key } from '../../core/iproto/protocol.ts';
import { ReplyWriter, writeError } from '../../core/iproto/reply.ts';
import { decode } from '../../core/msgpack/decode.ts';
import { encode, MsgpackWriter } from '../../core/msgpack/encode.ts';
import { PeerError } from '../../ports/peers.ts';
import { CALL_BYTES_MAX } from '../links/binary-peers.ts';
import type { Link } from '../links/link.ts';
import type { LinkRequest, Loss } from '../links/link-request.ts';
import type { ReplicaSetGate } from '../replica-set-gate.ts';
import { LaneTarget, type LaneTargets } from './lane-targets.ts';
import { type RowRequest, rowShortcut } from './row-shortcut.ts';

const VERSION = 7;
const space = { definition: { name: 'goods' } } as CrudSpace;
const ofRow = { space, bucketId: 3, fields: null } as const;
const get: RowRequest = { ...ofRow, change: 'get', values: encode([1]), changes: null };
const update: RowRequest = { ...get, change: 'update', changes: encode([['+', 2, 1]]) };

type Answer = (request: LinkRequest) => void;

function replied(write: (out: MsgpackWriter) => void): Answer {
  const out = new MsgpackWriter();
  write(out);
  const bytes = out.take();
  const reply = new LinkReply();
  assert.ok(reply.read(bytes, 0, bytes.length));
  return (request) => request.answered(reply);
}

const rows = (...given: readonly (readonly number[])[]): Answer =>
  replied((out) => {
    const reply = new ReplyWriter(1e6);
    reply.open(out, { syncHigh: 0, syncLow: 0 }, VERSION);
    for (const row of given) reply.value(row);
    reply.close();
  });

const refused = (number: (typeof errorNumber)[keyof typeof errorNumber]): Answer =>
  replied((out) => {
    const head = { syncHigh: 0, syncLow: 0, schemaVersion: VERSION, hasStack: false };
    writeError(out, head, { number, message: 'too late', code: undefined });
  });

const lost =
  (loss: Loss): Answer =>
  (request) =>
    request.lost(loss, 'x');

/** Rows, the kind of a loss, or that the usual call was made; and what the storage got. */
async function ask(row: RowRequest, answer: Answer): Promise<readonly [unknown, unknown]> {
  let body: unknown;
  const send = (request: LinkRequest): void => {
    const out = new MsgpackWriter();
    request.writeBody(out);
    body = decode(out.take());
    answer(request);
  };
  const link = { send, isReady: true, hasRetired: false } as Partial<Link> as Link;
  const target = new LaneTarget({ isCalm: true } as ReplicaSetGate, { uuid: 'u', term: 1 }, link);
  target.spaces.set(space, { id: 600, schemaVersion: VERSION, heads: new Map() });
  const targets = { of: () => target } as Partial<LaneTargets> as LaneTargets;
  const outcome = rowShortcut(targets, row)('set', 1000, async () => 'usual').then(
    (value) => {
      if (value === 'usual') return value;
      const { result } = value as { result: { rows: Uint8Array } };
      return result.rows.length === 0 ? undefined : decode(result.rows);
    },
    (error: unknown) => {
      const { kind, message } = error as PeerError;
      return `${kind}: ${message}`;
    },
  );
  return [await outcome, body];
}

describe('a plain request for a row', () => {
  it('gives the row, or the fields of it that are asked for', async () => {
    const [found, body] = await ask(get, rows([1, 3, 5]));
    assert.deepEqual(found, [1, 3, 5]);
    assert.deepEqual(body, { [key.SPACE_ID]: 600, [key.LIMIT]: 1, [key.KEY]: [1] });
    assert.deepEqual((await ask({ ...get, fields: [2, 0] }, rows([1, 3, 5])))[0], [5, 1]);
    assert.equal((await ask({ ...get, fields: 'none' }, rows([1, 3, 5])))[0], undefined);
    assert.equal((await ask(get, rows()))[0], undefined);
  });

  it('carries changes', async () => {
    const [, body] = await ask(update, rows([1, 4, 5]));
    const changes = [['+', 2, 1]];
    const wanted = { [key.SPACE_ID]: 600, [key.INDEX_BASE]: 1, [key.KEY]: [1] };
    assert.deepEqual(body, { ...wanted, [key.TUPLE]: changes });
  });

  it('is not sent when it is larger than a storage takes', async () => {
    const half = new Uint8Array(CALL_BYTES_MAX / 2 + 1);
    const large = { ...update, values: half, changes: half };
    assert.deepEqual(await ask(large, rows([1, 3, 5])), ['usual', undefined]);
  });

  const { TUPLE_FOUND, WAL_IO } = errorNumber;
  const outcomes: readonly (readonly [string, Answer, ofRead: string, ofWrite: string])[] = [
    ['is refused', refused(TUPLE_FOUND), 'usual', 'usual'],
    ['may have been written', refused(WAL_IO), 'usual', 'unknown: instance u: too late'],
    ['was not sent', lost('not-sent'), 'not-sent: instance u: x', 'not-sent: instance u: x'],
    ['is not answered', lost('unknown'), 'unknown: instance u: x', 'unknown: instance u: x'],
    ['has the wrong cookie', lost('refused'), 'usual', 'usual'],
  ];
  for (const [what, answer, ofRead, ofWrite] of outcomes) {
    it(`that ${what} is told as such, or asked in the usual way`, async () => {
      assert.equal((await ask(get, answer))[0], ofRead);
      assert.equal((await ask(update, answer))[0], ofWrite);
    });
  }
});
