/** Calls to the replica sets that have buckets (`docs/internals/sharding.md`). */
import { type RoleClient, type RoleTypes, roleClient } from './typed-role.ts';

export interface CallOptions {
  /**
   * Milliseconds until the call fails: with NO_LEADER or BUCKET_MOVING when nothing happened, with NO_ROUTE_TO_BUCKET when
   * nobody has the bucket any more, with OUTCOME_UNKNOWN when a write may have happened. Default 5000, a day at most.
   */
  readonly timeoutMs?: number;
}

export interface CallMode {
  /** `write` is never repeated once it may have been executed. */
  readonly mode: 'read' | 'write';
  /** Of reading: followers are asked before the leader. Default false. */
  readonly preferReplica?: boolean;
  /** Of reading: instances are asked in turns. Default false. */
  readonly balance?: boolean;
}

/** Of a number or a text; of several parts of a key, in their order. */
export type BucketKey = string | number | bigint | boolean | readonly BucketKeyPart[];
export type BucketKeyPart = string | number | bigint | boolean;

export interface MapWriteOptions extends CallOptions {
  /**
   * Only the replica sets that have these. Left out: all. With a map, the function gets one more argument: the pairs of
   * bucket and value that are of its replica set.
   */
  readonly bucketIds?: readonly number[] | ReadonlyMap<number, unknown>;
}

/** Runs a function of a role, `<role>.<function>`, with `args` after its context. */
type CallBucket = (
  bucketId: number,
  fn: string,
  args: readonly unknown[],
  options?: CallOptions,
) => Promise<unknown>;

export interface Vshard {
  readonly bucketCount: number;
  /** The same as `bucketIdStrCrc32`. */
  bucketId(key: BucketKey): number;
  /** 1 … bucketCount, equal to the ancestor's `bucket_id_strcrc32`: 1 and '1' have one bucket. */
  bucketIdStrCrc32(key: BucketKey): number;
  /** Equal to the ancestor's `bucket_id_mpcrc32`. */
  bucketIdMpCrc32(key: BucketKey): number;
  /** One of those below, by its mode. */
  call(
    bucketId: number,
    mode: CallMode['mode'] | CallMode,
    fn: string,
    args: readonly unknown[],
    options?: CallOptions,
  ): Promise<unknown>;
  /** The functions of a role, typed from its definition. Each runs as with `call`. */
  of<Rpc>(
    role: RoleTypes<Rpc>,
    bucketId: number,
    mode: CallMode['mode'] | CallMode,
    options?: CallOptions,
  ): RoleClient<Rpc>;
  /** On the leader that has the bucket. Not repeated once it may have been executed. */
  readonly callrw: CallBucket;
  /** The same for functions that only read: repeated until it succeeds or the time is up. It sees every write. */
  readonly callro: CallBucket;
  /** Reads on any instance of the replica set, in turns. This one and the next two may miss the last writes. */
  readonly callbro: CallBucket;
  /** Reads on a follower, one of the own zone first; on the leader if no follower can answer. */
  readonly callre: CallBucket;
  /** Reads on followers in turns; on the leader if none can answer. */
  readonly callbre: CallBucket;
  /**
   * Runs a reading function on the leaders of all replica sets that have buckets; results by replica set UUID. Together
   * they are made of each bucket once, although some move: it is repeated until that is so, or the time is up.
   */
  mapCallro(
    fn: string,
    args: readonly unknown[],
    options?: CallOptions,
  ): Promise<ReadonlyMap<string, unknown>>;
  /**
   * Runs a writing function on the leaders of all replica sets, or of those that have `bucketIds`; results by replica set
   * UUID. It begins nowhere before all have promised to keep their buckets until its end. Rejects with PARTLY_DONE when it
   * did not succeed everywhere; `details` say where.
   */
  mapCallrw(
    fn: string,
    args: readonly unknown[],
    options?: MapWriteOptions,
  ): Promise<ReadonlyMap<string, unknown>>;
  /** UUID of the replica set that has the bucket, as far as this instance knows. */
  route(bucketId: number): string | undefined;
  /** Replica sets that have buckets, and how many, as far as this instance knows. */
  routeAll(): ReadonlyMap<string, number>;
  /** Asks all leaders for their buckets. */
  info(): Promise<RouterInfo>;
  /** The same for another group of replica sets. */
  group(name: string): Vshard;
}

export function typedBucketCalls(call: Vshard['call']): Vshard['of'] {
  return (role, bucketId, mode, options) =>
    roleClient(role, (fn, args) => call(bucketId, mode, `${role.name}.${fn}`, args, options));
}

export interface RouterInfo {
  readonly bucketCount: number;
  /** Nobody has said that he has them. */
  readonly unknown: number;
  /** Their leader does not answer, or there is none. */
  readonly unreachable: number;
  readonly replicaSets: ReadonlyMap<
    string,
    { readonly leader: string | undefined; readonly buckets: number; readonly isReachable: boolean }
  >;
  readonly alerts: readonly { readonly code: RouterAlert; readonly message: string }[];
}

/** Under the ancestor's names. */
export type RouterAlert = 'MISSING_MASTER' | 'UNREACHABLE_MASTER' | 'UNKNOWN_BUCKETS';
