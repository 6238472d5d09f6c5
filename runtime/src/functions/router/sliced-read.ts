/**
 * Collects the parts of one call of a sliced `queryAll`, on the caller's instance.
 *
 * Each replica set first tries to run the function over all its rows, so that a query that an index makes short stays
 * short. If one of them finds that too long, the rows are read in slices of buckets instead. A slice is an ordinary read
 * of its first bucket, so it waits in the storage's queue, and follows failovers and moves. The storage reads those of
 * the listed buckets that it has, and says which. The others are listed again, so each bucket is read exactly once.
 */
import { isOwnError } from '../../foundation/app-error.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError, type ErrorCode } from '../../foundation/errors.ts';
import { requireBuckets } from '../../sharding/buckets/bucket-call.ts';
import type { ReplicaChoice } from '../../sharding/router/core/order-replicas.ts';
import type { MapCall } from '../../sharding/router/map-calls.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import {
  type Part,
  partSchema,
  type QueryAllRequest,
  type SliceReply,
  sliceReplySchema,
} from '../core/messages.ts';
import { nextSliceSize } from '../core/slice-sizes.ts';

/** The caller's instance decodes all parts at once, so their total size is limited. */
const PARTS_MIB_MAX = 32;

/** A slice that is sent this close to the deadline can fail for lack of time alone, with one of these codes. */
const LAST_SLICE_MS = 250;
const OF_TIME: readonly ErrorCode[] = ['NO_LEADER', 'OVERLOADED', 'BUCKET_MOVING'];

export interface SlicedReadOptions {
  readonly router: Pick<
    RouterService,
    'call' | 'readReplica' | 'whole' | 'bucketCount' | 'ownerOf'
  >;
  readonly clock: Clock;
  /** The function's full name, `<role>.<function>`. */
  readonly fn: string;
  readonly route: Omit<MapCall, 'args'> & { readonly group: string };
  readonly request: QueryAllRequest;
  /** Set if followers may serve the read. */
  readonly choice: ReplicaChoice | undefined;
}

export class SlicedRead {
  readonly #options: SlicedReadOptions;
  readonly #deadlineMs: number;
  readonly #parts: Part[] = [];
  #bytes = 0;
  #bucketsRead = 0;
  /** A storage runs an earlier version of the function, which is not sliced. */
  #hasMetUnsliced = false;
  #hasFailed = false;

  constructor(options: SlicedReadOptions) {
    this.#options = options;
    this.#deadlineMs = options.clock.monotonicMs() + options.route.timeoutMs;
  }

  async parts(): Promise<readonly Part[]> {
    const { router, route, request } = this.#options;
    const wholes = await this.#readWholes({ ...request, slice: {} });
    if (wholes.every((part) => part !== undefined)) return wholes;
    let unread = Array.from({ length: requireBuckets(router, route.group) }, (_, at) => at + 1);
    while (unread.length > 0 && !this.#hasMetUnsliced) {
      const owned = Map.groupBy(unread, (id) => router.ownerOf(id, route.group));
      unread = (
        await Promise.all(Array.from(owned.values(), (ids) => this.#readBuckets(ids)))
      ).flat();
    }
    if (!this.#hasMetUnsliced) return this.#parts;
    return (await this.#readWholes(request)) as Part[];
  }

  /** Returns each replica set's part, or undefined if it was too long. */
  async #readWholes(request: QueryAllRequest): Promise<(Part | undefined)[]> {
    const { router, route, choice } = this.#options;
    const call = { ...route, args: [request], timeoutMs: this.#leftMs() };
    const replies = await router.whole.read(call, choice);
    return Array.from(replies.values(), (reply) =>
      reply === null ? undefined : partSchema.parse(reply),
    );
  }

  /** Reads buckets that had the same owner, and returns those that were not where the slice was read. */
  async #readBuckets(ids: readonly number[]): Promise<number[]> {
    const missed: number[] = [];
    for (let at = 0, size = 1; at < ids.length && !this.#hasMetUnsliced && !this.#hasFailed;) {
      const listed = ids.slice(at, at + size);
      const reply = await this.#readSlice(listed);
      size = nextSliceSize(size, reply ? { ...reply, buckets: reply.buckets.length } : undefined);
      if (reply === null) continue;
      const read = new Set(reply.buckets);
      missed.push(...listed.filter((id) => !read.has(id)));
      at += listed.length;
    }
    return missed;
  }

  async #readSlice(buckets: number[]): Promise<SliceReply> {
    const { router, route, request, choice } = this.#options;
    const timeoutMs = this.#leftMs();
    try {
      const args = [{ ...request, slice: { buckets } }];
      const call = { ...route, bucketId: buckets[0] as number, args, timeoutMs };
      const reply = await (choice
        ? router.readReplica(call, choice)
        : router.call({ ...call, mode: 'read' }));
      this.#hasMetUnsliced ||= reply !== null && !Object.hasOwn(reply as object, 'buckets');
      return this.#hasMetUnsliced ? null : this.#keep(sliceReplySchema.parse(reply));
    } catch (error) {
      this.#hasFailed = true;
      const isOfTime = OF_TIME.some((code) => isOwnError(error, code));
      throw isOfTime && timeoutMs < LAST_SLICE_MS ? this.#outOfTime(error) : error;
    }
  }

  #keep(reply: SliceReply): SliceReply {
    if (reply === null || reply.buckets.length === 0) return reply;
    const { part, origin, spaces, isShareable } = reply;
    this.#parts.push({ part, origin, spaces, isShareable });
    this.#bucketsRead += reply.buckets.length;
    this.#bytes += reply.part.length;
    if (this.#bytes <= PARTS_MIB_MAX * 2 ** 20) return reply;
    throw new ClusterError('BUDGET_EXCEEDED', {
      message: `The slices of ${this.#options.fn} returned more than ${PARTS_MIB_MAX} MiB in all. Aggregate or limit the rows in "run".`,
    });
  }

  #leftMs(): number {
    const leftMs = Math.floor(this.#deadlineMs - this.#options.clock.monotonicMs());
    if (leftMs < 1) throw this.#outOfTime(undefined);
    return leftMs;
  }

  #outOfTime(cause: unknown): ClusterError {
    const { fn, route, router, request } = this.#options;
    const progress = `${this.#bucketsRead} of ${router.bucketCount(route.group)} buckets`;
    const problem = `${fn} read only ${progress} within its timeout of ${route.timeoutMs} ms.`;
    // A failover may have taken the time, and a watch must survive that.
    if (request.isWatched === true)
      return new ClusterError('OVERLOADED', {
        message: `${problem} The watch tries again.`,
        cause,
      });
    const message = `${problem} Call it with a longer timeout.`;
    return new ClusterError('BUDGET_EXCEEDED', { message, cause });
  }
}
