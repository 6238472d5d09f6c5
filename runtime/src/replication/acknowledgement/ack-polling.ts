/**
 * Decides when a leader polls for its followers' acknowledgement instead of sleeping.
 *
 * Putting a core to sleep and waking it costs about as much as a nearby follower takes to respond. Polling for such a
 * follower therefore shortens a lone commit, for little CPU time. For a distant, busy or syncing follower it would only
 * waste the core. So the leader times acknowledgements whether or not it polls, and polls only while nearly all are quick.
 */
import type { EventPoller } from '../../foundation/event-poller.ts';

/** An acknowledgement is quick if it takes no longer than this. It is also the longest poll. */
export const QUICK_MS = 0.2;
/** A quick acknowledgement earns one point of credit, and a slow one costs this many. */
const SLOW_COST = 8;
const CREDIT_NEEDED = 32;
const CREDIT_MAX = 64;

export class AckPolling {
  readonly #poller: EventPoller;
  readonly #nowMs: () => number;
  /** The row whose acknowledgement is being timed, or 0. */
  #awaited = 0;
  #sinceMs = 0;
  #credit = 0;

  constructor(poller: EventPoller, nowMs: () => number) {
    this.#poller = poller;
    this.#nowMs = nowMs;
  }

  /** Takes the last row in the leader's WAL and the last one whose reply may be sent, whenever either may have changed. */
  update(logged: number, answered: number): void {
    if (answered < this.#awaited) return;
    if (this.#awaited > 0) this.#acknowledged();
    if (answered >= logged) return;
    this.#awaited = logged;
    this.#sinceMs = this.#nowMs();
    if (this.#credit >= CREDIT_NEEDED) this.#poller.start(QUICK_MS);
  }

  #acknowledged(): void {
    const change = this.#nowMs() - this.#sinceMs <= QUICK_MS ? 1 : -SLOW_COST;
    this.#credit = Math.max(0, Math.min(CREDIT_MAX, this.#credit + change));
    this.#awaited = 0;
    this.#poller.stop();
  }
}
