/**
 * Knows what each bucket of a leader costs: the bytes of the application's rows in memory and on disk, and its load.
 *
 * The storage engine has the sizes of whole spaces at no cost, and those decide whether anything has to move. Buckets are
 * measured only when the rebalancer asks, by reading their rows in short slices. The result is kept while the spaces keep
 * their size, and is refreshed so rarely that this takes at most 0.5 % of the time.
 */
import type { Amounts } from '../../contract/sharding.ts';
import { within } from '../../foundation/async/within.ts';
import type { Clock } from '../../foundation/clock.ts';
import type {
  SizeCursor,
  SizeSlice,
  StoredBytes,
} from '../../storage/core/memory/buckets/bucket-sizes.ts';
import type { BucketTable } from '../../storage/core/memory/buckets/bucket-table.ts';
import type { CostReport } from '../core/cost-report.ts';
import { BucketLoads, LOAD_PERIOD_MS } from './bucket-loads.ts';

export interface SizeSource {
  /** Returns the size of all sharded spaces of the application. */
  total(): StoredBytes;
  /** Measures the next slice of these buckets, whose ids are in ascending order. */
  measure(ids: readonly number[], within: SizeCursor['within']): Promise<SizeSlice<StoredBytes>>;
}

export interface BucketCostsOptions {
  readonly clock: Clock;
  readonly storage: { readonly buckets: BucketTable; readonly isWritable: boolean };
  /** Default: no bucket has rows. */
  readonly sizes?: SizeSource;
}

interface Scan {
  readonly sizes: Map<number, StoredBytes>;
  readonly endedMs: number;
  readonly readMs: number;
}

/** A scan is repeated no sooner than after this many times its own run time. */
const REST_FACTOR = { usual: 200, fresh: 20 };
const REST_MS_MIN = 5000;
/** A scan stays valid while it explains the size of the spaces to within this share, but for an hour at most. */
const DRIFT = 0.01;
const DRIFT_BYTES_MIN = 16_384;
const AGE_MS_MAX = 3_600_000;
/** A scan pauses for this many times the duration of each slice. */
const PAUSE_FACTOR = 3;
/** How long a request waits for a scan that it has started. It is well below the timeout of the rebalancer's calls. */
const WAIT_MS = 700;
/** How many buckets one slice may cover. */
const SLICE_BUCKETS = 250;
const NOTHING: StoredBytes = { memory: 0, disk: 0 };

export class BucketCosts {
  readonly loads: BucketLoads;
  readonly #options: BucketCostsOptions;
  readonly #arrivedMs = new Map<number, number>();
  #scan: Scan | undefined;
  #isScanning = false;
  #isLeader = false;

  constructor(options: BucketCostsOptions) {
    this.#options = options;
    this.loads = new BucketLoads(options.clock);
  }

