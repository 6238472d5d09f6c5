/**
 * Puts the single-row `crud.*` calls of binary protocol clients on the fast path (`row-requests.ts`), and relays the
 * resulting rows, without decoding either.
 *
 * A call that is invalid or unusual, or that cannot be sent at once, is left to `CrudRouter`, which decodes it and has the
 * same results.
 */

import type { Clock } from '../../foundation/clock.ts';
import type { IprotoRequest } from '../../net/core/iproto/request.ts';
import { hasOnlyUtf8 } from '../../net/core/msgpack/check-texts.ts';
import { encode, MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { isArrayAt, skip } from '../../net/core/msgpack/skip.ts';
import { DEFAULT_GROUP } from '../../sharding/buckets/bucket-call.ts';
import type { BucketRoutes } from '../../sharding/router/core/bucket-routes.ts';
import type { RouterRoutes } from '../../sharding/router/router-routes.ts';
import { fieldCount, firstField } from '../../storage/core/memory/tuples/raw-values.ts';
import { type FastPathOperation, isSame, operationAt } from '../core/fast-path-operations.ts';
import type { CallTerms } from '../core/fast-path-options.ts';
import { FastPathSpace } from '../core/fast-path-space.ts';
import type { NotNullFields } from '../core/fields.ts';
import { ArgumentBuffers, BUFFER_BYTES_MAX } from '../router/argument-buffers.ts';
import type { CrudStats } from '../router/crud-stats.ts';
import type { SpaceCache } from '../router/space-cache.ts';
import type { FastPath, FastPathCaller } from './fast-path.ts';
import type { FastPathBody } from './fast-path-call.ts';
import type { FastPathTargets } from './fast-path-targets.ts';
import { RelayedCall } from './relayed-call.ts';
import { RowRequests } from './row-requests.ts';

export interface CrudFastPathOptions {
  readonly routes: RouterRoutes;
  readonly spaces: SpaceCache;
  readonly targets: FastPathTargets;
  readonly clock: Clock;
  readonly stats: Pick<CrudStats, 'begin'>;
  /** Whether this instance currently serves `crud.*`. */
  readonly isServed: () => boolean;
  /** Returns the fields declared as not nullable. It must return the same object until the schema changes. */
  readonly notNullFields: () => NotNullFields;
}

interface NamedSpace {
  readonly name: Uint8Array;
  readonly space: FastPathSpace | undefined;
}

interface Addressed {
  readonly operation: FastPathOperation;
  readonly space: FastPathSpace;
  readonly routes: BucketRoutes;
}

interface Placing {
  readonly operation: FastPathOperation;
  readonly space: FastPathSpace;
  readonly terms: CallTerms;
  readonly bucketCount: number;
}

export class CrudFastPath implements FastPath {
  readonly #options: CrudFastPathOptions;
  readonly #requests: RowRequests;
  readonly #buffers = new ArgumentBuffers();
  #tuple = new MsgpackWriter();
  /** A scratch object that all calls share. That is safe, because each request is serialized before `take` returns. */
  readonly #body: FastPathBody = {
    bytes: new Uint8Array(0),
    at: 0,
    end: 0,
    bucketAt: -1,
    changesEnd: 0,
  };
  #spaces: NamedSpace[] = [];
  #spacesVersion = -1;
  #notNull: NotNullFields | undefined;
  /** The bucket routes as of the last lookup, or undefined while this instance does not serve crud. */
  #routes: BucketRoutes | undefined;

  constructor(options: CrudFastPathOptions) {
    this.#options = options;
    this.#requests = new RowRequests(options.targets, options.clock);
  }

  take(request: IprotoRequest, caller: FastPathCaller): boolean {
    const operation = operationAt(request.bytes, request.functionAt);
    if (operation === undefined) return false;
    const routes = this.#routesFor(operation);
    const space = routes && this.#spaceOf(request);
    if (routes === undefined || space === undefined || !isGranted(caller, operation, space))
      return false;
    return this.#send(request, caller, { operation, space, routes });
  }

  #send(
    request: IprotoRequest,
    caller: FastPathCaller,
    { operation, space, routes }: Addressed,
  ): boolean {
    const { bytes, tupleAt, tupleEnd } = request;
    const { argumentCount, change, isWrite } = operation;
    const extra = fieldCount(bytes, tupleAt) - argumentCount;
    if (extra !== 0 && extra !== 1) return false;
    const body = this.#locate(request, operation);
    const { at, changesEnd } = body;
    const { options, source } = space;
    const terms = extra === 0 ? options.none : options.read(operation, bytes, changesEnd, tupleEnd);
    if (terms === undefined || namesOtherGroup(terms)) return false;
    const bucketId = this.#place(body, {
      operation,
      space,
      terms,
      bucketCount: routes.bucketCount,
    });
    const owner = bucketId === 0 ? undefined : routes.ownerOf(bucketId);
    if (owner === undefined) return false;
    const { name } = source.definition;
    const record = this.#options.stats.begin(change, name);
    const accepted = { caller, operation, terms, space: name, record };
    const call = new RelayedCall(request, accepted, this.#buffers);
    const { timeoutMs } = terms;
    if (!this.#requests.send({ operation, space: source, owner, bucketId, timeoutMs, body }, call))
      return false;
    if (isWrite) call.keep(bytes, at, changesEnd);
    caller.callBegan();
    return true;
  }

  /**
   * Returns the routes from buckets to replica sets. While a batch of gets is still waiting to be sent, further gets
   * skip the lookup and reuse the last result. A stale route is harmless: a storage rejects a request for a bucket that
   * it does not own, and the call is then repeated on the general path.
   */
  #routesFor({ isWrite }: FastPathOperation): BucketRoutes | undefined {
    if (!isWrite && this.#requests.isGathering) return this.#routes;
    const { routes, spaces, isServed, notNullFields } = this.#options;
    this.#routes = isServed() ? routes.of(DEFAULT_GROUP) : undefined;
    const notNull = notNullFields();
    if (spaces.version !== this.#spacesVersion || notNull !== this.#notNull)
      this.#readSpaces(notNull);
    return this.#routes;
  }

  /** Finds the space that the first argument names. */
  #spaceOf({ bytes, tupleAt }: IprotoRequest): FastPathSpace | undefined {
    const nameAt = firstField(bytes, tupleAt);
    for (const { name, space } of this.#spaces) if (isSame(bytes, nameAt, name)) return space;
    return undefined;
  }

  /** Finds the arguments between the space and the options. */
  #locate({ bytes, tupleAt }: IprotoRequest, { hasChanges }: FastPathOperation): FastPathBody {
    const body = this.#body;
    body.bytes = bytes;
    body.at = skip(bytes, firstField(bytes, tupleAt));
    body.end = skip(bytes, body.at);
    body.changesEnd = hasChanges ? skip(bytes, body.end) : body.end;
    body.bucketAt = -1;
    return body;
  }

  /** Makes `body` ready for sending. Returns the call's bucket, or 0 if the call must be decoded. */
  #place(body: FastPathBody, placing: Placing): number {
    const { operation, space, terms, bucketCount } = placing;
    const { bytes, at, end, changesEnd } = body;
    if (!hasOnlyUtf8(bytes, at, changesEnd)) return 0;
    if (operation.hasChanges && !(space.isChangeable && space.operations.allow(bytes, end)))
      return 0;
    const computed =
      operation.given === 'key'
        ? space.bucketOfKey(bytes, at, bucketCount)
        : this.#placeRow(body, placing);
    const bucketId = terms.bucketId ?? computed;
    return computed === 0 || bucketId > bucketCount ? 0 : bucketId;
  }

  #placeRow(body: FastPathBody, { operation, space, bucketCount }: Placing): number {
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
    tuple.raw(body.bytes, body.end, body.changesEnd);
    body.bytes = tuple.bytes;
    body.at = 0;
    body.end = end;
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
}

function namesOtherGroup({ others }: CallTerms): boolean {
  return (others['vshard_router'] ?? DEFAULT_GROUP) !== DEFAULT_GROUP;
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
