/**
 * Runs the `guard` of a browser API's rule on the storage. No combination of versions lets a call pass unchecked:
 *
 * - A router sends a guarded call under `guardedName`, with the fingerprint of its guard.
 *   The call waits until it reaches a storage that has a guard with that fingerprint.
 * - A storage also applies its guards to the calls of routers that know of none, because its version of the function may
 *   no longer check anything itself.
 */
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { AnyFunction } from '../../roles/api/define-function.ts';
import { type Exposure, exposuresOf } from '../../roles/api/exposures.ts';
import type { ReadTransaction } from '../../roles/api/transaction.ts';
import { keyFieldsOf } from '../../roles/core/key-fields.ts';
import { ANONYMOUS, endUserOf } from '../core/end-user.ts';
import type { CallRule } from '../core/messages.ts';
import { parsedFingerprint } from '../core/versions/describe-function.ts';
import { waitForCode } from '../core/versions/other-version.ts';

/** Throws unless the user of one call may make it. */
export type AccessCheck = (tx: ReadTransaction, input: unknown) => void;

interface Called {
  readonly fn: string;
  readonly definition: AnyFunction;
  readonly context: { readonly logger: Logger };
}

const GUARD = 'guard';
const LACKS_GUARD =
  'a call waits for a guard that this storage lacks; unless a rollout is in progress, move defineBrowserApi to the top level of a module';
const NOT_BOOLEAN = 'a guard must return true or false, and not a row or a promise';

const fingerprints = new WeakMap<object, string>();
const warnings = new WeakMap<AnyFunction, Set<string>>();

/** Returns undefined if the rule has no guard. */
export function guardFingerprint({ guard, guardBy }: Exposure): string | undefined {
  if (guard === undefined) return undefined;
  const own = fingerprintOf(guard);
  return guardBy ? `${own} by ${keyFieldsOf(guardBy)?.join() ?? fingerprintOf(guardBy)}` : own;
}

function fingerprintOf(callback: object): string {
  const fingerprint = fingerprints.get(callback) ?? parsedFingerprint(callback);
  fingerprints.set(callback, fingerprint);
  return fingerprint;
}

/** Returns what a router tells the storage. That is nothing if no API guards the function, so its calls stay compact. */
export function callRuleOf(definition: AnyFunction, exposure: Exposure): CallRule | undefined {
  const { fn, api, guard } = exposure;
  if (guard !== undefined) return { api, guard: guardFingerprint(exposure) };
  return exposuresOf(definition, fn).some(isGuarded) ? { api } : undefined;
}

/** Returns the check that a call needs on this storage, if any. Throws if the call must wait for matching code. */
export function accessCheckOf(
  called: Called,
  user: string,
  rule: CallRule | undefined,
): AccessCheck | undefined {
  const sub = endUserOf(user);
  if (rule === undefined && sub === undefined && user !== ANONYMOUS) return undefined;
  const possible = possibleRules(called, rule);
  if (!possible.some(isGuarded)) return undefined;
  if (sub === undefined) {
    if (possible.some(({ isPublic }) => isPublic)) return undefined;
    throw lacksGuard(called.fn);
  }
  const guards = new Set(possible.filter(({ isPublic }) => !isPublic).map(({ guard }) => guard));
  // A router that has no guards does not name its API, and the rule of another API might admit this user.
  const isInDoubt = rule === undefined && guards.size > 1;
  return (tx, input) => {
    for (const guard of guards) {
      if (guard === undefined || admits(called, guard(tx, userOf(sub), input as never))) continue;
      throw isInDoubt ? lacksGuard(called.fn) : refusal(called.fn);
    }
  };
}

export function lacksGuard(fn: string): ClusterError {
  return waitForCode(fn, 'has a guard that the router lacks');
}

/** Returns those of this storage's rules under which the call may have been made. */
function possibleRules(called: Called, rule: CallRule | undefined): readonly Exposure[] {
  const all = exposuresOf(called.definition, called.fn);
  if (rule === undefined) return all;
  const ofApi = all.filter(({ api }) => api === rule.api);
  const same = ofApi.filter((one) => guardFingerprint(one) === rule.guard);
  if (same.length > 0) return same;
  if (rule.guard === undefined) return ofApi;
  if (ofApi.length === 0) warnOnce(called, LACKS_GUARD);
  throw waitForCode(called.fn, `lacks the router's guard of the browser API "${rule.api}"`);
}

function isGuarded({ guard }: Exposure): boolean {
  return guard !== undefined;
}

function admits(called: Called, answer: unknown): boolean {
  if (typeof answer === 'boolean' || answer == null) return answer === true;
  // The rejection of an abandoned promise would be reported as unhandled.
  if (answer instanceof Promise) answer.catch(() => undefined);
  warnOnce(called, NOT_BOOLEAN);
  return false;
}

/** Reading another claim throws. If it were undefined, `row?.email === user.email` would admit every stranger. */
function userOf(sub: string): { readonly sub: string } {
  return new Proxy({ sub }, ONLY_SUB);
}

const ONLY_SUB: ProxyHandler<{ readonly sub: string }> = {
  get(user, claim): unknown {
    if (typeof claim === 'symbol' || claim in user || claim === 'toJSON')
      return Reflect.get(user, claim);
    throw new TypeError(`A guard gets only user.sub. Check user.${claim} in the rule's "allow".`);
  },
};

function warnOnce({ fn, definition, context }: Called, message: string): void {
  const given = warnings.get(definition) ?? new Set<string>();
  if (!given.has(message)) context.logger.warn({ fn }, message);
  warnings.set(definition, given.add(message));
}

function refusal(fn: string): ClusterError {
  const name = fn.slice(fn.lastIndexOf('.') + 1);
  return new ClusterError('FORBIDDEN', { message: `This call of ${name} is not allowed.` });
}

/** The error for the retry of a committed mutation whose guard now refuses. `FORBIDDEN` would mean that nothing was written. */
export function withheldOutcome(fn: string): ClusterError {
  return new ClusterError('OUTCOME_UNKNOWN', {
    field: GUARD,
    effect: 'applied',
    details: { applied: true },
    message: `An earlier attempt of ${fn} was applied, but its guard no longer admits the user. Do not repeat it as a new call.`,
  });
}
