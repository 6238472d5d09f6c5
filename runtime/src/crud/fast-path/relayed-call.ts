/** A client's call on the fast path. It gets the storage's row without decoding it. */

import { assert } from '../../foundation/assert.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { ReplyHead } from '../../net/core/iproto/reply.ts';
import { encodeWith, type MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { EncodedTuple } from '../../storage/core/tuple-update.ts';
import type { FastPathOperation } from '../core/fast-path-operations.ts';
import { type CallTerms, optionsToRepeat } from '../core/fast-path-options.ts';
import type { ArgumentBuffers } from '../router/argument-buffers.ts';
import { errorMap } from '../router/crud-answers.ts';
import type { OperationStatus } from '../router/crud-stats.ts';
import type { FastPathCaller } from './fast-path.ts';
import type { RowReceiver } from './fast-path-call.ts';

export interface AcceptedCall {
  readonly caller: FastPathCaller;
  readonly operation: FastPathOperation;
  readonly terms: CallTerms;
  /** The name of the space. */
  readonly space: string;
  /** Records the call in crud's statistics. A repeated call is recorded by the general path instead. */
  readonly record: (status: OperationStatus) => void;
}

export class RelayedCall implements RowReceiver, ReplyHead {
  readonly syncHigh: number;
  readonly syncLow: number;
  readonly #call: AcceptedCall;
  readonly #buffers: ArgumentBuffers;
  /** A write's arguments between the space and the options. */
  #args: MsgpackWriter | undefined;

  constructor(head: ReplyHead, call: AcceptedCall, buffers: ArgumentBuffers) {
    this.syncHigh = head.syncHigh;
    this.syncLow = head.syncLow;
    this.#call = call;
    this.#buffers = buffers;
  }

  /** Copies a write's arguments for a repetition, because the request's buffer will be reused. */
  keep(bytes: Uint8Array, start: number, end: number): void {
    this.#args = this.#buffers.take();
    this.#args.raw(bytes, start, end);
  }

  succeed(row: EncodedTuple | undefined): void {
    const { caller, terms, record } = this.#call;
    record('ok');
    const out = caller.callOver();
    if (out !== undefined) terms.reply.write(out, this, caller.schemaVersion, row);
    this.#release();
  }

  fail(error: Error): void {
    assert(error instanceof ClusterError, 'a plain request fails with an error of the catalogue');
    const { caller, operation, record } = this.#call;
    record('error');
    caller.callReturns(this, [null, errorMap(operation.errorClass, error)]);
    this.#release();
  }

  repeat(leftMs: number, key: Uint8Array | undefined): void {
    const { caller, operation, terms, space } = this.#call;
    const given = key ?? this.#args?.take();
    assert(given !== undefined, 'a write has kept its arguments');
    const args = encodeWith((out) => {
      out.arrayHeader(operation.argumentCount + 1);
      out.text(space);
      out.raw(given, 0, given.length);
      out.value(optionsToRepeat(terms, leftMs));
    });
    this.#release();
    caller.callAgain(this, operation.name, args);
  }

  #release(): void {
    if (this.#args !== undefined) this.#buffers.giveBack(this.#args);
  }
}
