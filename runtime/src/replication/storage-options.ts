/** The dependencies and settings of an instance's storage. */

import type { Naming } from '../config/core/topology/names.ts';
import type { Seat } from '../contract/provider-records.ts';
import type { Capabilities } from '../contract/shared-capabilities.ts';
import type { Clock } from '../foundation/clock.ts';
import type { EventPoller } from '../foundation/event-poller.ts';
import type { Logger } from '../foundation/logger.ts';
import type { Disk } from '../storage/disk.ts';
import type { RowDatabase } from '../storage/row-database.ts';
import type { LogMode } from '../storage/wal/replica-log.ts';
import type { WorkProgress } from '../storage/work-progress.ts';
import type { RequiredEntries } from './core/leader-progress.ts';
import type { LeadershipPort } from './leadership.ts';
import type { StorageLimits } from './storage-limits.ts';
import type { ReplicaStore } from './store/replica-store.ts';

export interface StorageServiceOptions extends Naming {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly progress?: WorkProgress | undefined;
  /** The time that is stored in rows. Default: that of `clock`. */
  readonly wallMs?: () => number;
  readonly logger: Logger;
  readonly identity: {
    readonly uuid: string;
    readonly logIncarnation: number;
    /** The number of times that this instance has started. */
    readonly incarnation?: number;
    readonly bootId?: string;
  };
  readonly replicaSetUuid: string;
  readonly leadership: LeadershipPort;
  readonly logMode: LogMode;
  readonly limits?: Partial<StorageLimits>;
  /** Called after a disk failure or a bug. The process must end, and requests in flight have an unknown outcome. */
  readonly fatal: (error: unknown) => void;
  /** Called after rows that were never acknowledged have moved to `lost/`. They raise no issue. */
  readonly onHarmlessRows?: (message: string) => void;
  /** The memory limit for rows and indexes. Default: no limit. */
  readonly memoryBytes?: number | undefined;
  /** Default: every instance has all. */
  readonly capabilities?: Capabilities;
  /** Returns whether the cluster is in read-only mode. Default: false. */
  readonly isClusterReadOnly?: () => boolean;
  /** Returns why the cluster rejects even the runtime's own changes, if it does. The result continues "The cluster". */
  readonly whyUnchangeable?: () => string | undefined;
  /** Returns whether the disk is too full to accept rows. See `DiskWatch.isFull`. Default: false. */
  readonly isDiskFull?: (when?: 'now') => boolean;
  /** The database for spaces with engine `disk`. Without it, there can be no such spaces. */
  readonly rowDatabase?: RowDatabase | undefined;
  /** Schedules `flush` for after the work of the current tick. Default: `afterTick`. */
  readonly defer?: (flush: () => void) => void;
  /** Lets a leader poll for quick acknowledgements. Default: it sleeps until they arrive. */
  readonly poller?: EventPoller | undefined;
  /** Decides which members must have a row before it is acknowledged. Only tests override this. */
  readonly required?: RequiredEntries;
  /** Returns whether an instance still belongs to the replica set. Default: always true. */
  readonly isMember?: (uuid: string) => boolean;
  /** Returns whether a follower's disk stays so slow that writes should not wait for it. */
  readonly isSlow?: ((uuid: string) => boolean) | undefined;
  /** Returns the enabled instances of the replica set, which define the majority. Default: this instance alone. */
  readonly instances?: () => readonly string[];
}

/** What the parts of a `StorageService` share. */
export interface StorageParts extends StorageServiceOptions {
  readonly store: ReplicaStore;
  readonly limits: StorageLimits;
  readonly seat: Seat;
}
