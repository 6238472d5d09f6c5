import type { Position } from '../../contract/instance-status.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { Disk } from '../../storage/disk.ts';
import type { IndexBuildLimits } from '../../storage/index-builds.ts';
import type { RowDatabase } from '../../storage/row-database.ts';
import type { LogMode } from '../../storage/wal/replica-log.ts';
import type { WorkProgress } from '../../storage/work-progress.ts';
import type { CutRows } from '../acknowledgement/find-unacknowledged.ts';

/** The dependencies and settings of an instance's engine and WAL. */
export interface ReplicaStoreOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly progress?: WorkProgress | undefined;
  readonly logger: Logger;
  readonly logMode: LogMode;
  readonly identity: {
    readonly uuid?: string;
    readonly logIncarnation: number;
    readonly incarnation?: number;
    /** Identifies the machine's current boot. It is empty if the system provides no such id. */
    readonly bootId?: string;
  };
  readonly limits: IndexBuildLimits & {
    readonly segmentBytes: number;
    readonly recentBytes: number;
  };
  readonly createEngine: () => MemoryEngine;
  /** The database in which engines from `createEngine` keep the rows of disk spaces. */
  readonly rowDatabase?: RowDatabase | undefined;
  /** Schedules `flush` for after the work of the current tick. */
  readonly defer: (flush: () => void) => void;
  /** Called after rows that this instance wrote as leader have become as durable as the WAL mode makes them. */
  readonly onLogged: (end: Position) => void;
  /** Returns the last row that this instance has acknowledged as a leader. Default: 0. */
  readonly lastAcknowledged?: () => number;
  /** Called with the ids of the spaces that a commit of this leader has read or written. */
  readonly onCommitted?: (spaces: Iterable<number>) => void;
  /** Returns whether rows that are being truncated were provably never acknowledged. Default: false. */
  readonly isUnacknowledged?: ((cut: CutRows) => Promise<boolean>) | undefined;
  /** Called after such rows have been saved. */
  readonly onHarmlessRows?: ((message: string) => void) | undefined;
  readonly fatal: (error: unknown) => void;
}
