/** Says how far the wall time of an instance may be relied on. */
export interface ClockTrust {
  /** False after a start until peers have confirmed a time. Until then, the time may be wrong by any amount. */
  readonly isKnown: boolean;
  /** False while the machine's clock is in doubt. Expiry, timers and retention then pause. */
  readonly isTrusted: boolean;
  /** Waits for the outcome of a comparison of clocks that is under way. */
  settled(signal: AbortSignal): Promise<void>;
}
