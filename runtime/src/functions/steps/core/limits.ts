/** The limits and delays of mutations that span keys. */

/** The most calls of `tx.call` in one mutation, including those that run in its own bucket. */
export const STEPS_MAX = 16;
/**
 * The most that all steps of one mutation may write. The engine has the same limit for each bucket, but that alone would
 * let a mutation pass or fail depending on which of its keys happen to share a bucket.
 */
export const HELD_BYTES_MAX = 256 * 1024;
/** A mutation fails once its calls have differed between runs in this many attempts. */
export const DIVERGENCES_MAX = 3;

/** How long a home keeps trying before it returns the call to its router. */
export const ATTEMPTS_MS = 2000;
/** How long a home waits for one step, including the wait for a lock or for a leader. */
export const STEP_MS = 1000;
/** The share of a timeout that its receiver may use, so that a refusal still reaches the sender. */
export const TIMEOUT_SHARE = 0.9;
/** How long an attempt that holds locks waits for an older one, before it releases them. */
export const GRACE_MS = 20;
/** A step does not wait for a lock that is older than `ATTEMPTS_MS`, whose home must be unavailable. It returns after this time. */
export const STALLED_RETRY_MS = 500;
/** How long the reply to a committed mutation waits for its steps to be applied. */
export const APPLY_MS = 500;