  leadershipChanged(): void {
    const { isWritable } = this.#options.storage;
    if (isWritable && !this.#isLeader) {
      this.loads.restart();
      this.#scan = undefined;
    }
    this.#isLeader = isWritable;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    while (!signal.aborted) {
      await clock.sleep(LOAD_PERIOD_MS, signal).catch(() => undefined);
      this.loads.advance();
    }
  }

  /** Records that buckets are on their way here, with the load that each had at its source. */
  arrive(ids: readonly number[], loads: readonly number[] = []): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [at, id] of ids.entries()) {
      this.#scan?.sizes.delete(id);
      this.#arrivedMs.set(id, nowMs);
      this.loads.arrived(id, loads[at] ?? 0);
    }
  }

  /** The sizes include buckets that are arriving, or have left and are not deleted yet. */
  totals(): StoredBytes & Partial<Amounts> {
    const bytes = this.#total();
    const loads = this.loads.of(this.#owned());
    return loads === undefined ? bytes : { ...bytes, load: loads.reduce((a, b) => a + b, 0) };
  }

  /**
   * Starts a scan if one is due, and waits briefly for it. Returns false if `list` would lack buckets, or if `isFresh` is
   * set and the sizes may have changed.
   */
  async prepare(isFresh: boolean): Promise<boolean> {
    const { clock, sizes } = this.#options;
    if (sizes === undefined) return true;
    const isDue = (): boolean => this.#isOld(REST_FACTOR[isFresh ? 'fresh' : 'usual']);
    if (!this.#isScanning && (isDue() || this.#missing().length > 0)) {
      this.#isScanning = true;
      const scan = isDue() ? this.#scanAll(sizes) : this.#scanMissing(sizes);
      await within(
        clock,
        WAIT_MS,
        // A scan fails if the storage is being replaced. The next request starts another.
        scan.catch(() => undefined).finally(() => (this.#isScanning = false)),
      );
    }
    return this.#missing().length === 0 && !(isFresh && isDue());
  }

  list(recentMs: number): Pick<CostReport, 'ids' | 'arrived' | keyof Amounts> {
    const sinceMs = this.#options.clock.monotonicMs() - recentMs;
    const ids = this.#owned();
    const sizes = ids.map((id) => this.#scan?.sizes.get(id) ?? NOTHING);
    return {
      ids: [...ids],
      arrived: ids.filter((id) => (this.#arrivedMs.get(id) ?? sinceMs) > sinceMs),
      memory: sizes.map(({ memory }) => memory),
      disk: sizes.map(({ disk }) => disk),
      load: this.loads.of(ids) ?? ids.map(() => 0),
    };
  }

  #total(): StoredBytes {
    return this.#options.sizes?.total() ?? NOTHING;
  }

  #owned(): readonly number[] {
    return this.#options.storage.buckets.idsOf('active', 'pinned', 'sending');
  }

  #missing(): readonly number[] {
    return this.#owned().filter((id) => this.#scan?.sizes.has(id) !== true);
  }

  #isOld(restFactor: number): boolean {
    if (this.#scan === undefined) return true;
    const { sizes, endedMs, readMs } = this.#scan;
    const ageMs = this.#options.clock.monotonicMs() - endedMs;
    if (ageMs < Math.max(REST_MS_MIN, restFactor * readMs)) return false;
    const now = this.#total();
    const owned = this.#owned();
    const hasDrifted = (kind: keyof StoredBytes): boolean => {
      const measured = owned.reduce((sum, id) => sum + (sizes.get(id)?.[kind] ?? 0), 0);
      return Math.abs(now[kind] - measured) > Math.max(DRIFT * measured, DRIFT_BYTES_MIN);
    };
    return ageMs > AGE_MS_MAX || hasDrifted('memory') || hasDrifted('disk');
  }

  async #scanAll(source: SizeSource): Promise<void> {
    const sizes = new Map<number, StoredBytes>();
    const readMs = await this.#read(source, this.#owned(), sizes);
    this.#scan = { sizes, readMs, endedMs: this.#options.clock.monotonicMs() };
    await this.#scanMissing(source);
  }

  /** Measures the buckets that have arrived since the last scan, and those that arrive meanwhile. */
  async #scanMissing(source: SizeSource): Promise<void> {
    for (let ids = this.#missing(); ids.length > 0 && this.#scan; ids = this.#missing())
      await this.#read(source, ids, this.#scan.sizes);
  }

  /** Returns the time that the reading took, without its pauses. */
  async #read(
    source: SizeSource,
    ids: readonly number[],
    into: Map<number, StoredBytes>,
  ): Promise<number> {
    const { clock, storage } = this.#options;
    let readMs = 0;
    let cursor: SizeCursor['within'];
    let begun = NOTHING;
    for (let at = 0; at < ids.length && storage.isWritable;) {
      const beganMs = clock.monotonicMs();
      const { sizes, next } = await source.measure(ids.slice(at, at + SLICE_BUCKETS), cursor);
      cursor = next?.within;
      for (const { id, memory, disk } of sizes) {
        const size = { memory: begun.memory + memory, disk: begun.disk + disk };
        const isPart = cursor !== undefined && id === next?.bucketId;
        begun = isPart ? size : NOTHING;
        if (!isPart) into.set(ids[at++] as number, size);
      }
      const sliceMs = clock.monotonicMs() - beganMs;
      readMs += sliceMs;
      if (at < ids.length) await clock.sleep(Math.max(1, PAUSE_FACTOR * sliceMs));
    }
    if (!storage.isWritable) throw new Error('this instance is no longer the leader');
    return readMs;
  }
}
