/** Up to this lease TTL, the timeouts of internal requests have their default values. */
const USUAL_TTL_MS = 8000;
const SCALE_MAX = 5;

/**
 * Returns the factor by which the timeouts of internal requests are lengthened. An administrator sets a long lease TTL
 * because instances may be slow. If requests timed out on such instances all the same, their retries would add to the
 * load, and work that needs a response from every instance might never finish.
 */
export function timeoutScale(ttlMs: number): number {
  return Math.min(SCALE_MAX, Math.max(1, ttlMs / USUAL_TTL_MS));
}
