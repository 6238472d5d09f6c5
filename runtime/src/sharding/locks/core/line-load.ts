/**
 * Estimates how long the line of one bucket takes, and decides whom it admits.
 *
 * A call that cannot end before its deadline is rejected at once. A step must not wait long in the line, because its
 * mutation keeps its own bucket reserved meanwhile. It is *booked* instead: its mutation releases everything, and returns
 * shortly before its turn. A burst therefore waits for as long as its deadlines allow. Under a lasting overload only
 * short waits are admitted, so that callers with short timeouts have the same chance as others.
 */

export interface Applicant {
  /** How long the caller can still wait. */
  readonly leftMs: number;
  /** How long a step can stay in the line. It is 0 if the step must give way. Other calls stay until their deadline. */
  readonly stayMs?: number;
  /** Whether the call has been booked before. */
  readonly isBooked?: boolean;
}

export type Admission =
  | { readonly kind: 'wait' }
  | { readonly kind: 'return'; readonly afterMs: number }
  | { readonly kind: 'reject'; readonly waitMs: number };

/** A wait of this length, or of two turns, is always admitted. It keeps a busy bucket from running idle. */
export const SHORT_WAIT_MS = 200;
/** The overload counts as lasting once a call is rejected for a wait of this length, and until none is for a second. */
const LONG_WAIT_MS = 5000;
const CALM_MS = 1000;
const SAMPLES = 16;
const WAIT: Admission = { kind: 'wait' };

export class LineLoad {
  /** For how long a waiter that takes the bucket keeps the next one waiting. It is 0 until that is known. */
  turnMs = 0;
  readonly #samples: number[] = [];
  /** The number of waiters of each function. */
  readonly #waiting = new Map<string, number>();
  /** The functions whose last waiter has taken the bucket. The others need next to no time. */
  readonly #takers = new Set<string>();
  #takenMs: number | undefined;
  /** When the last booked call will have had its turn. */
  #bookedUntilMs = Number.NEGATIVE_INFINITY;
  #overloadedUntilMs = Number.NEGATIVE_INFINITY;

  /** Whether nothing is lost by forgetting this estimate, once the bucket is free. */
  isIdle(nowMs: number): boolean {
    return nowMs >= Math.max(this.#bookedUntilMs, this.#overloadedUntilMs);
  }

  count(fn: string, change: 1 | -1): void {
    this.#waiting.set(fn, (this.#waiting.get(fn) ?? 0) + change);
  }

  /** Records that a waiter has got the free bucket, and whether it has taken it. */
  served(fn: string, hasTaken: boolean, nowMs: number): void {
    if (this.#takenMs !== undefined) this.#sample(nowMs - this.#takenMs);
    this.#takenMs = hasTaken ? nowMs : undefined;
    if (hasTaken) this.#takers.add(fn);
    else this.#takers.delete(fn);
  }

  /** Records that a new line has formed. The time since the last waiter started is not that of a turn. */
  formed(): void {
    this.#takenMs = undefined;
  }

  admit({ leftMs, stayMs, isBooked = false }: Applicant, nowMs: number): Admission {
    const lineMs = this.#lineMs();
    const mustStay = stayMs === undefined || (stayMs > 0 && lineMs <= this.#shortMs());
    const waitMs = mustStay || isBooked ? lineMs : Math.max(lineMs, this.#bookedUntilMs - nowMs);
    if (this.#rejects({ leftMs, isBooked }, waitMs, nowMs)) return { kind: 'reject', waitMs };
    if (mustStay || (waitMs === lineMs && lineMs + this.turnMs < stayMs)) return WAIT;
    if (!isBooked) this.#bookedUntilMs = nowMs + waitMs + this.turnMs;
    return { kind: 'return', afterMs: Math.max(0, waitMs - this.#shortMs()) };
  }

  #rejects({ leftMs, isBooked }: Applicant, waitMs: number, nowMs: number): boolean {
    const isShed = nowMs < this.#overloadedUntilMs && !isBooked && waitMs > this.#shortMs();
    if (!isShed && waitMs + this.turnMs <= Math.max(0, leftMs)) return false;
    if (isShed || waitMs > LONG_WAIT_MS) this.#overloadedUntilMs = nowMs + CALM_MS;
    return true;
  }

  #shortMs(): number {
    return Math.max(SHORT_WAIT_MS, 2 * this.turnMs);
  }

  /** The present holder counts as one turn. */
  #lineMs(): number {
    let turns = 1;
    for (const fn of this.#takers) turns += this.#waiting.get(fn) ?? 0;
    return turns * this.turnMs;
  }

  /** The longest sample is left out, so that one failover or pause does not make the line seem slow. */
  #sample(turnMs: number): void {
    const samples = this.#samples;
    if (samples.push(turnMs) > SAMPLES) samples.shift();
    if (samples.length < 3) return;
    const sum = samples.reduce((all, one) => all + one);
    this.turnMs = (sum - Math.max(...samples)) / (samples.length - 1);
  }
}
