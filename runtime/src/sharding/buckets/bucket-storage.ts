/** The storage interface that bucket transfers use, and the functions through which all `_bucket` rows change. */

import { assert } from '../../foundation/assert.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { PeerInput, PeerMethod, PeerReply } from '../../net/peer-method.ts';
import type { WriteRowOptions } from '../../roles/api/role-context.ts';
import {
  BUCKET_SPACE,
  type BucketRow,
  mayBecome,
  toBucketTuple,
} from '../../storage/core/buckets/bucket-row.ts';
import type { BucketTable } from '../../storage/core/memory/buckets/bucket-table.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import type { Pace } from '../rebalancer/pace.ts';
import type { SpaceStorage } from '../spaces/space-access.ts';

export interface BucketStorage extends Pick<SpaceStorage, 'makeReady'> {
  readonly isWritable: boolean;
  readonly term?: {
    /** A cheaper `isWritable`. */
    readonly admitsCalls: boolean;
    /** True while writes wait for a follower. */
    readonly awaitsFollower: boolean;
  };
  /** The current bucket table, which may reflect unacknowledged writes. */
  readonly buckets: BucketTable;
  /**
   * Syncs the WAL. Each side of a transfer does so before it reports the change of owner. A power cut could otherwise
   * undo one side only, and leave a bucket with two owners, or without any of its rows.
   */
  sync?(): Promise<void>;
  write<T>(
    work: (changes: MemoryTransaction) => T,
    options?: WriteRowOptions & { readonly isEssential?: boolean },
  ): Promise<T>;
  read<T>(
    work: (reader: MemoryTransaction) => T,
    options?: { readonly consistency?: 'acknowledged' | 'local'; readonly timeoutMs?: number },
  ): Promise<T>;
}

/** Returns a view of the storage that writes, and perhaps reads, in its own way. */
export function viewOf(
  storage: BucketStorage,
  own: Pick<BucketStorage, 'write'> & Partial<Pick<BucketStorage, 'read'>>,
): BucketStorage {
  return {
    get isWritable() {
      return storage.isWritable;
    },
    get buckets() {
      return storage.buckets;
    },
    makeReady: (space, plan) => storage.makeReady(space, plan),
    sync: async () => storage.sync?.(),
    read: (work, options) => storage.read(work, options),
    ...own,
  };
}

/** Returns a view of the storage whose statements `pace` does not take for those of requests. */
export function withoutLoad(storage: BucketStorage, pace: Pace): BucketStorage {
  return viewOf(storage, {
    write: (work, options) => storage.write((changes) => pace.own(() => work(changes)), options),
    read: (work, options) => storage.read((reader) => pace.own(() => work(reader)), options),
  });
}

/**
 * Resolves when every instance that could become this replica set's leader has all acknowledged writes. A leader awaits
 * this before it reports a step of a transfer to another replica set, so that a failover cannot undo the step. The
 * value is undefined if no wait is needed, because writes are acknowledged only once those instances have them.
 */
export type AwaitCopies = (() => Promise<void>) | undefined;

/** Keeps the keys of a moving bucket from finding older reference rows at its destination than at its source. */
export interface ReferenceCopies {
  /** Returns whether this replica set has reference spaces. */
  areNeeded(): boolean;
  /** Resolves when this replica set has the reference rows of `source`. `isNeeded` is the source's `areNeeded`. */
  catchUp(source: string, isNeeded: boolean): Promise<void>;
}

/** Calls another replica set's leader. Rejects with the error of the peer call, or NO_LEADER if no leader is known. */
export type CallLeader = <M extends PeerMethod>(
  replicaSetUuid: string,
  method: M,
  body: PeerInput<M>,
  signal?: AbortSignal,
) => Promise<PeerReply<M>>;

/**
 * Updates these buckets in one transaction, skipping those for which `change` returns undefined. Resolves with the
 * changed rows once they are acknowledged.
 */
export function changeBuckets(
  storage: BucketStorage,
  ids: readonly number[],
  change: (row: BucketRow | undefined, id: number) => BucketRow | undefined,
): Promise<readonly BucketRow[]> {
  return storage.write((transaction) => applyChange(storage.buckets, transaction, { ids, change }));
}

/** Like `changeBuckets`, but inside the caller's transaction. */
export function applyChange(
  buckets: BucketTable,
  transaction: MemoryTransaction,
  {
    ids,
    change,
  }: {
    readonly ids: readonly number[];
    readonly change: (row: BucketRow | undefined, id: number) => BucketRow | undefined;
  },
): readonly BucketRow[] {
  return ids.flatMap((id) => {
    const before = buckets.row(id);
    const next = change(before, id);
    if (next === undefined) return [];
    assert(
      mayBecome(before?.status, next.status),
      `a bucket ${before?.status} is not ${next.status}`,
    );
    assert(next.generation >= (before?.generation ?? 0), 'a generation never shrinks');
    transaction.replace(BUCKET_SPACE, toBucketTuple(next));
    return next;
  });
}

/**
 * Returns the `_bucket` rows of these buckets once they are acknowledged, with undefined for one that was never here.
 */
export async function acknowledgedRows(
  storage: BucketStorage,
  ids: readonly number[],
): Promise<readonly (BucketRow | undefined)[]> {
  return storage.read(
    (reader) => {
      if (reader.space(BUCKET_SPACE) === undefined) throw new ClusterError('NOT_READY');
      // The result of this `get` is unused. It makes the read wait until the latest write to `_bucket` is acknowledged.
      reader.get(BUCKET_SPACE, [0]);
      return ids.map((id) => storage.buckets.row(id));
    },
    { consistency: 'acknowledged' },
  );
}

/** The buckets whose copies differ, or whose rows are in doubt. */
export interface DisputedBuckets {
  ids(): readonly number[];
  /** Tells the destination about those of the buckets that are disputed. A transfer must not commit if it rejects. */
  handOver(to: string, ids: readonly number[]): Promise<void>;
}
