/**
 * Schedules snapshots, and removes the files that they make unnecessary.
 *
 * A snapshot is taken at an interval, when the WAL that recovery would replay gets large, when the data has shrunk,
 * and on request. A configured number of snapshots is kept. A WAL segment is removed once every kept snapshot covers it and every follower has
 * passed it. If a lagging follower makes the WAL too large, it is trimmed anyway, and that follower must join from a
 * snapshot.
 */

import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Logger } from '../../foundation/logger.ts';
import { liveMemoryBytes } from '../../storage/core/memory/allocation/live-memory.ts';
import type { Disk } from '../../storage/disk.ts';
import {
  type SnapshotCost,
  shrunkPauseMs,
  type Volume,
  whyWalIsDue,
} from '../../storage/snapshot/core/snapshot-schedule.ts';
import { roomForSnapshots } from '../../storage/snapshot/require-room.ts';
import type { SnapshotInfo } from '../../storage/snapshot/snapshot-files.ts';
import { DataPeak } from './data-peak.ts';
import type { ReplicaStore } from './replica-store.ts';
import { type SnapshotTakeLimits, takeSnapshot } from './snapshot-take.ts';

export interface SnapshotLimits extends SnapshotTakeLimits {
  /** The time between snapshots, if anything was written (`checkpoint_interval`). Zero disables the timer. */
  readonly snapshotIntervalMs: number;
  /** A snapshot is also taken when the WAL has grown by this much since the last (`checkpoint_wal_threshold`). */
  readonly snapshotLogBytes: number;
  /** Makes `snapshotLogBytes` a minimum, above which the threshold follows the size of the data. */
  readonly scalesSnapshotLog: boolean;
  /** The number of snapshots to keep (`checkpoint_count`). */
  readonly snapshotCount: number;
  /**
   * The WAL that a lagging follower still needs is always kept up to this size. Above it, it is kept only while it
   * fits into `LAGGARD_LOG_SHARE` of the free disk space.
   */
  readonly laggardLogBytes: number;
  /** The interval between checks while the WAL grows, or while files are waiting to be removed. */
  readonly snapshotCheckMs: number;
}

export const defaultSnapshotLimits: SnapshotLimits = {
  snapshotIntervalMs: 3_600_000,
  snapshotLogBytes: 256 * 1024 * 1024,
  scalesSnapshotLog: false,
  snapshotCount: 2,
  laggardLogBytes: 1024 * 1024 * 1024,
  snapshotCheckMs: 1000,
  snapshotSliceMs: 2,
  snapshotPauseMs: 0,
  snapshotBlockBytes: 64 * 1024,
};

/**
 * The retry delay after a failed snapshot. The shorter `WANTED_RETRY_MS` applies if a follower is waiting to copy the
 * snapshot. That is urgent, because client writes may be blocked until the follower has caught up.
 */
const RETRY_MS = 60_000;
const WANTED_RETRY_MS = 5000;
/** What a snapshot stores with each row, roughly. */
const ROW_HEADER_BYTES = 4;
/**
 * The share of free disk space that the WAL may use to keep rows for lagging followers. A follower falls far behind
 * while it loads a large snapshot, because it requests no rows meanwhile. If the rows that it needs next were trimmed,
 * it would have to start over with another snapshot.
 */
const LAGGARD_LOG_SHARE = 1 / 4;

export interface ReplicaSnapshotsOptions {
  readonly store: ReplicaStore;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits: SnapshotLimits;
  readonly acknowledged: () => number;
  /** Returns the lowest position from which a follower may still pull, or undefined if none is known. */
  readonly slowestFollower: () => number | undefined;
  /** Called with the expected size before each snapshot. */
  readonly makeRoom?: (bytes: number) => Promise<void>;
}

