/** Decides from its name what a call does when its bucket is taken. Only the runtime's own functions have a dot in theirs. */
import type { Value } from '../../../net/core/values/values.ts';

interface NamedCall {
  readonly mode: 'read' | 'write';
  readonly role: string;
  readonly fn: string;
  readonly args: readonly unknown[];
}

const KEYED_QUERY = /^(guarded\.)?query\./;
/** These write at most receipts. */
const IGNORING_LOCKS = /^jobs\.(forget|list|progress)$/;

/** Whether a call belongs to the protocol that takes and frees buckets, which does its own waiting. */
export function isStepCall({ fn }: Pick<NamedCall, 'fn'>): boolean {
  return fn.startsWith('step.');
}

/** Whether a call starts only when its bucket is free. */
export function waitsForBucket(call: NamedCall): boolean {
  const { mode, role, fn } = call;
  // A read of crud has the mode `write` if it must reach the leader.
  if (role === 'crud-storage') return fn === 'write';
  return mode === 'write' && !isStepCall(call) && !IGNORING_LOCKS.test(fn);
}

/** Returns the sharding key of a keyed query, and undefined for any other call. */
export function queriedKey({ fn, args }: NamedCall): readonly Value[] | undefined {
  if (!KEYED_QUERY.test(fn)) return undefined;
  const key = (args[0] as { readonly key?: unknown } | null | undefined)?.key;
  return Array.isArray(key) ? (key as Value[]) : undefined;
}
