/**
 * Counts a router's unanswered calls by bucket, so that a call does not overtake an earlier one by a shorter path. The
 * fast path of crud bypasses the storage's queue, and a call to the router's own storage bypasses the connection.
 */

/** Buckets may share a counter. That only sends a call along the longer path. */
const SLOTS = 2 ** 15;

class BucketCounts {
  readonly #counts = new Int32Array(SLOTS);

  has(bucketId: number): boolean {
    return this.#counts[bucketId & (SLOTS - 1)] !== 0;
  }

  add(bucketId: number, change: 1 | -1): void {
    const slot = bucketId & (SLOTS - 1);
    this.#counts[slot] = (this.#counts[slot] as number) + change;
  }
}

export class CallsInFlight {
  /** The calls that may be waiting for their turn. Diverted calls are left out, or a busy key would never return to the fast path. */
  readonly queued: BucketCounts = new BucketCounts();
  /** The calls that use a peer connection, on either path. */
  readonly sent: BucketCounts = new BucketCounts();
}
