/**
 * Tests that a plain request for a row returns its result, or falls back to the general path if nothing was written.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type ErrorNumber, errorNumber } from '../../foundation/error-numbers.ts';
import type { ClusterError, ErrorCode } from '../../foundation/errors.ts';
import { CALL_BYTES_MAX } from '../../net/connections/binary-peers.ts';
import type { PeerConnection } from '../../net/connections/peer-connection.ts';
import type { Loss, PeerRequest } from '../../net/connections/peer-request.ts';
import { PeerReply } from '../../net/core/iproto/peer-frames.ts';
import { key } from '../../net/core/iproto/protocol.ts';
import { ReplyWriter, writeError } from '../../net/core/iproto/reply.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { encode, MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { PeerError } from '../../net/peers.ts';
import { CallsInFlight } from '../../sharding/router/core/calls-in-flight.ts';
import { ReplicaSetGate } from '../../sharding/router/replica-set-gate.ts';
import { tuplesOf } from '../../test-doubles/storages/crud-tuples.ts';
import { SimulatedClock } from '../../testing/simulated-clock.ts';
import type { CrudOptions } from '../core/call-options.ts';
import type { CrudSpace } from '../core/crud-space.ts';
import { FastPathTarget, type FastPathTargets } from '../fast-path/fast-path-targets.ts';
import { type CrudRows } from './crud-rows.ts';
import { type RowRequest, RowShortcut } from './row-shortcut.ts';

const VERSION = 7;
const space = { definition: { name: 'goods', format: [] } } as unknown as CrudSpace;
const ofRow = { space, bucketId: 3, fields: undefined, noReturn: false } as const;
const get: RowRequest = { ...ofRow, change: 'get', values: encode([1]), changes: null };
const update: RowRequest = { ...get, change: 'update', changes: encode([['+', 2, 1]]) };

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

const refused = (number: ErrorNumber, code?: ErrorCode): Answer =>
  replied((out) => {
    const head = { syncHigh: 0, syncLow: 0, schemaVersion: VERSION, hasStack: true };
    writeError(out, head, { number, message: 'too late', code });
  });

const lost =
  (loss: Loss): Answer =>
  (request) =>
    request.lost(loss, 'x');

/** The router's state for one replica set, with a storage whose responses the test controls. */
class World {
  readonly clock = new SimulatedClock();
  readonly sent: { readonly request: PeerRequest; readonly body: unknown }[] = [];
  /** The timeout that each call on the general path was given. */
  readonly usualMs: number[] = [];
  readonly gate = new ReplicaSetGate({
    clock: this.clock,
    replicaSetUuid: 'set',
    addressOf: () => 'address',
    peers: { call: () => Promise.reject(new PeerError('not-sent', 'away')) },
    mappedLeader: () => ({ uuid: 'u', term: 1 }),
    budget: { maxCalls: 10, maxBytes: 1000, calls: 0, bytes: 0 },
  });
  readonly #shortcut: RowShortcut;

  constructor() {
    const send = (request: PeerRequest): void => {
      const out = new MsgpackWriter();
      request.writeBody(out);
      this.sent.push({ request, body: decode(out.take()) });
    };
    const connection = {
      send,
      isReady: true,
      hasRetired: false,
    } as Partial<PeerConnection> as PeerConnection;
    const target = new FastPathTarget(this.gate, { uuid: 'u', term: 1 }, connection, {
      inFlight: new CallsInFlight(),
      sender: { last: 77 },
    });
    target.spaces.set(space, { id: 600, schemaVersion: VERSION, heads: new Map() });
    const targets = { of: () => target } as Partial<FastPathTargets> as FastPathTargets;
    const router = { ownerOf: () => 'set' };
    this.#shortcut = new RowShortcut({ router, targets, clock: this.clock });
  }

