/**
 * Batches gets into one plain request to a storage (see `net/core/iproto/each-key.ts`). Consecutive gets with the same
 * space and timeout are added to the request until it is sent. The request is never delayed to wait for more.
 *
 * The reply does not say why the storage has refused a key, so that get is repeated on the general path.
 */

import { EACH_KEY, KEYS_MAX, NO_ROW, REFUSED_ROW } from '../../net/core/iproto/each-key.ts';
import type { PeerReply } from '../../net/core/iproto/peer-frames.ts';
import { key, requestType } from '../../net/core/iproto/protocol.ts';
import type { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { pooledCopy } from '../../net/core/msgpack/pooled-copy.ts';
import { isArrayAt, skip } from '../../net/core/msgpack/skip.ts';
import type { CrudSpace } from '../core/crud-space.ts';
import type { ArgumentBuffers } from '../router/argument-buffers.ts';
import type { RowReceiver, RowRequest } from './fast-path-call.ts';
import { ROWS_AT, rowCount } from './fast-path-reply.ts';
import { type Dispatch, FastPathRequest } from './fast-path-request.ts';

/** A request takes no more keys once it has this many bytes of them, which keeps its buffer small enough to be reused. */
export const KEY_BYTES_MAX = 16 * 1024;

interface BatchedGet {
  readonly receiver: RowReceiver;
  readonly bucketId: number;
  /** The offset of the key in the key buffer. */
  readonly keyAt: number;
}

export class FastPathGets extends FastPathRequest {
  readonly #space: CrudSpace;
  readonly #spaceId: number;
  readonly #buffers: ArgumentBuffers;
  /** Holds a bucket id and a key for each get. */
  readonly #keys: MsgpackWriter;
  #gets: BatchedGet[] = [];

  constructor(dispatch: Dispatch, space: CrudSpace, buffers: ArgumentBuffers) {
    super(requestType.SELECT, dispatch);
    this.#space = space;
    this.#spaceId = dispatch.known.id;
    this.#buffers = buffers;
    this.#keys = buffers.take();
  }

  /** Whether another get can still join this request. */
  get isOpen(): boolean {
    const hasRoom = this.#gets.length < KEYS_MAX && this.#keys.length < KEY_BYTES_MAX;
    return hasRoom && this.isInFlight && this.target.link.isGathering(this);
  }

  /** A batch never waits for a bucket, so it does not admit a get that may have to. */
  admits({ space, timeoutMs, bucketId }: RowRequest): boolean {
    const isAlike = space === this.#space && Math.ceil(timeoutMs) === Math.ceil(this.timeoutMs);
    return isAlike && this.isOpen && !this.target.mayBeWaiting(bucketId);
  }

  add({ bucketId, body: { bytes, at, end } }: RowRequest, receiver: RowReceiver): void {
    const keys = this.#keys;
    keys.uint(bucketId);
    this.#gets.push({ receiver, bucketId, keyAt: keys.length });
    if (!isArrayAt(bytes, at)) keys.arrayHeader(1);
    keys.raw(bytes, at, end);
    this.target.inFlight.sent.add(bucketId, 1);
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
    out.arrayHeader(2 * this.#gets.length);
    // A change of leader can end the batch before it is written. Its buffer then belongs to another request.
    if (this.#gets.length > 0) out.raw(this.#keys.bytes, 0, this.#keys.length);
  }

  protected hear(reply: PeerReply): void {
    this.target.hear(reply, this.#space, this.schemaVersion);
  }

  protected succeed(reply: PeerReply): void {
    if (rowCount(reply) !== this.#gets.length) return this.repeat(this.leftMs);
    const { bytes } = reply;
    const row = { bytes, start: 0, end: reply.bodyAt + ROWS_AT };
    this.#end((get) => {
      row.start = row.end;
      row.end = skip(bytes, row.start);
      const first = bytes[row.start];
      if (first === REFUSED_ROW) this.#repeatOne(get, this.leftMs);
      else get.receiver.succeed(first === NO_ROW ? undefined : row);
    });
  }

  protected fail(error: Error): void {
    this.#end(({ receiver }) => receiver.fail(error));
  }

  protected repeat(leftMs: number): void {
    this.#end((get) => this.#repeatOne(get, leftMs));
  }

  #repeatOne({ receiver, keyAt }: BatchedGet, leftMs: number): void {
    const { bytes } = this.#keys;
    receiver.repeat(leftMs, pooledCopy(bytes, keyAt, skip(bytes, keyAt)));
  }

  /**
   * Ends each get, and forgets it. `RowRequests` keeps its latest batches after they have ended, and their gets would
   * otherwise keep closed client connections from being garbage-collected.
   */
  #end(endOne: (get: BatchedGet) => void): void {
    const gets = this.#gets;
    this.#gets = [];
    for (const get of gets) {
      this.target.inFlight.sent.add(get.bucketId, -1);
      endOne(get);
    }
    this.#buffers.giveBack(this.#keys);
  }
}
