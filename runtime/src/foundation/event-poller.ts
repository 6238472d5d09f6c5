/** Keeps the event loop from sleeping. The loop still serves every socket and timer meanwhile. */
export interface EventPoller {
  /** Polls for `mostMs` from now, or until `stop`. */
  start(mostMs: number): void;
  stop(): void;
}
