/**
 * Measures the data volume, and tells whether it is slow or hung.
 *
 * A WAL write is synchronous, so its duration is the disk's. The duration of a sync also includes every delay of the
 * event loop. Syncs are therefore judged by a probe whose wait is counted in timer ticks, of which a busy or paused
 * process gets few. The probe is the same on every member, so their results can be compared.
 */
import type { Clock } from '../foundation/clock.ts';
import { RecentLatency } from './core/recent-latency.ts';
import { type AppendFile, type Disk, PROBE_FILE } from './disk.ts';
import type { LogMode } from './wal/replica-log.ts';

export interface DiskLatencyOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logMode: LogMode;
  /** Returns the sequence number of the first committed row that is waiting for the WAL, if there is one. */
  readonly waitingRow: () => number | undefined;
}

interface Total {
  count: number;
  ms: number;
}

interface Pending {
  readonly startedMs: number;
  /** It is undefined until the wait is being counted. */
  waitedMs?: number;
}

const SLOW_WRITE_MS = 100;
const SLOW_SYNC_MS = 200;
/** With `wal_mode: write`, few requests wait for a sync, so a slow one matters only from this duration. */
const SLOW_BACKGROUND_SYNC_MS = 1000;
/** The first limit applies while the WAL is stuck, and the second while no client waits. */
const HUNG_MS = 3000;
const HUNG_IN_BACKGROUND_MS = 8000;
const PROBE_PERIOD_MS = 8000;
const STEP_MS = 25;

export class DiskLatency {
  /** The disk to use, so that its operations are measured. */
  readonly disk: Disk;
  /** The WAL's writes and syncs since the start. */
  readonly totals = { write: { count: 0, ms: 0 }, sync: { count: 0, ms: 0 } };
  readonly #options: DiskLatencyOptions;
  readonly #writes = new RecentLatency();
  readonly #syncs = new RecentLatency();
  readonly #pending = new Set<Pending>();
  #waitingRow: number | undefined;
  #hungMs = HUNG_IN_BACKGROUND_MS;
  #sampled: Total = { count: 0, ms: 0 };
  #probing: Promise<boolean> | undefined;
  #nextProbeMs: number;
  #slowMs = 0;
  #delaysWrites = false;

