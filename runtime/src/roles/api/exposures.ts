/**
 * Records which browser APIs expose each function. A storage does not run the role that serves an API, but it loads the
 * same modules, so this is where it finds the guards.
 */
import type { AnyFunction } from './define-function.ts';
import type { ReadTransaction } from './transaction.ts';

/**
 * Returns whether a user may make a call. It runs on the storage, in the function's transaction, and reads the rows of the
 * call's sharding key. For a `queryAll`, it reads those of the rule's `guardBy`, in a transaction of its own. It gets the
 * validated input, and only the ID of the user.
 */
export type Guard<Input = unknown> = (
  tx: ReadTransaction,
  user: { readonly sub: string },
  input: Input,
) => boolean;

export interface Exposure {
  /** The function's full name, `<role>.<function>`. An application may list one definition under several names. */
  readonly fn: string;
  readonly api: string;
  readonly isPublic: boolean;
  readonly guard: Guard<never> | undefined;
  readonly guardBy?: ((input: never, user: { readonly sub: string }) => unknown) | undefined;
}

/** A hot reload creates new definitions, so each version of the code has its own entries. */
const known = new WeakMap<AnyFunction, Map<string, readonly Exposure[]>>();
const NONE: readonly Exposure[] = [];

export function recordExposure(definition: AnyFunction, exposure: Exposure): void {
  const { fn } = exposure;
  const byName = known.get(definition) ?? new Map<string, readonly Exposure[]>();
  known.set(definition, byName.set(fn, [...exposuresOf(definition, fn), exposure]));
}

export function exposuresOf(definition: AnyFunction, fn: string): readonly Exposure[] {
  return known.get(definition)?.get(fn) ?? NONE;
}
