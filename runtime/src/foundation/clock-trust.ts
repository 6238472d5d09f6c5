/** The work that cannot go by a wrong time. `membership/core/safe-times.ts` decides which time each may use. */
export type TimedTask = 'expiry' | 'timers' | 'retention' | 'archive' | 'receipts';

/** Clocks that differ, and of which none has a majority. Their times are the *candidates*, and one is the agreed time. */
export interface Tie {
  /** How far the earliest candidate is behind the agreed time. */
  readonly lagMs: number;
  /** How far the latest candidate is ahead of the agreed time. */
  readonly leadMs: number;
}

/** Says how far the wall time of an instance may be relied on. */
export interface ClockTrust {
  readonly tie: Tie | undefined;
  /** True while receipts may outlive their time, so that they need more room. */
  readonly keepsReceiptsLonger: boolean;
  /**
   * Returns the time that a task may go by, or undefined while it must wait. After a step ahead of the agreed time,
   * receipts go by the former time for at least `lifetimeMs`, so that those from before the step last as long as promised.
   */
  timeFor(task: TimedTask, lifetimeMs?: number): number | undefined;
  /** Waits for the outcome of a comparison of clocks that is under way, unless the task has a time already. */
  settled(task: TimedTask, signal: AbortSignal): Promise<void>;
  /** Reports that the cluster has seen this time before. In a tie, the agreed time then moves to a candidate that fits. */
  notBefore(wallMs: number): void;
}
