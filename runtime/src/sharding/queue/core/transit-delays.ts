/**
 * Estimates how long a call was under way, which includes its time in socket buffers while the storage was blocked.
 *
 * The clocks of sender and receiver have an unknown offset. The fastest recent call of a sender reveals that offset, and
 * any other call was delayed by at least as much as it was slower than that one.
 */

/** The offset is allowed to grow at this rate, so that clocks of different speeds never look like a delay. */
const DRIFT = 0.1;
/** An offset is kept for one or two such periods of traffic. The route from a sender can become slower. */
const PERIOD_MS = 1000;
const SENDERS_MAX = 1000;

interface Offsets {
  current: number;
  previous: number;
  sinceMs: number;
}

export class TransitDelays {
  readonly #senders = new Map<number, Offsets>();

  /** Returns a lower bound of the delay of a call that left `sender` at `sentMs` on the sender's clock. */
  of(sender: number, sentMs: number, nowMs: number): number {
    const offset = (1 - DRIFT) * nowMs - sentMs;
    const known = this.#senders.get(sender);
    if (known === undefined) {
      if (this.#senders.size >= SENDERS_MAX) this.#senders.clear();
      this.#senders.set(sender, { current: offset, previous: offset, sinceMs: nowMs });
      return 0;
    }
    if (nowMs - known.sinceMs >= PERIOD_MS) {
      known.previous = known.current;
      known.current = offset;
      known.sinceMs = nowMs;
    } else if (offset < known.current) known.current = offset;
    return offset - Math.min(known.current, known.previous);
  }
}
