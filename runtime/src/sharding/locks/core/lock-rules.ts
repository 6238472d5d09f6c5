/** Decides what a call does when its bucket is taken, and words the errors of calls that get no turn. */

import { type NamedCall, rulesOf } from '../../../contract/call-kinds.ts';
import { RolledBack } from '../../../net/core/execution-proof.ts';
import type { Value } from '../../../net/core/values/values.ts';

interface LockedCall extends NamedCall {
  readonly mode: 'read' | 'write';
  readonly args: readonly unknown[];
}

const RETRY_AFTER_MAX = 10;

/** Whether a call starts only when its bucket is free. */
export function waitsForBucket(call: LockedCall): boolean {
  return call.mode === 'write' && rulesOf(call).lock === 'waits';
}

/** Whether a call is a further step of the attempt that has locked the bucket. */
export function continuesLock(call: LockedCall): boolean {
  return rulesOf(call).lock === 'locks' && typeof requestOf(call)?.['holdId'] === 'string';
}

/** Returns the sharding key of a keyed query, and undefined for any other call. */
export function queriedKey(call: LockedCall): readonly Value[] | undefined {
  const key = rulesOf(call).lock === 'reads' ? requestOf(call)?.['key'] : undefined;
  return Array.isArray(key) ? (key as Value[]) : undefined;
}

function requestOf({ args }: LockedCall): Readonly<Record<string, unknown>> | null | undefined {
  return args[0] as Readonly<Record<string, unknown>> | null | undefined;
}

/** Returns the error of a call that cannot get its turn at a bucket before its deadline. `why` is a sentence. */
export function noTurn(why: string, waitMs: number): RolledBack {
  const retryAfter = Math.min(Math.max(1, Math.ceil(waitMs / 1000)), RETRY_AFTER_MAX);
  const message = `${why} Nothing was applied. Try again in ${retryAfter} s.`;
  return new RolledBack('OVERLOADED', message, { retryAfter, locked: true });
}
