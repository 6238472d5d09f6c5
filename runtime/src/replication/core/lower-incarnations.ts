/**
 * Tells a delayed message from that of a member whose WAL incarnation went back with its volume. A leader must ignore
 * the first kind. If it ignored the second, that member could not get in sync for the rest of the term.
 */
import type { Seat } from '../../contract/provider-records.ts';

/** Only a running process keeps sending for this long, while the one with the higher incarnation sends nothing. */
const PERSISTENT_MS = 10_000;

export class LowerIncarnations {
  readonly #sinceMs = new Map<string, number>();

  /** Returns whether to ignore a message from `seat`. Call it for every message. */
  isOutdated(seat: Seat, highestKnown: number, nowMs: number): boolean {
    if (seat.incarnation >= highestKnown) {
      this.#sinceMs.delete(seat.uuid);
      return false;
    }
    const sinceMs = this.#sinceMs.get(seat.uuid) ?? nowMs;
    this.#sinceMs.set(seat.uuid, sinceMs);
    return nowMs - sinceMs < PERSISTENT_MS;
  }
}
