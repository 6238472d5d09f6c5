/**
 * The fast lane of `crud.*`: calls for one row are carried to the storage of its bucket as a plain request for rows, and
 * its rows are carried back, without making values of either.
 *
 * It takes a call only when everything is as usual: the space and its storage are known, the leader takes calls, there
 * are no options. All others go the general way, which does the same, and so do those that the storage refuses.
 */
import type { CrudSpace } from '../../core/crud/crud-space.ts';
import { isSame, type LaneOperation, operationAt } from '../../core/crud/lane-operations.ts';
import { isArrayAt, LaneSpace } from '../../core/crud/lane-space.ts';
import type { IprotoRequest } from '../../core/iproto/request.ts';
import { hasOnlyUtf8 } from '../../core/msgpack/check-texts.ts';
import { encode, MsgpackWriter } from '../../core/msgpack/encode.ts';
import { skip, skipMany } from '../../core/msgpack/skip.ts';
import { fieldCount, firstField } from '../../core/storage/memory/raw-values.ts';
import { DEFAULT_GROUP } from '../bucket-call.ts';
import type { CallLane, LaneCaller } from '../iproto/call-lane.ts';
import type { RouterRoutes } from '../router-routes.ts';
import { ArgumentBuffers, BUFFER_BYTES_MAX } from './argument-buffers.ts';
import { type LaneBody, LaneCall, type LaneJourney } from './lane-call.ts';
import type { LaneTarget, LaneTargets } from './lane-targets.ts';
import type { SpaceCache } from './space-cache.ts';

export interface FastLaneOptions {
  readonly routes: RouterRoutes;
  readonly spaces: SpaceCache;
  readonly targets: LaneTargets;
  /** Does this instance serve `crud.*` now? */
  readonly isServed: () => boolean;
}

/** Reads may be asked again after that, so they wait for less. */
const READ_TIMEOUT_MS = 1000;
const WRITE_TIMEOUT_MS = 2000;

interface NamedSpace {
  readonly name: Uint8Array;
  readonly space: LaneSpace | undefined;
}

interface Placing {
  readonly operation: LaneOperation;
  readonly space: LaneSpace;
  readonly bucketCount: number;
}

export class FastLane implements CallLane {
  readonly #options: FastLaneOptions;
  readonly #buffers = new ArgumentBuffers();
  #tuple = new MsgpackWriter();
  /** One object for all calls: it is written in the same step. */
  readonly #body: LaneBody = {
    bytes: new Uint8Array(0),
    at: 0,
    end: 0,
    bucketAt: -1,
    changesAt: 0,
    changesEnd: 0,
  };
  #spaces: NamedSpace[] = [];
  #spacesVersion = -1;

  constructor(options: FastLaneOptions) {
    this.#options = options;
  }

  take(request: IprotoRequest, caller: LaneCaller): boolean {
    const operation = operationAt(request.bytes, request.functionAt);
    if (operation === undefined || !this.#options.isServed()) return false;
    const space = this.#spaceOf(request, operation);
    const routes = this.#options.routes.of(DEFAULT_GROUP);
    if (space === undefined || routes === undefined) return false;
    if (!hasOnlyUtf8(request.bytes, request.tupleAt, request.tupleEnd)) return false;
    const bucketId = this.#place(request, { operation, space, bucketCount: routes.bucketCount });
    const target = this.#targetOf(
      bucketId === 0 ? undefined : routes.ownerOf(bucketId),
      space.source,
    );
    const known = target?.spaces.get(space.source);
    if (target === undefined || known === undefined) return false;
    const journey: LaneJourney = {
      syncHigh: request.syncHigh,
      syncLow: request.syncLow,
      caller,
      operation,
      space,
      known,
      target,
      bucketId,
      body: this.#body,
      args: this.#keep(request),
    };
    caller.callBegan();
    const timeoutMs = operation.isWrite ? WRITE_TIMEOUT_MS : READ_TIMEOUT_MS;
    target.link.send(new LaneCall(journey, this.#buffers), timeoutMs);
    return true;
  }

  /** The space that is named first in the arguments; undefined as well when there are options behind them. */
  #spaceOf(
    { bytes, tupleAt }: IprotoRequest,
    { hasChanges }: LaneOperation,
  ): LaneSpace | undefined {
    const wanted = hasChanges ? 3 : 2;
    const count = fieldCount(bytes, tupleAt);
    const nameAt = firstField(bytes, tupleAt);
    const isPlain =
      count === wanted ||
      (count === wanted + 1 && isNothing(bytes, skipMany(bytes, nameAt, wanted)));
    if (!isPlain) return undefined;
    const { spaces } = this.#options;
    if (spaces.version !== this.#spacesVersion) this.#readSpaces();
    for (const { name, space } of this.#spaces) if (isSame(bytes, nameAt, name)) return space;
    return undefined;
  }

  /** The bucket of the call, whose body is found then; 0 where it has to be decoded. */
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
    if (operation.given === 'key') return space.bucketOfKey(bytes, at, bucketCount);
    if (operation.given === 'object' && !this.#flatten(space, body)) return 0;
    if (!isArrayAt(body.bytes, body.at)) return 0;
    const bucketId = space.bucketOfTuple(body.bytes, body.at, bucketCount);
    body.bucketAt = space.bucketAt;
    return bucketId;
  }

  /** Puts a tuple into the place of an object. */
  #flatten({ row }: LaneSpace, body: LaneBody): boolean {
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

  #readSpaces(): void {
    const { spaces } = this.#options;
    this.#spacesVersion = spaces.version;
    const before = new Map(this.#spaces.map((known) => [known.space?.source, known]));
    this.#spaces = [...spaces.all(DEFAULT_GROUP)].map(([name, source]) => {
      return before.get(source) ?? { name: encode(name), space: LaneSpace.of(source) };
    });
  }

  #targetOf(owner: string | undefined, space: CrudSpace): LaneTarget | undefined {
    const { targets } = this.#options;
    const target = owner === undefined ? undefined : targets.of(owner);
    if (target !== undefined && !target.spaces.has(space)) targets.learn(target, space);
    return target;
  }

  /** The bytes of a request are only lent. */
  #keep({ bytes, tupleAt, tupleEnd }: IprotoRequest): MsgpackWriter {
    const args = this.#buffers.take();
    args.raw(bytes, tupleAt, tupleEnd);
    return args;
  }
}

/** Nil, or a map or list without entries. */
function isNothing(bytes: Uint8Array, at: number): boolean {
  const first = bytes[at] as number;
  return first === 0xc0 || first === 0x80 || first === 0x90;
}
