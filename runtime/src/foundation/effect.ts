/** The browser client uses this file too, so it imports nothing. */
export const EFFECTS = ['none', 'unknown', 'partial', 'applied'] as const;

/**
 * What a failed call has changed, over all of its attempts.
 *
 * - `none`: Nothing was changed, and no attempt can still change anything.
 * - `unknown`: The call may have taken effect, wholly or in part, or may still do so.
 * - `partial`: A part of the call took effect. The rest did not, or is not confirmed.
 * - `applied`: The call took effect, and something failed afterwards.
 */
export type Effect = (typeof EFFECTS)[number];

export function isEffect(value: unknown): value is Effect {
  return EFFECTS.includes(value as Effect);
}

/** Returns the effect of a call, given those of two of its attempts. */
export function effectOfAttempts(one: Effect, other: Effect): Effect {
  return EFFECTS.indexOf(one) > EFFECTS.indexOf(other) ? one : other;
}

/** Returns the effect of code that may have written, and has then failed in a call with this effect. */
export function effectOfSequence(last: Effect): Effect {
  return last === 'none' || last === 'unknown' ? 'unknown' : 'partial';
}
