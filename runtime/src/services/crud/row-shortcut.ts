/**
 * Operations on one row whose values are known: the storage of the bucket is sent a plain request for rows, as the fast
 * lane does, instead of a call of the function of `crud-storage`.
 *
 * What the storage refuses is asked by the usual call, which knows why, if the refusal proves that nothing was written.
 */
import type { CrudSpace } from '../../core/crud/crud-space.ts';
import { changesKey, type LaneOperation, operationNamed } from '../../core/crud/lane-operations.ts';
import { copyFields } from '../../core/crud/scan-rows.ts';
import type { Change, RowsResult, StorageAnswer } from '../../core/crud/storage-messages.ts';
import type { LinkReply } from '../../core/iproto/link-frames.ts';
import { encodeWith, type MsgpackWriter } from '../../core/msgpack/encode.ts';
import { PeerError } from '../../ports/peers.ts';
import type { Shortcut } from '../bucket-call.ts';
import { CALL_BYTES_MAX } from '../links/binary-peers.ts';
import type { LinkRequest, Loss } from '../links/link-request.ts';
import { hasRow, isUnclear, ROWS_AT, reasonIn } from './lane-reply.ts';
import { headOf, type KnownSpace, type LaneTarget, type LaneTargets } from './lane-targets.ts';

export interface RowRequest {
  readonly change: 'get' | Change;
  readonly space: CrudSpace;
  readonly bucketId: number;
  /** A key or a tuple. */
  readonly values: Uint8Array;
  /** As clients send them. */
  readonly changes: Uint8Array | null;
  /** Of the row that is given back; null: all. */
  readonly fields: readonly number[] | null | 'none';
}

export function rowShortcut(targets: LaneTargets, request: RowRequest): Shortcut {
  const byteLength = request.values.length + (request.changes?.length ?? 0);
  return (replicaSetUuid, timeoutMs, usual) => {
    // The storage would cut the link, which all share; the usual call is refused before it is sent.
    if (byteLength > CALL_BYTES_MAX) return usual();
    const target = targets.of(replicaSetUuid);
    const known = target?.spaces.get(request.space);
    if (target === undefined || known === undefined) {
      if (target !== undefined) targets.learn(target, request.space);
      return usual();
    }
    return new Promise((resolve, reject) => {
      const settle = { resolve, reject, usual: () => void usual().then(resolve, reject) };
      target.link.send(new RowCall(request, { target, known }, settle), timeoutMs);
    });
  };
}

interface Settle {
  readonly resolve: (answer: StorageAnswer<RowsResult>) => void;
  readonly reject: (error: Error) => void;
  readonly usual: () => void;
}

class RowCall implements LinkRequest {
  readonly type: number;
  readonly bucketId: number;
  readonly schemaVersion: number;
  readonly #request: RowRequest;
  readonly #operation: LaneOperation;
  readonly #target: LaneTarget;
  readonly #known: KnownSpace;
  readonly #settle: Settle;

  constructor(
    request: RowRequest,
    { target, known }: { readonly target: LaneTarget; readonly known: KnownSpace },
    settle: Settle,
  ) {
    this.#operation = operationNamed(request.change);
    this.type = this.#operation.type;
    this.bucketId = request.bucketId;
    this.schemaVersion = known.schemaVersion;
    this.#request = request;
    this.#target = target;
    this.#known = known;
    this.#settle = settle;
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

  answered(reply: LinkReply): void {
    this.#target.hear(reply, this.#request.space, this.schemaVersion);
    if (reply.code === 0)
      this.#settle.resolve({ kind: 'done', result: { rows: this.#rows(reply) } });
    else if (this.#operation.isWrite && isUnclear(reply)) this.lost('unknown', reasonIn(reply));
    else this.#settle.usual();
  }

  lost(loss: Loss, why: string): void {
    if (loss === 'refused') this.#settle.usual();
    else this.#settle.reject(new PeerError(loss, `instance ${this.#target.leader.uuid}: ${why}`));
  }

  #rows(reply: LinkReply): Uint8Array {
    const { fields } = this.#request;
    const { bytes, bodyAt, end } = reply;
    const start = bodyAt + ROWS_AT;
    if (fields === 'none' || !hasRow(reply)) return new Uint8Array(0);
    if (fields === null) return bytes.slice(start, end);
    return encodeWith((rows) => copyFields(rows, fields, { bytes, start, end }));
  }
}
