/** The data that the main loop shares with the thread that renews a lease. */
import type { MessagePort } from 'node:worker_threads';
import type { StateProviderConfig } from '../../../contract/cluster-config.ts';
import type { RenewalTarget } from '../lease-renewals.ts';

export interface ThreadData {
  readonly target: RenewalTarget;
  readonly provider: StateProviderConfig;
  readonly tlsDir: string | undefined;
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
const BYTES = 16;

/**
 * The memory that the main loop shares with the lease renewal thread. Each sees the other's writes at once, without
 * waiting for a message on a busy event loop.
 */
export class ThreadMemory {
  readonly buffer: SharedArrayBuffer;
  readonly #times: BigInt64Array;
  readonly #words: Int32Array;

  constructor(buffer = new SharedArrayBuffer(BYTES)) {
    this.buffer = buffer;
    this.#times = new BigInt64Array(buffer);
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
    return Number(Atomics.load(this.#times, PERMITTED_AT)) / 1000;
  }

  permit(untilMs: number): void {
    Atomics.store(this.#times, PERMITTED_AT, BigInt(Math.floor(untilMs * 1000)));
  }

  stop(): void {
    Atomics.store(this.#words, STOPPED_AT, 1);
  }
}