  constructor(options: DiskLatencyOptions) {
    this.#options = options;
    const { disk, clock } = options;
    this.#nextProbeMs = clock.monotonicMs() + PROBE_PERIOD_MS;
    this.disk = {
      read: (path) => disk.read(path),
      readPart: (...args) => disk.readPart(...args),
      size: (path) => disk.size(path),
      truncate: (path, size) => disk.truncate(path, size),
      rename: (from, to) => disk.rename(from, to),
      remove: (path) => disk.remove(path),
      list: (folder) => disk.list(folder),
      space: () => disk.space(),
      writeAtomic: (path, bytes) => this.#track(disk.writeAtomic(path, bytes)),
      openAppend: (path) => (path.startsWith('log/') ? this.#openWal(path) : disk.openAppend(path)),
    };
  }

  get isHung(): boolean {
    return [...this.#pending].some(({ waitedMs = 0 }) => waitedMs >= this.#hungMs);
  }

  get isWalStuck(): boolean {
    return this.#hungMs === HUNG_MS && this.isHung;
  }

  /** The latency of a disk that stays slow, and otherwise 0. */
  get slowMs(): number {
    return this.#slowMs;
  }

  /** Whether the disk stays slow in a way that clients notice. */
  get delaysWrites(): boolean {
    return this.#delaysWrites;
  }

  get latestMs(): number {
    const nowMs = this.#options.clock.monotonicMs();
    return Math.max(this.#writes.latestMs(nowMs), this.#syncs.latestMs(nowMs));
  }

  /** The highest of the latest latency, the sustained one, and that of an operation that has not finished. */
  get currentMs(): number {
    const nowMs = this.#options.clock.monotonicMs();
    const waits = [...this.#pending].map(({ waitedMs = 0 }) => waitedMs);
    return Math.max(this.#writes.currentMs(nowMs), this.#syncs.currentMs(nowMs), ...waits);
  }

  /** Call this once a second. */
  sample(): void {
    const nowMs = this.#options.clock.monotonicMs();
    const { write } = this.totals;
    const count = write.count - this.#sampled.count;
    if (count > 0) this.#writes.add((write.ms - this.#sampled.ms) / count, nowMs);
    this.#sampled = { ...write };
    for (const pending of this.#pending) {
      if (nowMs - pending.startedMs >= SLOW_SYNC_MS) void this.#countWait(pending);
    }
    if (nowMs >= this.#nextProbeMs) void this.probe();
    const row = this.#options.waitingRow();
    this.#hungMs = row !== undefined && row === this.#waitingRow ? HUNG_MS : HUNG_IN_BACKGROUND_MS;
    this.#waitingRow = row;
    this.#judge(nowMs);
  }

  /** Measures a sync now. Returns false if it fails, and does not return while the disk hangs. */
  probe(): Promise<boolean> {
    this.#probing ??= this.#probe()
      .then(
        () => true,
        () => false,
      )
      .finally(() => {
        this.#probing = undefined;
      });
    return this.#probing;
  }

  /** Truncating updates the file's inode. Unlike a write, it needs no free space and cannot block the event loop. */
  async #probe(): Promise<void> {
    const { disk, clock } = this.#options;
    this.#nextProbeMs = clock.monotonicMs() + PROBE_PERIOD_MS;
    if ((await this.#track(disk.size(PROBE_FILE))) === undefined)
      await (await this.#track(disk.openAppend(PROBE_FILE))).close();
    const pending: Pending = { startedMs: clock.monotonicMs() };
    this.#pending.add(pending);
    void this.#countWait(pending);
    await disk.truncate(PROBE_FILE, 0).finally(() => this.#pending.delete(pending));
    const nowMs = clock.monotonicMs();
    this.#syncs.add(pending.waitedMs ?? 0, nowMs);
    if (this.#syncs.currentMs(nowMs) >= SLOW_SYNC_MS / 2) this.#nextProbeMs = nowMs;
  }

  #judge(nowMs: number): void {
    const [writeMs, syncMs] = [this.#writes.sustainedMs(nowMs), this.#syncs.sustainedMs(nowMs)];
    // A verdict lasts until the latency is half its limit, so that a disk near the limit does not keep changing it.
    const exceeds = (syncLimitMs: number, didBefore: boolean): boolean =>
      Math.max(writeMs / SLOW_WRITE_MS, syncMs / syncLimitMs) >= (didBefore ? 0.5 : 1);
    const noticedMs = this.#options.logMode === 'fsync' ? SLOW_SYNC_MS : SLOW_BACKGROUND_SYNC_MS;
    this.#delaysWrites = exceeds(noticedMs, this.#delaysWrites);
    this.#slowMs = exceeds(SLOW_SYNC_MS, this.#slowMs > 0) ? Math.max(writeMs, syncMs) : 0;
  }

  async #countWait(pending: Pending): Promise<void> {
    if (pending.waitedMs !== undefined) return;
    pending.waitedMs = 0;
    while (this.#pending.has(pending) && pending.waitedMs < HUNG_IN_BACKGROUND_MS) {
      const stepMs = Math.max(STEP_MS, Math.round(pending.waitedMs / 8));
      await this.#options.clock.sleep(stepMs);
      pending.waitedMs += stepMs;
    }
  }

  #track<T>(work: Promise<T>): Promise<T> {
    const pending = { startedMs: this.#options.clock.monotonicMs() };
    this.#pending.add(pending);
    return work.finally(() => this.#pending.delete(pending));
  }

  async #openWal(path: string): Promise<AppendFile> {
    const { disk, clock } = this.#options;
    const file = await this.#track(disk.openAppend(path));
    const record = (total: Total, startedMs: number): void => {
      const ms = clock.monotonicMs() - startedMs;
      total.count++;
      total.ms += ms;
      if (ms >= SLOW_SYNC_MS) this.#nextProbeMs = startedMs;
    };
    return {
      write: (bytes) => {
        const startedMs = clock.monotonicMs();
        file.write(bytes);
        record(this.totals.write, startedMs);
      },
      allocate: (size) => file.allocate?.(size),
      sync: async () => {
        const startedMs = clock.monotonicMs();
        await this.#track(file.sync());
        record(this.totals.sync, startedMs);
      },
      close: () => this.#track(file.close()),
    };
  }
}
