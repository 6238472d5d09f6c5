/**
 * Rereads an instance's snapshots, WAL and disk spaces in the background, so that damage is repaired before a restart, a
 * follower or a backup needs the file. A file that another reader has failed on is reread at once.
 *
 * A file may be removed or replaced while it is reread. A fault therefore counts only if the file is still current.
 */

import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import { within } from '../../foundation/async/within.ts';
import { backoffMs } from '../../foundation/backoff.ts';
import type { FileChecker } from '../../replication/storage-copies.ts';
import { RowDamageError } from '../../storage/core/disk/entry-checksum.ts';
import type { Disk } from '../../storage/disk.ts';
import type { SnapshotInfo } from '../../storage/snapshot/snapshot-files.ts';
import type { Batch } from '../../storage/wal/core/log-format.ts';
import type { LentBatch } from './borrow-wal.ts';
import { type DamagedFile, FileReplacer, type FileReplacerOptions } from './file-replacer.ts';
import { type Pace, rereadRows, rereadSegment, rereadSnapshot } from './reread.ts';

export interface ScrubberOptions extends Omit<FileReplacerOptions, 'check' | 'borrowFailedMs'> {
  readonly disk: Disk;
  /** Returns the batches after a row from another member whose WAL ends in this term, or none. */
  readonly borrowWal?: ((term: number, after: number) => Promise<readonly LentBatch[]>) | undefined;
}

export interface Rereading {
  readonly bytes: number;
  readonly damaged: readonly (DamagedFile & { readonly isReplaced: boolean })[];
}

/** Rereading pauses after this much work. A checksum takes as much CPU time as many bytes, so both are limited. */
const SLICE = { bytes: 1024 * 1024, checksums: 2048 };
/** With this pause, a day covers up to 42 GiB. Disk spaces are on the disk three times: in SQLite and in two snapshots. */
const SLOW_PAUSE_MS = 2000;
const REST_MS = 60_000;
/** The delay between attempts to replace a file doubles after each failure, because each one writes a snapshot. */
const RETRY = { firstMs: 5000, maxMs: 600_000 };
/** A snapshot waits for its rows to be acknowledged, which may never happen. */
const REPLACE_MS = 60_000;

export class Scrubber implements FileChecker {
  readonly #options: ScrubberOptions;
  readonly #replacer: FileReplacer;
  readonly #replacing = new Exclusive();
  readonly #toRepair: WakeUp;
  readonly #suspects = new Set<string>();
  #failure: string | undefined;
  #borrowFailedAtMs: number | undefined;

