/**
 * Detects a proxy that limits the duration of a response, as Envoy and Google's load balancer do by default. One lost
 * connection proves nothing, because routers fail too, so two in a row must end at about the same age.
 */
const TOLERANCE = 0.1;
/** The match may have been a coincidence, so after this many renewals a connection is left to run out. */
const RENEWALS = 100;

export class ResponseTimeout {
  #lastAgeMs = 0;
  #renewalsLeft = 0;

  connectionEnded(ageMs: number): void {
    const isRepeat = Math.abs(ageMs - this.#lastAgeMs) < TOLERANCE * ageMs;
    if (!isRepeat && this.#renewalsLeft > 0) this.#renewalsLeft = 0;
    else this.#lastAgeMs = ageMs;
    if (isRepeat) this.#renewalsLeft = RENEWALS;
  }

  /** Returns the age at which the next connection should be replaced, or undefined if no limit is known. */
  nextRenewalMs(): number | undefined {
    return this.#renewalsLeft-- > 0 ? 0.75 * this.#lastAgeMs : undefined;
  }
}
