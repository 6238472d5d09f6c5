const DELAY_SECONDS = { least: 8, most: 60 };

/**
 * Returns how long silence must last before a condition or an event reports it. A cluster with a longer lease or failover
 * timeout is meant to sit out stalls of that length.
 */
export function alarmDelayMs(leaseSeconds: number): number {
  return 1000 * Math.min(Math.max(leaseSeconds, DELAY_SECONDS.least), DELAY_SECONDS.most);
}