  /**
   * Runs an operation through the shortcut. It resolves to the row, to `usual` if it fell back to the general path, or
   * to the error code. The result is undefined if the shortcut declined the operation.
   */
  ask(row: RowRequest, options: CrudOptions = {}): Promise<unknown> | undefined {
    const usual = async (timeoutMs: number): Promise<CrudRows> => {
      this.usualMs.push(timeoutMs);
      return { space: 'goods', format: [], rows: encode('usual') };
    };
    return this.#shortcut.take(row, options, usual)?.then(
      (found) => tuplesOf(found)[0],
      (error: unknown) => (error as ClusterError).code,
    );
  }

  answer(answer: Answer): void {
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
  it('returns the row, or its requested fields', async () => {
    const [found, body] = await ask(get, rows([1, 3, 5]));
    assert.deepEqual(found, [1, 3, 5]);
    assert.deepEqual(body, { [key.SPACE_ID]: 600, [key.LIMIT]: 1, [key.KEY]: [1] });
    assert.deepEqual((await ask({ ...get, fields: [2, 0] }, rows([1, 3, 5])))[0], [5, 1]);
    const [beyond] = await ask({ ...get, fields: [1, 2, 3, 4, 0] }, rows([1, 3, 5]));
    assert.deepEqual(beyond, [3, 5, null, null, 1]);
    assert.equal((await ask({ ...update, noReturn: true }, rows([1, 3, 5])))[0], undefined);
    assert.equal((await ask(get, rows()))[0], undefined);
  });

  it('carries update operations', async () => {
    const [, body] = await ask(update, rows([1, 4, 5]));
    const changes = [['+', 2, 1]];
    const wanted = { [key.SPACE_ID]: 600, [key.INDEX_BASE]: 1, [key.KEY]: [1] };
    assert.deepEqual(body, { ...wanted, [key.TUPLE]: changes });
  });

  it('is not sent if it is larger than a storage accepts', () => {
    const half = new Uint8Array(CALL_BYTES_MAX / 2 + 1);
    assert.equal(new World().ask({ ...update, values: half, changes: half }), undefined);
  });

  for (const options of [{ preferReplica: true }, { balance: true }, { requestTimeoutMs: 5 }]) {
    it(`is not used for a read with ${JSON.stringify(options)}`, () => {
      assert.equal(new World().ask(get, options), undefined);
      assert.notEqual(new World().ask(get, { ...options, mode: 'write' }), undefined);
    });
  }

  const { TUPLE_FOUND, WAL_IO } = errorNumber;
  const outcomes: readonly (readonly [string, Answer, ofRead: string, ofWrite: string])[] = [
    ['is refused', refused(TUPLE_FOUND, 'DUPLICATE_KEY'), 'usual', 'DUPLICATE_KEY'],
    ['finds no room', refused(errorNumber.MEMORY_ISSUE, 'MEMORY_FULL'), 'usual', 'MEMORY_FULL'],
    ['meets a moving bucket', refused(errorNumber.PROC_LUA, 'BUCKET_MOVING'), 'usual', 'usual'],
    ['is stale', refused(errorNumber.WRONG_SCHEMA_VERSION, 'REQUEST_INVALID'), 'usual', 'usual'],
    ['may have been written', refused(WAL_IO), 'usual', 'OUTCOME_UNKNOWN'],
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
      const outcome = world.ask(get, { timeoutMs: 1000 });
      await world.clock.advance(afterMs);
      world.answer(lost('unknown'));
      assert.deepEqual([await outcome, world.usualMs], [wanted, usualMs]);
      assert.equal(world.gate.isCalm, false);
    });
  }

  it('is not sent while the leader is unresponsive', async () => {
    const world = new World();
    void world.ask(get);
    await world.clock.advance(300);
    assert.equal(world.ask(get), undefined);
  });

  it('does not wait for a replaced leader, and is never written twice', async () => {
    const world = new World();
    const [read, write] = [world.ask(get), world.ask(update)];
    world.gate.learn({ uuid: 'v', term: 2 });
    assert.equal(world.ask(get), undefined);
    await world.clock.advance(1100);
    for (const { request } of world.sent) refused(errorNumber.READONLY)(request);
    assert.deepEqual([await read, await write], ['usual', 'OUTCOME_UNKNOWN']);
    assert.equal(world.usualMs.length, 1);
  });
});
