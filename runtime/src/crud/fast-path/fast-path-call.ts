/** The plain request for one write, or for a get that travels alone. */

import type { PeerReply } from '../../net/core/iproto/peer-frames.ts';
import type { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { pooledCopy } from '../../net/core/msgpack/pooled-copy.ts';
import { isArrayAt } from '../../net/core/msgpack/skip.ts';
import type { EncodedTuple } from '../../storage/core/tuple-update.ts';
import type { CrudSpace } from '../core/crud-space.ts';
import { changesKey, type FastPathOperation } from '../core/fast-path-operations.ts';
import { hasRow, ROWS_AT } from './fast-path-reply.ts';
import { type Dispatch, FastPathRequest } from './fast-path-request.ts';
import { headOf, type KnownSpace } from './fast-path-targets.ts';

/** The parts of a request, as offsets in a buffer that need be valid only until `RowRequests.send` returns. */
export interface FastPathBody {
  bytes: Uint8Array;
  /** The start of the key or tuple. */
  at: number;
  /** The end of the key or tuple, and the start of the update operations, whose fields are numbered from 1. */
  end: number;
  changesEnd: number;
  /** The offset of a nil `bucket_id` in the tuple, which is replaced with the bucket. It is -1 if there is none. */
  bucketAt: number;
}

export interface RowRequest {
  readonly operation: FastPathOperation;
  readonly space: CrudSpace;
  /** The replica set that owns the bucket. */
  readonly owner: string;
  readonly bucketId: number;
  readonly timeoutMs: number;
  readonly body: FastPathBody;
}

/** Gets the outcome of a request through exactly one of these methods. */
export interface RowReceiver {
  /** The row's bytes are valid only until this returns. */
  succeed(row: EncodedTuple | undefined): void;
  fail(error: Error): void;
  /** Runs the operation on the general path. A get has its encoded key returned, so that it need not keep a copy. */
  repeat(leftMs: number, key: Uint8Array | undefined): void;
}

export class FastPathCall extends FastPathRequest {
  readonly #known: KnownSpace;
  readonly #request: RowRequest;
  readonly #receiver: RowReceiver;
  readonly #key: Uint8Array | undefined;

  constructor(dispatch: Dispatch<KnownSpace>, request: RowRequest, receiver: RowReceiver) {
    const { operation, body } = request;
    super(operation.type, dispatch);
    this.#known = dispatch.known;
    this.#request = request;
    this.#receiver = receiver;
    this.#key = operation.isWrite ? undefined : pooledCopy(body.bytes, body.at, body.end);
  }

  writeBody(out: MsgpackWriter): void {
    const { operation, body } = this.#request;
    const { bytes, at, end, bucketAt } = body;
    const head = headOf(this.#known, operation);
    out.raw(head, 0, head.length);
    if (bucketAt === -1) {
      if (!isArrayAt(bytes, at)) out.arrayHeader(1);
      out.raw(bytes, at, end);
    } else {
      out.raw(bytes, at, bucketAt);
      out.uint(this.bucketId);
      out.raw(bytes, bucketAt + 1, end);
    }
    if (!operation.hasChanges) return;
    out.uint(changesKey(operation));
    out.raw(bytes, end, body.changesEnd);
  }

  protected hear(reply: PeerReply): void {
    this.target.hear(reply, this.#request.space, this.schemaVersion);
  }

  protected succeed(reply: PeerReply): void {
    const { bytes, bodyAt, end } = reply;
    this.#receiver.succeed(hasRow(reply) ? { bytes, start: bodyAt + ROWS_AT, end } : undefined);
  }

  protected fail(error: Error): void {
    this.#receiver.fail(error);
  }

  protected repeat(leftMs: number): void {
    this.#receiver.repeat(leftMs, this.#key);
  }
}
