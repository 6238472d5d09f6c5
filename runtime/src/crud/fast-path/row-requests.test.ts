/**
 * Tests that a plain request for a row returns its result, or falls back to the general path if nothing was written.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Effect } from '../../foundation/effect.ts';
import { type ErrorNumber, errorNumber } from '../../foundation/error-numbers.ts';
import type { ClusterError, ErrorCode } from '../../foundation/errors.ts';
import { CALL_BYTES_MAX } from '../../net/connections/binary-peers.ts';
import type { Loss, PeerRequest } from '../../net/connections/peer-request.ts';
import { PeerReply } from '../../net/core/iproto/peer-frames.ts';
import { key } from '../../net/core/iproto/protocol.ts';
import { ReplyWriter, writeError } from '../../net/core/iproto/reply.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { encode, MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { LoneTarget } from '../../test-doubles/storages/lone-target.ts';
import type { CrudSpace } from '../core/crud-space.ts';
import { operationNamed } from '../core/fast-path-operations.ts';
import type { RowRequest } from './fast-path-call.ts';
import { RowRequests } from './row-requests.ts';

const VERSION = 7;
const space = { definition: { name: 'goods', format: [] } } as unknown as CrudSpace;

function requestOf(change: 'get' | 'update', values: Uint8Array, end = values.length): RowRequest {
  const body = { bytes: values, at: 0, end, changesEnd: values.length, bucketAt: -1 };
  const operation = operationNamed(change);
  return { operation, space, owner: 'set', bucketId: 3, timeoutMs: 2000, body };
}

const get = requestOf('get', encode([1]));
const update = requestOf('update', Uint8Array.of(...encode([1]), ...encode([['+', 2, 1]])), 2);

type Answer = (request: PeerRequest) => void;

function replied(write: (out: MsgpackWriter) => void): Answer {
  const out = new MsgpackWriter();
  write(out);
  const bytes = out.take();
  const reply = new PeerReply();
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

const refused = (number: ErrorNumber, code?: ErrorCode, effect?: Effect): Answer =>
  replied((out) => {
    const head = { syncHigh: 0, syncLow: 0, schemaVersion: VERSION, hasStack: true };
    writeError(out, head, { number, message: 'too late', code, ...(effect && { effect }) });
  });

const lost =
  (loss: Loss): Answer =>
  (request) =>
    request.lost(loss, 'x');

/** The router's state for one replica set, with a storage whose responses the test controls. */
class World {
  readonly sent: { request: PeerRequest; body: unknown; timeoutMs: number }[] = [];
  /** The timeout that each call on the general path was given. */
  readonly usualMs: number[] = [];
  readonly lone = new LoneTarget(
    (request, timeoutMs) => {
      const out = new MsgpackWriter();
      request.writeBody(out);
      this.sent.push({ request, body: decode(out.take()), timeoutMs });
    },
    () => ({ id: 600, schemaVersion: VERSION }),
  );
  readonly clock = this.lone.clock;
  readonly gate = this.lone.target.gate;
  readonly #requests = new RowRequests(this.lone.targets, this.clock);

  /**
   * Resolves to the row, to `usual` if the operation was repeated on the general path, or to the error code. The result
   * is undefined if the request was declined.
   */
  ask(request: RowRequest): Promise<unknown> | undefined {
    const { promise, resolve } = Promise.withResolvers();
    const isSent = this.#requests.send(request, {
      succeed: (row) => resolve(row && decode(row.bytes, row.start)),
      fail: (error) => resolve((error as ClusterError).code),
      repeat: (leftMs) => {
        this.usualMs.push(leftMs);
        resolve('usual');
      },
    });
    return isSent ? promise : undefined;
  }

  answer(answer: Answer): void {
    this.lone.flush();
    const last = this.sent.at(-1);
    assert.ok(last !== undefined);
    answer(last.request);
  }
}

/** Returns the outcome, and the request body that the storage received. */
async function ask(row: RowRequest, answer: Answer): Promise<readonly [unknown, unknown]> {
  const world = new World();
  const outcome = world.ask(row);
  world.answer(answer);
  return [await outcome, world.sent[0]?.body];
}

