/**
 * Makes the first attempt at a single-row crud operation whose arguments are already decoded. It sends a plain IPROTO
 * request to the storage that owns the row's bucket, which is faster than the general path of calling a `crud-storage`
 * function.
 *
 * This shortcut is used only if the request can be sent immediately. `PlainCall` decides whether a request that
 * fails is repeated on the general path.
 */

import type { Clock } from '../../foundation/clock.ts';
import { CALL_BYTES_MAX } from '../../net/connections/binary-peers.ts';
import type { PeerReply } from '../../net/core/iproto/peer-frames.ts';
import { encodeWith, type MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { pooledCopy } from '../../net/core/msgpack/pooled-copy.ts';
import { DEFAULT_GROUP } from '../../sharding/buckets/bucket-call.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import { copyFields } from '../../storage/core/memory/tuples/copy-fields.ts';
import type { CrudOptions } from '../core/call-options.ts';
import type { CrudSpace } from '../core/crud-space.ts';
import {
  changesKey,
  type FastPathOperation,
  operationNamed,
} from '../core/fast-path-operations.ts';
import type { Change } from '../core/storage-messages.ts';
import { hasRow, ROWS_AT } from '../fast-path/fast-path-reply.ts';
import {
  type FastPathTarget,
  type FastPathTargets,
  headOf,
  type KnownSpace,
} from '../fast-path/fast-path-targets.ts';
import { type CrudRows, rowsOf } from './crud-rows.ts';
import { PlainCall, type PlainCallContext, type UsualCall } from './plain-call.ts';
import { TIMEOUT_MS_DEFAULT } from './space-requests.ts';

export interface RowRequest {
  readonly change: 'get' | Change;
  readonly space: CrudSpace;
  readonly bucketId: number;
  /** An encoded key or tuple. */
  readonly values: Uint8Array;
  /** The encoded update operations, with fields numbered from 1. */
  readonly changes: Uint8Array | null;
  /** The fields of the returned row. Undefined means all. */
  readonly fields: readonly number[] | undefined;
  readonly noReturn: boolean;
}

export interface RowShortcutOptions {
  readonly router: Pick<RouterService, 'ownerOf'>;
  readonly targets: FastPathTargets;
  readonly clock: Clock;
  readonly isTraced?: (() => boolean) | undefined;
}

export class RowShortcut {
  readonly #options: RowShortcutOptions;

  constructor(options: RowShortcutOptions) {
    this.#options = options;
  }

  /** Sends the operation as a plain IPROTO request. Returns undefined, having sent nothing, if that is not possible. */
  take(
    request: RowRequest,
    options: CrudOptions,
    usual: UsualCall<CrudRows>,
  ): Promise<CrudRows> | undefined {
    const { router, targets, clock, isTraced } = this.#options;
    // A traced operation takes the general path, because a plain request cannot carry a trace context.
    if (isTraced?.() === true) return undefined;
    const { group = DEFAULT_GROUP, timeoutMs = TIMEOUT_MS_DEFAULT } = options;
    const owner = maySend(request, options) ? router.ownerOf(request.bucketId, group) : undefined;
    const target = owner === undefined ? undefined : targets.of(owner);
    if (target?.letsPass() !== true) return undefined;
    const known = target.spaces.get(request.space);
    if (known === undefined) {
      targets.learn(target, request.space);
      return undefined;
    }
    const { bucketId } = request;
    if (target.inFlight.queued.has(bucketId))
      return target.diverted(known, bucketId, usual(timeoutMs, true));
    return new Promise((resolve, reject) => {
      const operation = operationNamed(request.change);
      const { type, isWrite } = operation;
      const { schemaVersion } = known;
      const context = {
        type,
        bucketId,
        schemaVersion,
        wait: target.waitTerms(known, { bucketId, isWrite }, timeoutMs),
        target,
        clock,
        timeoutMs,
        usual,
        resolve,
        reject,
      };
      target.link.send(new RowCall(context, request, operation, known), timeoutMs);
    });
  }
}

function maySend({ change, values, changes }: RowRequest, options: CrudOptions): boolean {
  // An oversized request would make the storage close the connection that other requests share. It goes to the general
  // path, which rejects it without sending it.
  if (values.length + (changes?.length ?? 0) > CALL_BYTES_MAX) return false;
  const { mode, preferReplica, balance, requestTimeoutMs } = options;
  const isChoosy = preferReplica === true || balance === true || requestTimeoutMs !== undefined;
  return change !== 'get' || mode === 'write' || !isChoosy;
}

class RowCall extends PlainCall<CrudRows> {
  readonly #request: RowRequest;
  readonly #operation: FastPathOperation;
  readonly #known: KnownSpace;

  constructor(
    context: PlainCallContext<CrudRows>,
    request: RowRequest,
    operation: FastPathOperation,
    known: KnownSpace,
  ) {
    super(context);
    this.#request = request;
    this.#operation = operation;
    this.#known = known;
  }

  writeBody(out: MsgpackWriter): void {
    const { values, changes } = this.#request;
    const head = headOf(this.#known, this.#operation);
    out.raw(head, 0, head.length);
    out.raw(values, 0, values.length);
    if (changes === null) return;
    out.uint(changesKey(this.#operation));
    out.raw(changes, 0, changes.length);
  }

  protected hear(target: FastPathTarget, reply: PeerReply): void {
    target.hear(reply, this.#request.space, this.schemaVersion);
  }

  protected resultIn(reply: PeerReply): CrudRows {
    const request = this.#request;
    return rowsOf(request.space, rowIn(reply, request), request.fields);
  }
}

function rowIn(reply: PeerReply, { fields, noReturn }: RowRequest): Uint8Array {
  const { bytes, bodyAt, end } = reply;
  const start = bodyAt + ROWS_AT;
  if (noReturn || !hasRow(reply)) return new Uint8Array(0);
  if (fields === undefined) return pooledCopy(bytes, start, end);
  return encodeWith((rows) => copyFields(rows, fields, { bytes, start, end }));
}