  constructor(options: ScrubberOptions) {
    const { clock, store } = options;
    this.#options = options;
    this.#toRepair = new WakeUp(clock);
    this.#replacer = new FileReplacer({
      ...options,
      check: async (snapshot, signal) => {
        await this.#checkSnapshot(snapshot, this.#pace(0, signal));
      },
      borrowFailedMs: () => clock.monotonicMs() - (this.#borrowFailedAtMs ?? clock.monotonicMs()),
    });
    store.onUnreadableWal = (path, after) => this.#borrow(path, after);
  }

  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.#rereadSlowly(signal), this.#repair(signal)]);
  }

  /** Has a snapshot or a WAL segment reread soon, at full speed. */
  suspect(path: string): void {
    this.#suspects.add(path);
    this.#toRepair.wake();
  }

  /** Rereads everything at full speed, and replaces what is damaged. A damaged disk space restarts the instance. */
  async rereadAll(signal: AbortSignal): Promise<Rereading> {
    const { store, clock } = this.#options;
    store.usableEngine();
    const fast = this.#pace(0, signal);
    let bytes = 0;
    const known = this.#replacer.unreplaced;
    const found = await this.#reread((read, checksums) => {
      bytes += read;
      return fast(read, checksums);
    });
    await within(clock, REPLACE_MS, this.#replace(signal));
    const left = new Set(this.#replacer.unreplaced.map(({ file }) => file));
    const damaged = [...known, ...found].map((one) => ({
      ...one,
      isReplaced: !store.hasFailed && !left.has(one.file),
    }));
    return { bytes, damaged };
  }

  issues(): readonly RaisedIssue[] {
    const failure = this.#failure;
    const state =
      failure === undefined
        ? 'The instance is replacing it with a new snapshot.'
        : `No snapshot could replace it yet: ${failure}. Check the disk and its free space; the snapshot is retried.`;
    const level = failure === undefined ? 'warning' : 'critical';
    return this.#replacer.unreplaced.map(({ file, reason }) =>
      raise(level, 'damaged-file', `The file ${file} is damaged: ${reason}. ${state}`),
    );
  }

  async #rereadSlowly(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#options;
    while (!store.hasFailed) {
      await clock.sleep(REST_MS, signal);
      await this.#tolerate(this.#reread(this.#pace(SLOW_PAUSE_MS, signal)), signal);
    }
  }

  async #repair(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#options;
    let retries = 0;
    while (!signal.aborted && !store.hasFailed) {
      for (const path of [...this.#suspects]) {
        await this.#tolerate(this.#check(path, this.#pace(0, signal)), signal);
        this.#suspects.delete(path);
      }
      await this.#replace(signal);
      if (this.#failure === undefined) {
        retries = 0;
        const restMs = this.#replacer.hasWork ? RETRY.firstMs : Number.POSITIVE_INFINITY;
        await this.#toRepair.sleep(restMs, signal);
      } else {
        await clock.sleep(backoffMs(RETRY, retries++), signal);
      }
    }
  }

  async #replace(signal: AbortSignal): Promise<void> {
    try {
      await this.#replacing.run(() => this.#replacer.replace(signal));
      this.#failure = undefined;
      if (!this.#replacer.hasWork) this.#borrowFailedAtMs = undefined;
    } catch (error) {
      if (signal.aborted) return;
      this.#options.logger.warn({ error }, 'a damaged file could not be replaced');
      this.#failure = error instanceof Error ? error.message : String(error);
    }
  }

  async #tolerate(reading: Promise<unknown>, signal: AbortSignal): Promise<void> {
    await reading.catch((error: unknown) => {
      if (!signal.aborted) this.#options.logger.warn({ error }, 'the files could not be reread');
    });
  }

  /** Returns the damage that was not known before. */
  async #reread(pace: Pace): Promise<readonly DamagedFile[]> {
    const { store } = this.#options;
    const found: DamagedFile[] = [];
    // The newest files come first, because a restart needs them. Each list is made when its turn comes.
    for (const list of [() => store.snapshots.all, () => store.log.segments]) {
      for (const { path } of list().toReversed()) {
        const reason = await this.#check(path, pace);
        if (reason !== undefined) found.push({ file: path, reason });
      }
    }
    try {
      await rereadRows(
        () => (store.isUsable ? store.engine.disk?.stored.store : undefined),
        pace,
        this.#options.clock,
      );
    } catch (error) {
      if (!(error instanceof RowDamageError)) throw error;
      store.fail(error);
      found.push({ file: 'disk-rows', reason: error.reason });
    }
    return found;
  }

  #check(path: string, pace: Pace): Promise<string | undefined> {
    const snapshot = this.#options.store.snapshots.all.find((one) => one.path === path);
    return snapshot ? this.#checkSnapshot(snapshot, pace) : this.#checkSegment(path, pace);
  }

  async #checkSnapshot(snapshot: SnapshotInfo, pace: Pace): Promise<string | undefined> {
    const { store, disk } = this.#options;
    const reason = await rereadSnapshot(disk, snapshot.path, pace);
    if (reason === undefined) return undefined;
    return store.exclusively(async () => {
      if (!store.snapshots.all.includes(snapshot)) return undefined;
      store.snapshots.condemn(snapshot.path, reason);
      return this.#found(snapshot.path, reason);
    });
  }

  async #checkSegment(path: string, pace: Pace): Promise<string | undefined> {
    const { store, disk } = this.#options;
    const { generation, segment } = await store.exclusively(async () => ({
      generation: store.generation,
      segment: store.log.segments.find((one) => one.path === path),
    }));
    if (segment === undefined || segment.damage !== undefined) return undefined;
    const reason = await rereadSegment(disk, segment, pace);
    if (reason === undefined) return undefined;
    return store.exclusively(async () => {
      const isCurrent = store.generation === generation && store.log.condemn(path, reason);
      return isCurrent ? this.#found(path, reason) : undefined;
    });
  }

  #found(file: string, reason: string): string {
    this.#options.logger.warn({ file, reason }, 'a file is damaged');
    this.#replacer.distrustCover();
    this.#toRepair.wake();
    return reason;
  }

  /** Fetches rows that this leader's WAL cannot supply. A WAL that ends in this leader's term is a prefix of its own. */
  async #borrow(path: string, after: number): Promise<readonly Batch[] | undefined> {
    const { store, clock, borrowWal } = this.#options;
    this.suspect(path);
    const { generation } = store;
    const batches = (await borrowWal?.(store.end.term, after)) ?? [];
    const fits = batches[0]?.firstSequence === after + 1 && store.generation === generation;
    this.#borrowFailedAtMs = fits ? undefined : (this.#borrowFailedAtMs ?? clock.monotonicMs());
    if (!fits) return undefined;
    return batches.map((batch) => ({ ...batch, term: store.history.at(batch.firstSequence).term }));
  }

  #pace(pauseMs: number, signal: AbortSignal): Pace {
    let share = 0;
    return async (bytes, checksums) => {
      share += Math.max(bytes / SLICE.bytes, checksums / SLICE.checksums);
      const slices = Math.floor(share);
      share -= slices;
      if (slices > 0) await this.#options.clock.sleep(slices * pauseMs, signal);
    };
  }
}
