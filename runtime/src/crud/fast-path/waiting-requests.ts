/**
 * Makes a router's plain request wait on the storage while its bucket is not free.
 *
 * The request becomes a call of `crud-storage` from that router. It therefore has the same place in the bucket's line,
 * the same order among the calls for its key, and the same limits as it would have on the general path. When the call
 * starts, the session executes the request and replies as if it had just arrived.
 *
 * Only a request with `WaitTerms` waits. A router sends them with every write, and with a read that follows a request
 * that may be waiting. Other reads have nothing to wait for, because crud reads need no lock.
 */
import { promised } from '../../foundation/async/completion.ts';
import { COVERED_RANGE } from '../../net/core/iproto/covered-range.ts';
import { waitTermsIn } from '../../net/core/iproto/peer-frames.ts';
import { requestType } from '../../net/core/iproto/protocol.ts';
import type { ReplyHead } from '../../net/core/iproto/reply.ts';
import type { IprotoRequest } from '../../net/core/iproto/request.ts';
import type { BucketService } from '../../sharding/buckets/bucket-service.ts';
import { hashOfKey } from '../core/sharding-key.ts';
import { CRUD_STORAGE } from '../router/storage-calls.ts';
import { WaitingRequest } from '../storage/waiting-request.ts';
import { type KeyedEngine, keyFieldsOf, keyIn, rowsNamedBy } from '../top/core/key-fields.ts';

/** The connection on which a request has arrived. */
export interface WaitingSession {
  callBegan(): void;
  /** Ends a call, and runs `answer` unless the connection has closed. */
  callEnded(answer: () => void): void;
  refuse(head: ReplyHead, error: unknown): void;
  /** Executes a frame whose turn has come, and does not make it wait again. */
  executeInTurn(frame: Uint8Array): void;
}

export interface WaitingRequestsOptions {
  readonly replicaSetUuid: string;
  readonly buckets: BucketService;
  /** Returns undefined while the rows cannot be read. */
  readonly engine: () => KeyedEngine | undefined;
}

export class WaitingRequests {
  readonly buckets: BucketService;
  readonly #options: WaitingRequestsOptions;

  constructor(options: WaitingRequestsOptions) {
    this.buckets = options.buckets;
    this.#options = options;
  }

  isFree(bucketId: number): boolean {
    return this.buckets.locks.isFree(bucketId);
  }

  /**
   * Takes over the request that ends at `end`, or returns false if it need not wait. The session may execute the request
   * before this returns.
   */
  take(request: IprotoRequest, end: number, session: WaitingSession): boolean {
    const { bucketId, bytes, frameAt, syncHigh, syncLow } = request;
    const terms = this.isFree(bucketId) ? undefined : waitTermsIn(bytes, frameAt);
    if (terms === undefined) return false;
    const { buckets, replicaSetUuid } = this.#options;
    const frame = new Uint8Array(bytes.subarray(frameAt, end));
    const waiting = new WaitingRequest(frame, () =>
      session.callEnded(() => session.executeInTurn(frame)),
    );
    const isRead = request.type === requestType.SELECT;
    const read = request.iterator === COVERED_RANGE ? 'select' : 'get';
    const call = {
      replicaSetUuid,
      bucketId,
      mode: isRead ? 'read' : 'write',
      role: CRUD_STORAGE,
      fn: isRead ? read : 'write',
      ...terms,
      // The router does not hold its later requests back for this one, so it must not fall behind in the queue.
      order: { keyHash: this.#keyHashOf(request), isDiverted: true },
    } as const;
    session.callBegan();
    promised((done) => buckets.start({ ...call, args: [waiting] }, done)).catch(
      (error: unknown) => {
        // A request that has run has sent its own reply.
        if (!waiting.hasRun) session.callEnded(() => session.refuse({ syncHigh, syncLow }, error));
      },
    );
    return true;
  }

  #keyHashOf(request: IprotoRequest): number | undefined {
    const engine = this.#options.engine();
    const space = engine?.catalog.findId(request.space);
    if (engine === undefined || space === undefined) return undefined;
    const { definition } = space;
    const key = keyIn(engine, space, rowsNamedBy(request));
    return hashOfKey(definition.format, keyFieldsOf(engine, definition), key);
  }
}
