/** The data that the main loop shares with the thread that renews a lease. */
import type { MessagePort } from 'node:worker_threads';
import type { StateProviderConfig } from '../../../contract/cluster-config.ts';
import type { Position } from '../../../contract/instance-status.ts';
import type { RenewalTarget } from '../lease-renewals.ts';

export interface ThreadData {
  readonly target: RenewalTarget;
  readonly provider: StateProviderConfig;
  readonly tlsDir: string | undefined;
  /** The known IP addresses of the state provider when the thread starts. */
  readonly addresses?: Readonly<Record<string, string>> | undefined;
  readonly memory: SharedArrayBuffer;
  /** The main thread's `watchWords`. */
  readonly words: Int32Array;
  /**
   * The channel on which the main loop sends the lease state to the thread, and the thread reports its renewals back.
   */
  readonly port: MessagePort;
  /**
   * The main loop's monotonic clock reading at the moment when `process.hrtime` was 0. Both threads share `hrtime`, so
   * the renewal thread uses this offset to compute the same times as the main loop.
   */
  readonly clockStartMs: number;
}

const PERMITTED_AT = 0;
const PUBLISHED_AT = 2;
const STOPPED_AT = 3;
/** These two, like `PERMITTED_AT`, are indexes of 64-bit words. */
const TERM_AT = 2;
const SEQUENCE_AT = 3;
const BYTES = 32;

/**
 * The memory that the main loop shares with the lease renewal thread. Each sees the other's writes at once, without
 * waiting for a message on a busy event loop.
 */
export class ThreadMemory {
  readonly buffer: SharedArrayBuffer;
  readonly #longs: BigInt64Array;
  readonly #words: Int32Array;

  constructor(buffer = new SharedArrayBuffer(BYTES)) {
    this.buffer = buffer;
    this.#longs = new BigInt64Array(buffer);
    this.#words = new Int32Array(buffer);
  }

  /** The number of updates that the thread has published. */
  get published(): number {
    return Atomics.load(this.#words, PUBLISHED_AT);
  }

  countNews(): void {
    Atomics.add(this.#words, PUBLISHED_AT, 1);
  }

  /** The time until which the thread may send renewals, or -Infinity once it has been stopped. */
  get permittedUntilMs(): number {
    if (Atomics.load(this.#words, STOPPED_AT) !== 0) return Number.NEGATIVE_INFINITY;
    return Number(Atomics.load(this.#longs, PERMITTED_AT)) / 1000;
  }

  permit(untilMs: number): void {
    Atomics.store(this.#longs, PERMITTED_AT, BigInt(Math.floor(untilMs * 1000)));
  }

  /**
   * The acknowledged position. The term is written last and read first, so a concurrent read can only combine an older
   * term with a newer sequence number. Such a position is lower than the new one, and therefore safe.
   */
  get acknowledged(): Position | undefined {
    const term = Number(Atomics.load(this.#longs, TERM_AT));
    const sequence = Number(Atomics.load(this.#longs, SEQUENCE_AT));
    return term === 0 ? undefined : { term, sequence };
  }

  set acknowledged(position: Position | undefined) {
    Atomics.store(this.#longs, SEQUENCE_AT, BigInt(position?.sequence ?? 0));
    Atomics.store(this.#longs, TERM_AT, BigInt(position?.term ?? 0));
  }

  stop(): void {
    Atomics.store(this.#words, STOPPED_AT, 1);
  }
}