export class ReplicaSnapshots {
  readonly #options: ReplicaSnapshotsOptions;
  readonly #wakeUp: WakeUp;
  readonly #peak: DataPeak;
  #lastMs: number;
  #lastTookMs = 0;
  /** The WAL's written bytes and its last sequence number when the last snapshot began. */
  #lastBytes = 0;
  #lastSequence = 0;
  #wanted: string | undefined;
  /** The last failure and its time, from which the retry delay is counted. */
  #failure: { readonly message: string; readonly atMs: number } | undefined;
  #taking: Promise<SnapshotInfo | undefined> | undefined;
  /** True if only a backup is waiting for the snapshot in progress. */
  #isForBackup = false;
  /** True if files that are due for removal are kept, because a snapshot is being read or a follower needs the WAL. */
  #keepsFiles = false;

  constructor(options: ReplicaSnapshotsOptions) {
    this.#options = options;
    this.#wakeUp = new WakeUp(options.clock);
    this.#peak = new DataPeak(() => options.store.engine);
    this.#lastMs = options.clock.monotonicMs();
  }

  /** The memory that a restart would need for rows and indexes. */
  get recoveryBytes(): number {
    if (this.#current() === undefined) return this.#peak.bytes;
    return liveMemoryBytes(this.#options.store.engine);
  }

  /** The free space that the next snapshot needs. It is 0 while one is being written, which is using that space. */
  get reservedBytes(): number {
    return this.#taking === undefined ? this.#cost().snapshotBytes : 0;
  }

  /** Starts a snapshot now, unless one is in progress or one has just failed. */
  request(reason: string): void {
    this.#isForBackup = false;
    if (this.#taking !== undefined) return;
    this.#wanted ??= reason;
    this.#wakeUp.wake();
    this.#options.store.changes.notify();
  }

  issues(): readonly RaisedIssue[] {
    if (this.#failure === undefined) return [];
    const message =
      `No snapshot could be taken: ${this.#failure.message}. The WAL grows until one succeeds. Free some space on ` +
      'the disk; the snapshot is retried every minute.';
    return [raise('warning', 'snapshot-failed', message)];
  }

  /** Returns a snapshot of everything written so far, or undefined if a truncation or schema change invalidated it. */
  async take(reason: string, signal: AbortSignal): Promise<SnapshotInfo | undefined> {
    this.#isForBackup = false;
    await this.#taking;
    return this.#current() ?? this.#take(reason, signal);
  }

  /**
   * Like `take`, but the snapshot pauses often, so that it does not slow down writes. It returns to full speed as soon
   * as something other than the backup needs it.
   */
  async takeForBackup(signal: AbortSignal): Promise<SnapshotInfo | undefined> {
    await this.#taking;
    return this.#current() ?? this.#take('a backup', signal, true);
  }

  /** Takes snapshots when they are due, until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { limits, store } = this.#options;
    this.#lastSequence = store.snapshots.newest?.start.sequence ?? 0;
    for (;;) {
      await this.#wakeUp.sleep(limits.snapshotCheckMs, signal);
      if (store.hasFailed || signal.aborted) return;
      const { sequence } = store.end;
      const reason = this.#due();
      if (reason !== undefined) await this.#try(reason, signal);
      await this.#clear();
      const hasWork = (): boolean =>
        store.end.sequence !== sequence ||
        this.#keepsFiles ||
        (sequence !== this.#lastSequence && (this.#peak.hasShrunk || store.engine.hasGarbage)) ||
        this.#wanted !== undefined ||
        this.#failure !== undefined;
      await store.changes.until(hasWork, signal, this.#restMs());
    }
  }

  /** Returns the time until the snapshot interval ends, or Infinity if no snapshot will be due then. */
  #restMs(): number {
    const { store, clock, limits } = this.#options;
    if (!store.isComplete) return 0;
    if (limits.snapshotIntervalMs === 0 || store.end.sequence === this.#lastSequence) {
      return Number.POSITIVE_INFINITY;
    }
    const checkAtMs = this.#lastMs + limits.snapshotIntervalMs - limits.snapshotCheckMs;
    return checkAtMs - clock.monotonicMs();
  }

  #current(): SnapshotInfo | undefined {
    const { snapshots, end } = this.#options.store;
    return snapshots.newest?.start.sequence === end.sequence ? snapshots.newest : undefined;
  }

  #due(): string | undefined {
    const { store, clock, limits } = this.#options;
    if (!store.isComplete || store.end.sequence === this.#lastSequence) return undefined;
    const retryMs = this.#wanted === undefined ? RETRY_MS : WANTED_RETRY_MS;
    const failedMs = this.#failure?.atMs ?? Number.NEGATIVE_INFINITY;
    if (clock.monotonicMs() - failedMs < retryMs) return undefined;
    if (this.#wanted !== undefined) return this.#wanted;
    // Loading the leader's snapshot replaces the WAL, and the new WAL counts its bytes from zero.
    if (store.log.writtenBytes < this.#lastBytes) this.#lastBytes = 0;
    const cost = this.#cost();
    if (!limits.scalesSnapshotLog && cost.walBytes >= cost.leastWalBytes)
      return 'the WAL has grown';
    return whyWalIsDue(cost, () => this.#volume()) ?? this.#dueByTime(cost);
  }

  #cost(): SnapshotCost {
    const { store, limits } = this.#options;
    let snapshotBytes = 0;
    for (const { tupleBytes, size, overlay } of store.engine.catalog.all())
      snapshotBytes += tupleBytes + (overlay?.stored?.bytes ?? 0) + size * ROW_HEADER_BYTES;
    const walBytes = store.log.writtenBytes - this.#lastBytes;
    return { snapshotBytes, walBytes, leastWalBytes: limits.snapshotLogBytes };
  }

  #volume(): Volume {
    const { store, disk, limits } = this.#options;
    const ownBytes = store.snapshots.all.reduce((sum, { bytes }) => sum + bytes, store.log.bytes);
    return { ...disk.space(), ownBytes, count: limits.snapshotCount };
  }

  #dueByTime(cost: SnapshotCost): string | undefined {
    const { store, clock, limits } = this.#options;
    const sinceMs = clock.monotonicMs() - this.#lastMs;
    if (store.isUsable && this.#peak.hasShrunk) {
      const freedBytes = this.#peak.bytes - liveMemoryBytes(store.engine);
      if (sinceMs >= shrunkPauseMs(cost, freedBytes, this.#lastTookMs))
        return 'the data has shrunk';
    }
    const isTime = sinceMs >= limits.snapshotIntervalMs;
    return limits.snapshotIntervalMs > 0 && isTime ? 'the snapshot interval has passed' : undefined;
  }

  async #try(reason: string, signal: AbortSignal): Promise<void> {
    const { store, clock, logger } = this.#options;
    try {
      await this.#take(reason, signal);
    } catch (error) {
      if (store.hasFailed) throw error;
      logger.error({ error }, 'no snapshot could be taken');
      const message = error instanceof Error ? error.message : String(error);
      this.#failure = { message, atMs: clock.monotonicMs() };
    }
  }

  #take(
    reason: string,
    signal: AbortSignal,
    isForBackup = false,
  ): Promise<SnapshotInfo | undefined> {
    if (this.#taking === undefined) this.#isForBackup = isForBackup;
    this.#taking ??= this.#takeOne(reason, signal).finally(() => {
      this.#taking = undefined;
    });
    return this.#taking;
  }

  async #takeOne(reason: string, signal: AbortSignal): Promise<SnapshotInfo | undefined> {
    const { store, clock, logger, limits, acknowledged } = this.#options;
    const { writtenBytes } = store.log;
    const beganMs = clock.monotonicMs();
    this.#wanted = undefined;
    this.#peak.beginSnapshot();
    await this.#options.makeRoom?.(this.#cost().snapshotBytes);
    const mayGiveWay = (): boolean => this.#isForBackup;
    const taken = await takeSnapshot({ store, clock, acknowledged, limits, signal, mayGiveWay });
    this.#lastMs = beganMs;
    this.#failure = undefined;
    if (taken === undefined) return undefined;
    this.#lastBytes = writtenBytes;
    this.#lastSequence = taken.start.sequence;
    const { name, start, end, bytes } = taken;
    const tookMs = clock.monotonicMs() - beganMs;
    this.#lastTookMs = tookMs;
    this.#peak.completeSnapshot();
    logger.info({ name, start, end, bytes, tookMs, reason }, 'a snapshot was taken');
    await this.#clear();
    return taken;
  }

