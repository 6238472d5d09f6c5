import type { Position } from '../../contract/instance-status.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { Disk } from '../../storage/disk.ts';
import type { IndexBuildLimits } from '../../storage/index-builds.ts';
import type { RowDatabase } from '../../storage/row-database.ts';
import type { LogMode } from '../../storage/wal/replica-log.ts';

/** What engine and log of an instance are made of. */
export interface ReplicaStoreOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly logMode: LogMode;
  readonly identity: {
    readonly logIncarnation: number;
    readonly incarnation?: number;
    /** Empty when the system does not tell. */
    readonly bootId?: string;
  };
  readonly limits: IndexBuildLimits & {
    readonly segmentBytes: number;
    readonly recentBytes: number;
  };
  readonly createEngine: () => MemoryEngine;
  /** What the engines that are made keep rows of disk spaces in. */
  readonly rowDatabase?: RowDatabase | undefined;
  /** Calls it once what is under way in this tick has ended. */
  readonly defer: (flush: () => void) => void;
  /** Called after own rows have been appended. */
  readonly onAppended: (end: Position) => void;
  readonly fatal: (error: unknown) => void;
}
