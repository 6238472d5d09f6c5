/**
 * Batches `crud.get` calls on the fast path into one request to a storage (see `net/core/iproto/each-key.ts`).
 * Consecutive calls for the same space are added to the request until it is sent. The request is never delayed to wait
 * for more calls.
 *
 * A call that does not get a normal result is repeated on the general path.
 */

import type { PeerRequest } from '../../net/connections/peer-request.ts';
import { EACH_KEY, KEYS_MAX, NO_ROW, REFUSED_ROW } from '../../net/core/iproto/each-key.ts';
import type { PeerReply } from '../../net/core/iproto/peer-frames.ts';
import { key, requestType } from '../../net/core/iproto/protocol.ts';
import type { ReplyHead } from '../../net/core/iproto/reply.ts';
import { encodeWith, type MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { isArrayAt, skip } from '../../net/core/msgpack/skip.ts';
import { type FastPathSpace } from '../core/fast-path-space.ts';
import type { ArgumentBuffers } from '../router/argument-buffers.ts';
import type { FastPathCaller } from './fast-path.ts';
import type { FastPathBody } from './fast-path-call.ts';
import { ROWS_AT, rowCount } from './fast-path-reply.ts';
import type { FastPathTarget, KnownSpace } from './fast-path-targets.ts';

/** The most bytes of keys in one request. The limit keeps the key buffer small enough to be reused. */
const KEY_BYTES_MAX = 16 * 1024;

interface GetsDestination {
  readonly target: FastPathTarget;
  readonly space: FastPathSpace;
  readonly known: KnownSpace;
  /** The bucket of the first call. */
  readonly bucketId: number;
}

interface Waiting extends ReplyHead {
  readonly caller: FastPathCaller;
  readonly bucketId: number;
  /** The offset of this call's key in the key buffer. */
  readonly keyAt: number;
}

export class FastPathGets implements PeerRequest {
  readonly type: number = requestType.SELECT;
  readonly bucketId: number;
  readonly schemaVersion: number;
  readonly target: FastPathTarget;
  readonly space: FastPathSpace;
  readonly #spaceId: number;
  readonly #buffers: ArgumentBuffers;
  /** Holds a bucket id and a key for each call. */
  readonly #keys: MsgpackWriter;
  readonly #calls: Waiting[] = [];

  constructor({ target, space, known, bucketId }: GetsDestination, buffers: ArgumentBuffers) {
    this.bucketId = bucketId;
    this.schemaVersion = known.schemaVersion;
    this.target = target;
    this.space = space;
    this.#spaceId = known.id;
    this.#buffers = buffers;
    this.#keys = buffers.take();
  }

  /** Whether another call can still join this request. */
  get isOpen(): boolean {
    const hasRoom = this.#calls.length < KEYS_MAX && this.#keys.length < KEY_BYTES_MAX;
    return hasRoom && this.target.link.isGathering(this);
  }

  /** A batch never waits for a bucket, so it does not admit a get that may have to. */
  admits(bucketId: number): boolean {
    return this.isOpen && !this.target.mayBeWaiting(bucketId);
  }

  add(
    head: ReplyHead,
    caller: FastPathCaller,
    bucketId: number,
    { bytes, at, end }: FastPathBody,
  ): void {
    const keys = this.#keys;
    keys.uint(bucketId);
    this.#calls.push({
      syncHigh: head.syncHigh,
      syncLow: head.syncLow,
      caller,
      bucketId,
      keyAt: keys.length,
    });
    if (!isArrayAt(bytes, at)) keys.arrayHeader(1);
    keys.raw(bytes, at, end);
    this.target.inFlight.sent.add(bucketId, 1);
    caller.callBegan();
  }

  writeBody(out: MsgpackWriter): void {
    out.mapHeader(4);
    out.uint(key.SPACE_ID);
    out.uint(this.#spaceId);
    out.uint(key.LIMIT);
    out.uint(1);
    out.uint(key.ITERATOR);
    out.uint(EACH_KEY);
    out.uint(key.KEY);
    out.arrayHeader(2 * this.#calls.length);
    out.raw(this.#keys.bytes, 0, this.#keys.length);
  }

  answered(reply: PeerReply): void {
    const { target, space } = this;
    target.hear(reply, space.source, this.schemaVersion);
    if (reply.code !== 0 || rowCount(reply) !== this.#calls.length) return this.lost();
    const { bytes } = reply;
    const row = { bytes, start: 0, end: 0 };
    let at = reply.bodyAt + ROWS_AT;
    for (const call of this.#calls) {
      const first = bytes[at];
      row.start = at;
      at = skip(bytes, at);
      row.end = first === NO_ROW ? row.start : at;
      if (first === REFUSED_ROW) {
        this.#callAgain(call);
        continue;
      }
      const out = call.caller.callOver();
      const template = first === NO_ROW ? space.noRow : space.oneRow;
      if (out !== undefined) template.write(out, call, call.caller.schemaVersion, row);
    }
    this.#end();
  }

  lost(): void {
    for (const call of this.#calls) this.#callAgain(call);
    this.#end();
  }

  /**
   * Releases the key buffer and forgets the calls. `CrudFastPath` keeps its latest batches after they have ended, and
   * their calls would otherwise keep closed client connections from being garbage-collected.
   */
  #end(): void {
    for (const { bucketId } of this.#calls) this.target.inFlight.sent.add(bucketId, -1);
    this.#calls.length = 0;
    this.#buffers.giveBack(this.#keys);
  }

  #callAgain(call: Waiting): void {
    const { bytes } = this.#keys;
    const args = encodeWith((out) => {
      out.arrayHeader(2);
      out.text(this.space.source.definition.name);
      out.raw(bytes, call.keyAt, skip(bytes, call.keyAt));
    });
    call.caller.callAgain(call, 'crud.get', args);
  }
}