  /**
   * Removes old snapshots, and the WAL segments that no kept snapshot needs. Deleting gigabytes takes seconds, and writes
   * wait for the store's queue. So snapshots are deleted outside of it, and segments one in each turn.
   */
  async #clear(): Promise<void> {
    const { store, clock, limits, logger } = this.#options;
    const { snapshots } = store;
    // This runs every second, and a task in the queue holds writes back for a sync.
    this.#keepsFiles &&= this.#hasOldFiles;
    if (!this.#hasOldFiles) return;
    await store.exclusively(async () => {
      for (const old of snapshots.all.slice(0, -limits.snapshotCount)) {
        const hasRoom = roomForSnapshots(this.#options.disk) >= this.#cost().snapshotBytes;
        if (!snapshots.isHeld(old.name, clock.monotonicMs(), hasRoom))
          snapshots.remove(old).catch((error: unknown) => store.fail(error));
      }
    });
    await snapshots.removed();
    // This is decided once, because the rest of a WAL is of no use to a follower that has lost its first segment.
    const waitsForFollowers = this.#walBytesAfter(this.#slowest()) <= this.#keptBytesMax();
    let removed = 0;
    while (await store.exclusively(() => this.#trimSegment(waitsForFollowers))) removed += 1;
    if (removed > 0) logger.info({ removed, first: store.log.first }, 'the WAL was trimmed');
  }

  /** Whether there is a snapshot too many, or a WAL segment that every snapshot covers. */
  get #hasOldFiles(): boolean {
    const { store, limits } = this.#options;
    const { all } = store.snapshots;
    if (all.length !== limits.snapshotCount) return all.length > limits.snapshotCount;
    const [, second] = store.log.segments;
    return second !== undefined && second.first <= (all[0]?.start.sequence ?? 0) + 1;
  }

  /** Removes the oldest WAL segment, or returns false if it is still needed. */
  async #trimSegment(waitsForFollowers: boolean): Promise<boolean> {
    const { store, limits } = this.#options;
    const [oldest] = store.snapshots.all;
    this.#keepsFiles = store.snapshots.all.length > limits.snapshotCount;
    // The WAL is not trimmed until `snapshotCount` snapshots exist. Before then, a damaged snapshot may have no older
    // one to fall back on, and recovery would need the whole WAL.
    if (oldest === undefined || store.snapshots.all.length < limits.snapshotCount) return false;
    const needed = waitsForFollowers ? this.#slowest() : Number.POSITIVE_INFINITY;
    this.#keepsFiles ||= needed < oldest.start.sequence;
    const last = store.log.segments[0]?.last ?? 0;
    return (await store.log.trim(Math.min(oldest.start.sequence, needed, last))) > 0;
  }

  isKeptWalLarge(sequence: number): boolean {
    const { snapshots } = this.#options.store;
    const isKept = sequence < (snapshots.all[0]?.start.sequence ?? 0);
    return isKept && this.#walBytesAfter(sequence) > this.#keptBytesMax() / 2;
  }

  #walBytesAfter(sequence: number): number {
    const { segments } = this.#options.store.log;
    return segments.reduce((sum, { last, bytes }) => (last > sequence ? sum + bytes : sum), 0);
  }

  #keptBytesMax(): number {
    const { freeBytes } = this.#options.disk.space();
    const share = Number.isFinite(freeBytes) ? freeBytes * LAGGARD_LOG_SHARE : 0;
    return Math.max(this.#options.limits.laggardLogBytes, share);
  }

  /** Returns the sequence number after which the WAL must be kept for followers. */
  #slowest(): number {
    return this.#options.slowestFollower() ?? Number.POSITIVE_INFINITY;
  }
}
