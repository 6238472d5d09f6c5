/**
 * Defines how long an attempt to run a mutation is accepted, and how long the mutation's receipt is kept. A receipt is
 * the stored record of the outcome, which keeps a retry from running the mutation again.
 *
 * The receipt must outlive every attempt that a storage could still accept. An attempt can be delayed without limit,
 * for example in a frozen router, so routers and storages reject attempts that are too old. A receipt therefore needs
 * to be kept only until this time:
 *
 *   the caller's deadline
 *   + 2 × CLIENT_SLACK_MS   a client's estimate of the router's clock, and the delay on the way to the router
 *   + STORAGE_SLACK_MS      the delay on the way to the storage
 *   + CLOCK_SKEW_MS         the difference between the clocks of instances
 *   = the expiry of the receipt
 */

export const TIMEOUT_MS_DEFAULT = 10_000;
/** The longest timeout of a call. It is limited because the call's recorded outcome must be stored for even longer. */
export const TIMEOUT_MS_MAX = 600_000;
/** A browser's longer timeout is rejected and not shortened, because it would then retry after the receipt has expired. */
export const BROWSER_TIMEOUT_MS_MAX = 60_000;

export const CLIENT_SLACK_MS = 5000;
const STORAGE_SLACK_MS = 10_000;
const CLOCK_SKEW_MS = 10_000;

/** Returns whether a client sent an attempt recently enough for a router to accept it. */
export function isFresh(sentAt: number, now: number): boolean {
  return Math.abs(now - sentAt) <= CLIENT_SLACK_MS;
}

export function isTooLate(deadline: number, now: number): boolean {
  return now > deadline + STORAGE_SLACK_MS;
}

export function receiptExpiry(deadline: number): number {
  return Math.ceil(deadline) + 2 * CLIENT_SLACK_MS + STORAGE_SLACK_MS + CLOCK_SKEW_MS;
}