describe('a plain request for a row', () => {
  it('returns the row, if there is one', async () => {
    for (const request of [get, update])
      assert.deepEqual((await ask(request, rows([1, 3, 5])))[0], [1, 3, 5]);
    assert.equal((await ask(update, rows()))[0], undefined);
  });

  it('shares a batch only with gets that have its timeout', () => {
    const world = new World();
    for (const timeoutMs of [49.9, 50, 5000, 5000, 50]) void world.ask({ ...get, timeoutMs });
    world.lone.flush();
    assert.deepEqual(
      world.sent.map(({ timeoutMs }) => timeoutMs),
      [49.9, 5000, 50],
    );
  });

  it('carries update operations', async () => {
    const [, body] = await ask(update, rows([1, 4, 5]));
    const changes = [['+', 2, 1]];
    const wanted = { [key.SPACE_ID]: 600, [key.INDEX_BASE]: 1, [key.KEY]: [1] };
    assert.deepEqual(body, { ...wanted, [key.TUPLE]: changes });
  });

  it('is not sent if it is larger than a storage accepts', () => {
    const large = new Uint8Array(CALL_BYTES_MAX + 1);
    assert.equal(new World().ask(requestOf('update', large, large.length / 2)), undefined);
  });

  const { READONLY, TUPLE_FOUND, WAL_IO } = errorNumber;
  const outcomes: readonly (readonly [string, Answer, ofRead: string, ofWrite: string])[] = [
    ['is refused', refused(TUPLE_FOUND, 'DUPLICATE_KEY'), 'usual', 'DUPLICATE_KEY'],
    ['finds no room', refused(errorNumber.MEMORY_ISSUE, 'MEMORY_FULL'), 'usual', 'MEMORY_FULL'],
    ['meets a moving bucket', refused(errorNumber.PROC_LUA, 'BUCKET_MOVING'), 'usual', 'usual'],
    ['is stale', refused(errorNumber.WRONG_SCHEMA_VERSION, 'REQUEST_INVALID'), 'usual', 'usual'],
    ['fails without a code', refused(TUPLE_FOUND), 'usual', 'OUTCOME_UNKNOWN'],
    ['fails in the WAL', refused(WAL_IO, 'STORAGE_FAILED'), 'usual', 'OUTCOME_UNKNOWN'],
    ['fails before the WAL', refused(WAL_IO, 'STORAGE_FAILED', 'none'), 'usual', 'usual'],
    ['is in doubt', refused(READONLY, 'NO_LEADER', 'unknown'), 'usual', 'OUTCOME_UNKNOWN'],
    ['fails when applied', refused(READONLY, 'NO_LEADER', 'applied'), 'usual', 'NO_LEADER'],
    ['was not sent', lost('not-sent'), 'usual', 'usual'],
    ['gets no response', lost('unknown'), 'usual', 'OUTCOME_UNKNOWN'],
    ['has the wrong cookie', lost('refused'), 'usual', 'usual'],
  ];
  for (const [what, answer, ofRead, ofWrite] of outcomes) {
    it(`that ${what} fails or falls back to the general path`, async () => {
      assert.equal((await ask(get, answer))[0], ofRead);
      assert.equal((await ask(update, answer))[0], ofWrite);
    });
  }

  for (const [afterMs, wanted, usualMs] of [
    [300, 'usual', [700]],
    [1000, 'NO_LEADER', []],
  ] as const) {
    it(`that is lost after ${afterMs} of 1000 ms leaves only the remaining time for a retry`, async () => {
      const world = new World();
      const outcome = world.ask({ ...get, timeoutMs: 1000 });
      await world.clock.advance(afterMs);
      world.answer(lost('unknown'));
      assert.deepEqual([await outcome, world.usualMs], [wanted, usualMs]);
      assert.equal(world.gate.isCalm, false);
    });
  }

  it('is not sent while the leader is unresponsive', async () => {
    const world = new World();
    void world.ask(get);
    world.lone.flush();
    await world.clock.advance(300);
    assert.equal(world.ask(get), undefined);
  });

  it('does not wait for a replaced leader, and is never written twice', async () => {
    const world = new World();
    const [read, write] = [world.ask(get), world.ask(update)];
    world.gate.learn({ uuid: 'v', term: 2 });
    assert.equal(world.ask(get), undefined);
    await world.clock.advance(1100);
    for (const { request } of world.sent) refused(READONLY, 'NOT_LEADER')(request);
    assert.deepEqual([await read, await write], ['usual', 'OUTCOME_UNKNOWN']);
    assert.equal(world.usualMs.length, 1);
  });

  it('writes no keys if its leader is replaced while the batch is gathered', async () => {
    const world = new World();
    const read = world.ask(get);
    world.gate.learn({ uuid: 'v', term: 2 });
    assert.equal(world.ask(get), undefined);
    assert.equal(await read, 'usual');
    world.lone.flush();
    assert.deepEqual((world.sent[0]?.body as Record<number, unknown>)[key.KEY], []);
    assert.equal(world.lone.target.inFlight.sent.has(get.bucketId), false);
  });
});
