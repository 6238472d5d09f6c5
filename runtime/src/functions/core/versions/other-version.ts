/**
 * Checks a call between a router and a storage that run different versions of a function.
 *
 * Every call carries the fingerprint of the router's version. A storage with another fingerprint asks for the router's
 * `CallerTerms`, and the router sends the call again with them. The storage then runs the call unless it would misread
 * the input or return a result of another type. In that case it throws SCHEMA_STALE, which routers
 * retry until the deadline, and which is never recorded as the outcome of a mutation.
 */
import { isOwnError } from '../../../foundation/app-error.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { type KeptFields, keptFields, misreadInput } from '../../../roles/core/misread-input.ts';
import { functionOf } from '../error-function.ts';
import { takeInput } from '../routed-input.ts';
import {
  conflictOf,
  type FunctionCode,
  type FunctionDescription,
  ownVersionOf,
} from './describe-function.ts';
import { misfitOf } from './result-types.ts';

/** How the router's version has read one input, and what it expects of the result. It is sent as JSON. */
export interface CallerTerms
  extends Pick<FunctionDescription, 'version' | 'merge' | 'parsedMerge' | 'output'> {
  readonly kept: KeptFields;
}

/** The fields of a request that concern versions. A job and a step in its mutation's bucket have neither. */
interface Versioned {
  readonly fingerprint?: string | undefined;
  readonly terms?: string | undefined;
}

const TERMS = 'terms';

/** Builds the error of a call that has to wait. `why` completes a sentence about the storage's version. */
export function waitForCode(
  fn: string,
  why: string,
  field?: string,
  advice?: string,
): ClusterError {
  const wait = `${fn} waits for matching code, because the storage's version ${why}. Nothing was applied. Finish or roll back the rollout.`;
  return new ClusterError('SCHEMA_STALE', {
    message: advice === undefined ? wait : `${wait} ${advice}`,
    details: { function: fn },
    ...(field === undefined ? {} : { field }),
  });
}

/** It is false once the layer below has itself retried until the deadline, and has restated the error. */
export function isWaitForCode(fn: string, error: unknown): boolean {
  return functionOf(error, 'SCHEMA_STALE') === fn;
}

/** Throws the storage's request for the router's terms if it needs them. */
export function requireTerms(definition: FunctionCode, { fingerprint, terms }: Versioned): void {
  if (terms !== undefined || fingerprint === undefined) return;
  if (!isOwnVersion(definition, fingerprint)) throw askForTerms();
}

/** The fingerprint of a call starts with that of its function (see `callFingerprintOf`). */
function isOwnVersion(definition: FunctionCode, fingerprint: string | undefined): boolean {
  return fingerprint?.startsWith(ownVersionOf(definition).fingerprint) === true;
}

export function askForTerms(): ClusterError {
  // Only the function's router may retry this, so the code must not be one that the layers below it retry.
  const message = 'The storage runs another version of the function.';
  return new ClusterError('SCHEMA_CONFLICT', { field: TERMS, message });
}

export function asksForTerms(error: unknown): boolean {
  return isOwnError(error, 'SCHEMA_CONFLICT') && error.field === TERMS;
}

export function encodeTerms(definition: FunctionCode, input: Uint8Array): string {
  const { version, merge, parsedMerge, output } = ownVersionOf(definition);
  const kept = keptFields(definition.input, decode(input));
  return JSON.stringify({ version, merge, parsedMerge, output, kept } satisfies CallerTerms);
}

/** Returns the router's terms, or undefined if it runs the same version or has sent none. */
export function termsOf(
  definition: FunctionCode,
  { fingerprint, terms }: Versioned,
): CallerTerms | undefined {
  if (terms === undefined || isOwnVersion(definition, fingerprint)) return undefined;
  return JSON.parse(terms) as CallerTerms;
}

/** Parses an input that a router has accepted. If this version rejects it, that is not the caller's mistake. */
export function receiveInput(
  fn: string,
  definition: FunctionCode,
  input: Uint8Array,
  terms: CallerTerms | undefined,
): unknown {
  if (terms !== undefined) requireReadable(fn, definition, input, terms);
  try {
    return takeInput(definition.input, input);
  } catch (error) {
    if (!isOwnError(error, 'REQUEST_INVALID')) throw error;
    throw waitForCode(fn, `rejects the input (${error.message})`, error.field);
  }
}

function requireReadable(
  fn: string,
  definition: FunctionCode,
  input: Uint8Array,
  terms: CallerTerms,
): void {
  const own = ownVersionOf(definition);
  const conflict = conflictOf(own, terms);
  if (conflict === 'version')
    throw waitForCode(fn, `is ${own.version ?? 1} and the caller's is ${terms.version ?? 1}`);
  if (conflict === 'merge') throw waitForCode(fn, 'has another "merge"');
  const misread = misreadInput(terms.kept, definition.input, decode(input));
  if (misread === undefined) return;
  const { field, reason, rule } = misread;
  const why = reason === 'dropped' ? `would drop "${field}"` : `rejects "${field}" (${rule})`;
  throw waitForCode(fn, why, field);
}

/** Throws unless an encoded result has the type of the caller's `output`. */
export function requireFit(
  fn: string,
  { output }: Pick<CallerTerms, 'output'>,
  result: Uint8Array,
): void {
  const field = output === null ? undefined : misfitOf(output, decode(result));
  if (field !== undefined)
    throw waitForCode(fn, `returns a "${field}" that does not fit the caller's output`, field);
}

/** Like `requireFit`, for a mutation that has committed. Its caller must not conclude that nothing was written. */
export function requireCommittedFit(
  fn: string,
  definition: FunctionCode,
  result: Uint8Array,
): void {
  const { output } = ownVersionOf(definition);
  const field = output === null ? undefined : misfitOf(output, decode(result));
  if (field === undefined) return;
  throw new ClusterError('OUTCOME_UNKNOWN', {
    effect: 'applied',
    field,
    message: `${fn} was applied by another version of the code, whose "${field}" does not fit the caller's output. Do not repeat it as a new call.`,
  });
}
