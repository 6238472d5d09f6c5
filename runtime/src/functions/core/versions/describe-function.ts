/** Describes what two versions of a mutation or query must agree on, as JSON. */
import type { z } from 'zod';
import {
  describeInput,
  fingerprintOf,
  type InputDescription,
} from '../../../roles/core/describe-input.ts';
import { literalKeys, sourceTokens } from './source-tokens.ts';

/** The part of a function's definition that two versions compare. Of a callback, only the source is read. */
export interface FunctionCode {
  readonly kind: 'mutation' | 'query' | 'queryAll';
  readonly input?: z.ZodType;
  readonly output?: z.ZodType;
  readonly version?: number;
  readonly by?: object;
  readonly run: object;
  readonly merge?: object;
}

export interface FunctionDescription {
  readonly kind: FunctionCode['kind'];
  readonly input: InputDescription;
  readonly output: InputDescription | null;
  /** The option `version`. */
  readonly version: number | null;
  /** The fingerprints of the callbacks' source. They are null if the function has no such callback. */
  readonly by: string | null;
  readonly merge: string | null;
  /** The keys of the object literals in `run`. They matter only if a space has changed, and are not in the fingerprint. */
  readonly keys?: readonly string[];
}

/** What an instance knows about its own version of a function. */
export interface OwnVersion extends FunctionDescription {
  /** A router and a storage with the same fingerprint read the input and check the result alike. */
  readonly fingerprint: string;
}

const known = new WeakMap<FunctionCode, OwnVersion>();

export function describeFunction(fn: FunctionCode): FunctionDescription {
  const source = (callback: object | undefined): string | null =>
    callback === undefined ? null : fingerprintOf(sourceTokens(callback));
  return {
    kind: fn.kind,
    input: describeInput(fn.input),
    output: fn.output === undefined ? null : describeInput(fn.output),
    version: fn.version ?? null,
    by: source(fn.by),
    merge: source(fn.merge),
    keys: literalKeys(fn.run),
  };
}

export function ownVersionOf(fn: FunctionCode): OwnVersion {
  let own = known.get(fn);
  if (own === undefined) {
    const description = describeFunction(fn);
    own = { ...description, fingerprint: fingerprintOf({ ...description, keys: undefined }) };
    known.set(fn, own);
  }
  return own;
}

/**
 * Returns why two versions cannot serve each other's calls whatever the input is, or undefined if they can.
 *
 * The parts of a `queryAll` have no schema, so `merge` stands for their shape. If both versions have the option
 * `version`, their author has taken over that decision.
 */
export function conflictOf(
  one: Pick<FunctionDescription, 'version' | 'merge'>,
  other: Pick<FunctionDescription, 'version' | 'merge'>,
): 'version' | 'merge' | undefined {
  if ((one.version ?? 1) !== (other.version ?? 1)) return 'version';
  const isDecided = one.version !== null && other.version !== null;
  return isDecided || one.merge === other.merge ? undefined : 'merge';
}
