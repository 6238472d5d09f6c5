/**
 * Lets functions that read all buckets of a replica set come to an end: an answer during which buckets came or went does not
 * count, and buckets may move for hours. One that writes to all buckets does not even begin while some are on their way.
 *
 * Short ones are just asked again. While a long one runs, or was in vain a moment ago and is about to come again, no other
 * move begins; but moves get their turn too. Time is passed in.
 */

/** A function that takes longer would hardly ever end between two moves. */
const LONG_MS = 10;
/** So soon whoever was in vain asks again. */
const AGAIN_MS = 100;
/** And so soon whoever is to write everywhere, who asks all replica sets anew each time. */
const WRITE_AGAIN_MS = 500;
/** Of so much time … */
const ROUND_MS = 6000;
/** … moves have the rest, whoever reads. */
const READERS_MS = 5000;

export class MoveTurns {
  readonly #beganMs = new Set<{ readonly atMs: number }>();
  #againUntilMs = Number.NEGATIVE_INFINITY;
  #waitingSinceMs: number | undefined;
  #freeSinceMs: number | undefined;

  /** A function begins; gives what is to be called at its end. */
  begin(atMs: number): (nowMs: number, wasInVain: boolean) => void {
    const running = { atMs };
    this.#beganMs.add(running);
    return (nowMs, wasInVain) => {
      this.#beganMs.delete(running);
      if (wasInVain && nowMs - atMs >= LONG_MS) this.#comesAgain(nowMs + AGAIN_MS);
    };
  }

  /** A function that writes to all buckets could not begin: some were on their way, here or elsewhere. */
  wroteInVain(nowMs: number): void {
    this.#comesAgain(nowMs + WRITE_AGAIN_MS);
  }

  #comesAgain(untilMs: number): void {
    this.#againUntilMs = Math.max(this.#againUntilMs, untilMs);
  }

  mayMove(nowMs: number): boolean {
    const [oldest] = this.#beganMs;
    const isLong = oldest !== undefined && nowMs - oldest.atMs >= LONG_MS;
    // A moment between two functions is no turn yet.
    if (nowMs - (this.#freeSinceMs ?? nowMs) >= ROUND_MS - READERS_MS)
      this.#waitingSinceMs = undefined;
    if (!isLong && nowMs >= this.#againUntilMs) {
      this.#freeSinceMs ??= nowMs;
      return true;
    }
    this.#freeSinceMs = undefined;
    this.#waitingSinceMs ??= nowMs;
    return (nowMs - this.#waitingSinceMs) % ROUND_MS >= READERS_MS;
  }
}
