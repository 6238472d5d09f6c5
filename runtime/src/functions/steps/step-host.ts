/** What mutations that span keys need from the instance that they run on. */
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Random } from '../../foundation/random.ts';
import { RolledBack } from '../../net/core/execution-proof.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import type { RoleHost } from '../../roles/role-host.ts';
import type { BucketLocks } from '../../sharding/locks/bucket-locks.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import { bucketRefusal } from '../../storage/core/buckets/bucket-refusal.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import type { Cause } from './core/messages.ts';

export interface StepHost {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly router: Pick<
    RouterService,
    'start' | 'ask' | 'ownerOf' | 'bucketCount' | 'routes' | 'nameOf'
  >;
  readonly roles: () => Pick<RoleHost, 'definitions' | 'isEnabled' | 'contextOf'>;
  /** The storage of the replica set that the instance has joined. */
  readonly storage: () => Pick<
    StorageService,
    'startWrite' | 'write' | 'read' | 'buckets' | 'isWritable' | 'replicaSetUuid'
  > & { readonly term: Pick<StorageService['term'], 'promisedTerm'> };
  readonly locks: () => BucketLocks;
  /** The vshard group of that replica set. */
  readonly group: () => string;
  readonly groupsOf: (role: string) => readonly string[];
  readonly storesBuckets: () => boolean;
  readonly isEventual: () => boolean;
  readonly isStandby: () => boolean;
  /** Whether the storage rejects even the runtime's own writes, as it does once it is sealed. */
  readonly isUnchangeable: () => boolean;
  /** Returns the last term of this replica set that may have begun without some acknowledged writes, or 0. */
  readonly lossTerm: () => number;
  /** Whether this replica set has created a lost bucket again, empty, and has kept it since. */
  readonly isRemade: (bucketId: number) => boolean;
  readonly hasReplicaSet: (uuid: string) => boolean;
  /** Returns a cause that covers every write that this replica set has acknowledged. */
  readonly ownCause: () => Cause;
  /**
   * Returns a cause that covers the open transaction, which the steps of this replica set may then share. Unit tests leave
   * it out, so that a mutation runs as often as it would on several replica sets.
   */
  readonly openCause?: (() => Cause) | undefined;
  readonly recordCause: (rows: MemoryTransaction, bucketId: number, cause: Cause) => void;
  /**
   * Turns rehearsals on (see `core/transcript.ts`). It blocks until `Date.now()` has advanced, so only unit tests set it.
   */
  readonly pause?: (() => void) | undefined;
}

/** Totals since the instance started. */
export class StepCounters {
  /** The attempts of mutations with their home here that have called a step in another bucket. */
  attempts = 0;
  /** Those attempts that have committed, that have given way to another, and whose calls differed between runs. */
  commits = 0;
  conflicts = 0;
  divergences = 0;
  /** The locks that have ended here, and for how long they were held. */
  locks = 0;
  lockedMs = 0;
}

/** Throws unless this replica set owns the bucket, and is not sending it away. */
export function requireOwnBucket({ storage }: StepHost, bucketId: number): void {
  const { buckets } = storage();
  if (!buckets.isThere || !buckets.isWritable(bucketId))
    throw bucketRefusal(bucketId, buckets.row(bucketId));
}

/** Returns the error with which a call waits until this leader has created the spaces of locks. */
export function lacksLockSpaces({ router, storage }: StepHost, fn: string): ClusterError {
  const set = router.nameOf(storage().replicaSetUuid);
  return new RolledBack(
    'SCHEMA_STALE',
    `${fn} waits, because replica set ${set} has not yet created the spaces for locking buckets. Nothing was applied. Try again.`,
  );
}

/** A standby has a copy of its source's intents, which only the source may settle. */
export function requireSettling(host: StepHost, replicaSetUuid: string): void {
  const storage = host.storage();
  if (storage.replicaSetUuid === replicaSetUuid && storage.isWritable && !host.isStandby()) return;
  const message = `This instance does not lead replica set ${host.router.nameOf(replicaSetUuid)} now.`;
  throw new ClusterError('NOT_LEADER', { message });
}

/** Returns the replica set that is known to own a bucket of this vshard group, if any is. */
export function ownerOf(
  { router, group, storage }: StepHost,
  bucketId: number,
): string | undefined {
  const own = storage();
  if (own.buckets.isThere && own.buckets.isReadable(bucketId)) return own.replicaSetUuid;
  return bucketId > router.bucketCount(group()) ? undefined : router.ownerOf(bucketId, group());
}
