/**
 * The fast path of `crud.*`. It forwards a single-row call to the storage of its bucket as a plain IPROTO request, and
 * relays the resulting row, without decoding either.
 *
 * The fast path accepts a call only in the common case: the space and its storage are known, the leader is accepting
 * calls, no earlier call for the bucket may be in its queue, and there are no options. All other calls, and those
 * that were misdirected, take the general path, which decodes the call and runs it through `CrudRouter` with the same results.
 *
 * A request for a locked bucket waits on the storage (`waiting-requests.ts`). A get that may have to wait is sent alone,
 * so that it does not delay the gets for other buckets.
 */

import type { IprotoRequest } from '../../net/core/iproto/request.ts';
import { hasOnlyUtf8 } from '../../net/core/msgpack/check-texts.ts';
import { encode, MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { isArrayAt, skip, skipMany } from '../../net/core/msgpack/skip.ts';
import { DEFAULT_GROUP } from '../../sharding/buckets/bucket-call.ts';
import type { BucketRoutes } from '../../sharding/router/core/bucket-routes.ts';
import type { RouterRoutes } from '../../sharding/router/router-routes.ts';
import { fieldCount, firstField } from '../../storage/core/memory/tuples/raw-values.ts';
import { type FastPathOperation, isSame, operationAt } from '../core/fast-path-operations.ts';
import { FastPathSpace } from '../core/fast-path-space.ts';
import type { NotNullFields } from '../core/fields.ts';
import { ArgumentBuffers, BUFFER_BYTES_MAX } from '../router/argument-buffers.ts';
import type { SpaceCache } from '../router/space-cache.ts';
import type { FastPath, FastPathCaller } from './fast-path.ts';
import { type FastPathBody, FastPathCall, type FastPathContext } from './fast-path-call.ts';
import { FastPathGets } from './fast-path-gets.ts';
import type { FastPathTargets } from './fast-path-targets.ts';

export interface CrudFastPathOptions {
  readonly routes: RouterRoutes;
  readonly spaces: SpaceCache;
  readonly targets: FastPathTargets;
  /** Whether this instance currently serves `crud.*`. */
  readonly isServed: () => boolean;
  /** Returns the fields declared as not nullable. It must return the same object until the schema changes. */
  readonly notNullFields: () => NotNullFields;
}

/** A batch of gets has a shorter timeout, because it never waits, and can safely be retried if it times out. */
const GETS_TIMEOUT_MS = 1000;
const TIMEOUT_MS = 2000;

interface NamedSpace {
  readonly name: Uint8Array;
  readonly space: FastPathSpace | undefined;
}

interface Placing {
  readonly operation: FastPathOperation;
  readonly space: FastPathSpace;
  readonly bucketCount: number;
}

interface Placed {
  readonly operation: FastPathOperation;
  readonly space: FastPathSpace;
  readonly owner: string;
  readonly bucketId: number;
}

export class CrudFastPath implements FastPath {
  readonly #options: CrudFastPathOptions;
  readonly #buffers = new ArgumentBuffers();
  #tuple = new MsgpackWriter();
  /** A scratch object that all calls share. That is safe, because each request is serialized before `take` returns. */
  readonly #body: FastPathBody = {
    bytes: new Uint8Array(0),
    at: 0,
    end: 0,
    bucketAt: -1,
    changesAt: 0,
    changesEnd: 0,
  };
  #spaces: NamedSpace[] = [];
  #spacesVersion = -1;
  #notNull: NotNullFields | undefined;
  /** The bucket routes as of the last lookup, or undefined while this instance does not serve crud. */
  #routes: BucketRoutes | undefined;
  /** The latest batch of `get` calls for each replica set. `#lastGets` is the latest batch for any replica set. */
  readonly #gets = new Map<string, FastPathGets>();
  #lastGets: FastPathGets | undefined;

  constructor(options: CrudFastPathOptions) {
    this.#options = options;
  }

  take(request: IprotoRequest, caller: FastPathCaller): boolean {
    const operation = operationAt(request.bytes, request.functionAt);
    if (operation === undefined) return false;
    const routes = this.#routesFor(operation);
    const space = routes && this.#spaceOf(request, operation);
    if (routes === undefined || space === undefined || !isGranted(caller, operation, space))
      return false;
    const bucketId = this.#place(request, { operation, space, bucketCount: routes.bucketCount });
    const owner = bucketId === 0 ? undefined : routes.ownerOf(bucketId);
    if (owner === undefined) return false;
    const gets = operation.isWrite ? undefined : this.#gets.get(owner);
    if (gets?.space !== space || !gets.admits(bucketId)) {
      return this.#carry(request, caller, { operation, space, owner, bucketId });
    }
    return this.#join(gets, request, caller, bucketId);
  }

  #join(
    gets: FastPathGets,
    request: IprotoRequest,
    caller: FastPathCaller,
    bucketId: number,
  ): boolean {
    if (gets.target.inFlight.queued.has(bucketId)) return false;
    gets.add(request, caller, bucketId, this.#body);
    gets.target.link.joined();
    return true;
  }

  /**
   * Returns the routes from buckets to replica sets. While a batch of gets is still waiting to be sent, further gets
   * skip the lookup and reuse the last result. A stale route is harmless: a storage rejects a request for a bucket that
   * it does not own, and the call is then repeated on the general path.
   */
  #routesFor({ isWrite }: FastPathOperation): BucketRoutes | undefined {
    if (!isWrite && this.#lastGets?.isOpen === true) return this.#routes;
    const { routes, spaces, isServed, notNullFields } = this.#options;
    this.#routes = isServed() ? routes.of(DEFAULT_GROUP) : undefined;
    const notNull = notNullFields();
    if (spaces.version !== this.#spacesVersion || notNull !== this.#notNull)
      this.#readSpaces(notNull);
    return this.#routes;
  }

  #carry(request: IprotoRequest, caller: FastPathCaller, placed: Placed): boolean {
    const { operation, space, owner, bucketId } = placed;
    const { targets } = this.#options;
    const target = targets.of(owner);
    if (target === undefined || target.inFlight.queued.has(bucketId)) return false;
    if (!target.spaces.has(space.source)) targets.learn(target, space.source);
    const known = target.spaces.get(space.source);
    if (known === undefined) return false;
    const wait = target.waitTerms(known, { bucketId, isWrite: operation.isWrite }, TIMEOUT_MS);
    if (!operation.isWrite && wait === undefined) {
      const gets = new FastPathGets({ target, space, known, bucketId }, this.#buffers);
      this.#gets.set(owner, (this.#lastGets = gets));
      gets.add(request, caller, bucketId, this.#body);
      target.link.gather(gets, GETS_TIMEOUT_MS);
      return true;
    }
    const requestContext: FastPathContext = {
      syncHigh: request.syncHigh,
      syncLow: request.syncLow,
      caller,
      operation,
      space,
      known,
      target,
      bucketId,
      wait,
      body: this.#body,
      args: this.#keep(request),
    };
    caller.callBegan();
    target.link.send(new FastPathCall(requestContext, this.#buffers), TIMEOUT_MS);
    return true;
  }

  /** Finds the space that the first argument names. Returns undefined if it is unknown or the call has options. */
  #spaceOf(
    { bytes, tupleAt }: IprotoRequest,
    { hasChanges }: FastPathOperation,
  ): FastPathSpace | undefined {
    const wanted = hasChanges ? 3 : 2;
    const count = fieldCount(bytes, tupleAt);
    const nameAt = firstField(bytes, tupleAt);
    const isPlain =
      count === wanted ||
      (count === wanted + 1 && isNothing(bytes, skipMany(bytes, nameAt, wanted)));
    if (!isPlain) return undefined;
    for (const { name, space } of this.#spaces) if (isSame(bytes, nameAt, name)) return space;
    return undefined;
  }

  /**
   * Stores the offsets of the call's arguments in `#body`. Returns the call's bucket, or 0 if it needs the general
   * path.
   */
  #place({ bytes, tupleAt }: IprotoRequest, { operation, space, bucketCount }: Placing): number {
    if (operation.hasChanges && !space.isChangeable) return 0;
    const body = this.#body;
    const at = skip(bytes, firstField(bytes, tupleAt));
    const end = skip(bytes, at);
    body.bytes = bytes;
    body.at = at;
    body.end = end;
    body.bucketAt = -1;
    body.changesAt = end;
    body.changesEnd = operation.hasChanges ? skip(bytes, end) : end;
    if (!hasOnlyUtf8(bytes, at, body.changesEnd)) return 0;
    if (operation.hasChanges && !space.operations.allow(bytes, end)) return 0;
    if (operation.given === 'key') return space.bucketOfKey(bytes, at, bucketCount);
    if (operation.given === 'object' && !this.#flatten(space, body)) return 0;
    if (!isArrayAt(body.bytes, body.at)) return 0;
    const bucketId = space.bucketOfTuple(body.bytes, body.at, bucketCount);
    body.bucketAt = space.bucketAt;
    return bucketId;
  }

  /** Replaces the object in `body` with the equivalent tuple. Returns false if the object cannot be converted. */
  #flatten({ row }: FastPathSpace, body: FastPathBody): boolean {
    if (this.#tuple.bytes.length > BUFFER_BYTES_MAX) this.#tuple = new MsgpackWriter();
    const tuple = this.#tuple;
    tuple.length = 0;
    if (!row.write(body.bytes, body.at, tuple)) return false;
    const end = tuple.length;
    tuple.raw(body.bytes, body.changesAt, body.changesEnd);
    body.bytes = tuple.bytes;
    body.at = 0;
    body.end = body.changesAt = end;
    body.changesEnd = tuple.length;
    return true;
  }

  #readSpaces(notNull: NotNullFields): void {
    const { spaces } = this.#options;
    this.#spacesVersion = spaces.version;
    const kept = notNull === this.#notNull ? this.#spaces : [];
    this.#notNull = notNull;
    const before = new Map(kept.map((known) => [known.space?.source, known]));
    this.#spaces = [...spaces.all(DEFAULT_GROUP)].map(([name, source]) => {
      return (
        before.get(source) ?? {
          name: encode(name),
          space: FastPathSpace.of(source, notNull.get(name)),
        }
      );
    });
  }

  /** Copies the arguments, because the request's buffer is reused after this call. */
  #keep({ bytes, tupleAt, tupleEnd }: IprotoRequest): MsgpackWriter {
    const args = this.#buffers.take();
    args.raw(bytes, tupleAt, tupleEnd);
    return args;
  }
}

/**
 * Returns whether the user may run this operation on the space. If not, the call takes the general path, which reports
 * the denial.
 */
function isGranted(
  { user }: FastPathCaller,
  { access }: FastPathOperation,
  space: FastPathSpace,
): boolean {
  const { grants } = user;
  return grants.hasAllSpaces || grants.lacks(access, space.source.definition.name) === undefined;
}

/** Whether the value is nil, an empty map or an empty array. */
function isNothing(bytes: Uint8Array, at: number): boolean {
  const first = bytes[at] as number;
  return first === 0xc0 || first === 0x80 || first === 0x90;
}
