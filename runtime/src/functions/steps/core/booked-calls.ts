/**
 * Remembers which calls the line of some bucket has booked, so that they are known again when their routers repeat them.
 * A call keeps its deadline, which therefore names it. Two calls that share one only let a call skip its booking.
 */

interface Call {
  readonly bucketId: number;
  readonly deadline: number;
}

export class BookedCalls {
  readonly #untilMs = new Map<string, number>();

  has({ bucketId, deadline }: Call): boolean {
    return this.#untilMs.size > 0 && this.#untilMs.has(`${bucketId} ${deadline}`);
  }

  add({ bucketId, deadline }: Call, untilMs: number, nowMs: number): void {
    for (const [key, endMs] of this.#untilMs) {
      if (endMs > nowMs) break;
      this.#untilMs.delete(key);
    }
    this.#untilMs.set(`${bucketId} ${deadline}`, untilMs);
  }
}
