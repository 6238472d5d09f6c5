/**
 * Sends single-row operations on the fast path: as plain IPROTO requests to the leader that owns the row's bucket. The
 * calls of binary protocol clients (`crud-fast-path.ts`) and decoded calls (`router/row-operations.ts`) both end here.
 *
 * A request is sent only if that is possible at once: the space and its storage are known, the leader is accepting
 * calls, and no earlier call for the bucket may be in its queue.
 *
 * A request for a locked bucket waits on the storage (`waiting-requests.ts`). A get that may have to wait is sent alone,
 * so that it does not delay the gets for other buckets.
 */

import type { Clock } from '../../foundation/clock.ts';
import { CALL_BYTES_MAX } from '../../net/connections/binary-peers.ts';
import { ArgumentBuffers } from '../router/argument-buffers.ts';
import { FastPathCall, type RowReceiver, type RowRequest } from './fast-path-call.ts';
import { FastPathGets, KEY_BYTES_MAX } from './fast-path-gets.ts';
import type { FastPathTarget, FastPathTargets, KnownSpace } from './fast-path-targets.ts';

interface Route {
  readonly target: FastPathTarget;
  readonly known: KnownSpace;
}

export class RowRequests {
  readonly #targets: FastPathTargets;
  readonly #clock: Clock;
  readonly #buffers = new ArgumentBuffers();
  /** The latest batch of gets for each replica set. `#lastGets` is the latest batch for any replica set. */
  readonly #gets = new Map<string, FastPathGets>();
  #lastGets: FastPathGets | undefined;

  constructor(targets: FastPathTargets, clock: Clock) {
    this.#targets = targets;
    this.#clock = clock;
  }

  /** Whether a batch of gets is still waiting to be sent, which it does for one turn of the event loop at most. */
  get isGathering(): boolean {
    return this.#lastGets?.isOpen === true;
  }

  /** Returns false if the request cannot be sent now. Otherwise the receiver is told its outcome later. */
  send(request: RowRequest, receiver: RowReceiver): boolean {
    const { operation, owner, bucketId, timeoutMs, body } = request;
    const { isWrite } = operation;
    const size = body.changesEnd - body.at;
    const mayJoin = !isWrite && size <= KEY_BYTES_MAX;
    const open = mayJoin ? this.#gets.get(owner) : undefined;
    if (open?.admits(request) === true) {
      if (open.target.inFlight.queued.has(bucketId)) return false;
      open.add(request, receiver);
      open.target.link.joined();
      return true;
    }
    // An oversized request would make the storage close the connection that other requests share. The general path
    // rejects it without sending it.
    const route = size > CALL_BYTES_MAX ? undefined : this.#routeOf(request);
    if (route === undefined || route.target.inFlight.queued.has(bucketId)) return false;
    const { target, known } = route;
    const wait = target.waitTerms(known, { bucketId, isWrite }, timeoutMs);
    const dispatch = { target, known, bucketId, wait, clock: this.#clock, timeoutMs };
    if (mayJoin && wait === undefined) {
      const gets = new FastPathGets(dispatch, request.space, this.#buffers);
      this.#gets.set(owner, (this.#lastGets = gets));
      gets.add(request, receiver);
      target.link.gather(gets, timeoutMs);
    } else target.link.send(new FastPathCall(dispatch, request, receiver), timeoutMs);
    return true;
  }

  /** Makes the call that replaces a request which `send` has declined. `CallOrder` explains `isDiverted`. */
  callInstead<Result>(
    request: RowRequest,
    call: (isDiverted: boolean) => Promise<Result>,
  ): Promise<Result> {
    const { bucketId } = request;
    const route = this.#routeOf(request);
    return route?.target.inFlight.queued.has(bucketId) === true
      ? route.target.diverted(route.known, bucketId, call(true))
      : call(false);
  }

  #routeOf({ owner, space }: RowRequest): Route | undefined {
    const target = this.#targets.of(owner);
    if (target?.letsPass() !== true) return undefined;
    if (!target.spaces.has(space)) this.#targets.learn(target, space);
    const known = target.spaces.get(space);
    return known && { target, known };
  }
}
