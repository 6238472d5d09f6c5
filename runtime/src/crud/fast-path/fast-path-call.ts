/**
 * One write on the fast path, or a get that may have to wait: a request to a storage, whose reply is relayed to the client.
 *
 * A storage's refusal of the write is final. If the request was not sent, or went to the wrong leader, bucket or schema
 * version, the call is repeated on the general path. The arguments are therefore kept until the reply arrives.
 */

import type { ClusterError } from '../../foundation/errors.ts';
import type { Loss, PeerRequest } from '../../net/connections/peer-request.ts';
import { outcomeUnknown } from '../../net/core/execution-proof.ts';
import type { PeerReply, WaitTerms } from '../../net/core/iproto/peer-frames.ts';
import type { ReplyHead } from '../../net/core/iproto/reply.ts';
import type { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { isArrayAt } from '../../net/core/msgpack/skip.ts';
import { changesKey, type FastPathOperation } from '../core/fast-path-operations.ts';
import { type FastPathSpace } from '../core/fast-path-space.ts';
import type { ArgumentBuffers } from '../router/argument-buffers.ts';
import { errorMap } from '../router/crud-answers.ts';
import type { FastPathCaller } from './fast-path.ts';
import { hasRow, isUnclear, ROWS_AT, reasonIn, refusalIn } from './fast-path-reply.ts';
import { type FastPathTarget, headOf, type KnownSpace } from './fast-path-targets.ts';

/** The parts of a request, as offsets in a buffer that is valid only until the request has been written. */
export interface FastPathBody {
  bytes: Uint8Array;
  /** The start of the key or tuple. */
  at: number;
  end: number;
  /** The offset of the tuple's nil `bucket_id`, which is replaced with the computed bucket. It is -1 for a key. */
  bucketAt: number;
  changesAt: number;
  changesEnd: number;
}

export interface FastPathContext extends ReplyHead {
  readonly caller: FastPathCaller;
  readonly operation: FastPathOperation;
  readonly space: FastPathSpace;
  readonly known: KnownSpace;
  readonly target: FastPathTarget;
  readonly bucketId: number;
  readonly wait: WaitTerms | undefined;
  readonly body: FastPathBody;
  /** The arguments of the original call, as a MessagePack array. */
  readonly args: MsgpackWriter;
}

export class FastPathCall implements PeerRequest {
  readonly type: number;
  readonly bucketId: number;
  readonly schemaVersion: number;
  readonly wait: WaitTerms | undefined;
  readonly #requestContext: FastPathContext;
  readonly #buffers: ArgumentBuffers;

  constructor(requestContext: FastPathContext, buffers: ArgumentBuffers) {
    this.type = requestContext.operation.type;
    this.bucketId = requestContext.bucketId;
    this.schemaVersion = requestContext.known.schemaVersion;
    this.wait = requestContext.wait;
    this.#requestContext = requestContext;
    this.#buffers = buffers;
    requestContext.target.count(this, 1);
  }

  writeBody(out: MsgpackWriter): void {
    const { operation, known, body } = this.#requestContext;
    const { bytes, at, end, bucketAt } = body;
    const head = headOf(known, operation);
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
    out.raw(bytes, body.changesAt, body.changesEnd);
  }

  answered(reply: PeerReply): void {
    const { target, space, caller, operation } = this.#requestContext;
    target.count(this, -1);
    target.hear(reply, space.source, this.schemaVersion);
    if (reply.code === 0) {
      const out = caller.callOver();
      const template = hasRow(reply) ? space.oneRow : space.noRow;
      const row = { bytes: reply.bytes, start: reply.bodyAt + ROWS_AT, end: reply.end };
      if (out !== undefined) template.write(out, this.#requestContext, caller.schemaVersion, row);
      this.#buffers.giveBack(this.#requestContext.args);
    } else if (operation.isWrite && isUnclear(reply)) this.#giveUp(reasonIn(reply));
    else {
      const refusal = refusalIn(reply, operation.isWrite);
      if (refusal === undefined) this.#callAgain();
      else this.#fail(refusal);
    }
  }

  lost(loss: Loss, why: string): void {
    const { target, operation } = this.#requestContext;
    target.count(this, -1);
    if (operation.isWrite && loss === 'unknown') this.#giveUp(why);
    else this.#callAgain();
  }

  #callAgain(): void {
    const { caller, operation, args } = this.#requestContext;
    caller.callAgain(this.#requestContext, operation.name, args.take());
    this.#buffers.giveBack(args);
  }

  #giveUp(why: string): void {
    const { gate, leader } = this.#requestContext.target;
    this.#fail(outcomeUnknown(new Error(`instance ${gate.nameOf(leader.uuid)}: ${why}`)));
  }

  #fail(error: ClusterError): void {
    const { caller, operation, args } = this.#requestContext;
    caller.callReturns(this.#requestContext, [null, errorMap(operation.errorClass, error)]);
    this.#buffers.giveBack(args);
  }
}
