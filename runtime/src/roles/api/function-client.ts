/** The types that callers get from the `functions` of a role. */
import type { ClusterError } from '../../foundation/errors.ts';

export interface QueryCallOptions {
  /** The timeout in milliseconds, including retries, at most ten minutes. Default: 10000. */
  readonly timeoutMs?: number | undefined;
  /** The vshard group. It is needed only if replica sets of several groups run the role. */
  readonly group?: string | undefined;
}

export interface MutationCallOptions extends QueryCallOptions {
  /**
   * Makes the call safe to repeat. A later call with the same key and input returns the first call's outcome instead of
   * running the mutation again.
   */
  readonly idempotencyKey?: string | undefined;
  /**
   * With `mutationJobs`, the call waits, within its timeout, until the mutation jobs that the mutation has enqueued, and theirs, are done.
   * The errors `JOB_DEAD`, `JOB_STILL_RUNNING` and `JOB_OUTCOME_UNKNOWN` mean that the mutation itself was applied.
   *
   * A call that writes to a reference space waits until every storage has the write, or fails with `COPIES_LAGGING`. With
   * `none`, it returns once the owner has committed. With `copies`, it waits even if it has written nothing.
   */
  readonly waitFor?: 'mutationJobs' | 'copies' | 'none' | undefined;
}

export interface WatchOptions {
  /** Ends the loop, without an error. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called when the last result may be out of date, for example because its replica set is down. The watch goes on, and
   * yields a result as soon as it is current again. Default: a warning.
   */
  readonly onStale?: ((error: ClusterError) => void) | undefined;
  /** The vshard group. It is needed only if replica sets of several groups run the role. */
  readonly group?: string | undefined;
}

/** The part of a role that callers of its functions need. */
export interface RoleWithFunctions<Functions = unknown> {
  readonly name: string;
  readonly functions?: object;
  /**
   * This property only carries types, and is never set at run time. Without `| object`, the compiler would compare the
   * `Functions` of two roles, and a role would not be assignable to one with different functions.
   */
  readonly '~functions'?: { readonly types: Functions } | object;
}

/**
 * The part of a function from which callers infer its types. The rest would not match in `@tonearm/client`, which has its
 * own copy of these types, and may have another version of zod.
 */
export interface TypedFunction<Kind, Input, Result> {
  readonly kind: Kind;
  readonly '~types'?: { readonly input: Input; readonly result: Result };
}

export type FunctionsOf<R> = R extends RoleWithFunctions<infer Functions> ? Functions : never;

type Method<Input, Result, Options> = undefined extends Input
  ? (input?: Input, options?: Options) => Promise<Result>
  : (input: Input, options?: Options) => Promise<Result>;

interface Watchable<Input, Result> {
  /** Yields the query's result, and then the latest result whenever that has changed. */
  readonly watch: undefined extends Input
    ? (input?: Input, options?: WatchOptions) => AsyncIterable<Result>
    : (input: Input, options?: WatchOptions) => AsyncIterable<Result>;
}

/** A client with one method per function of a role. `More` adds options to every call. */
export type FunctionClient<Functions, More = unknown> = {
  readonly [Name in keyof Functions]: Functions[Name] extends TypedFunction<
    infer Kind,
    infer Input,
    infer Result
  >
    ? Method<
        Input,
        Result,
        (Kind extends 'mutation' ? MutationCallOptions : QueryCallOptions) & More
      > &
        (Kind extends 'mutation' ? unknown : Watchable<Input, Result>)
    : never;
};

export type CallFunctionOf = (
  role: string,
  name: string,
  input: unknown,
  options?: MutationCallOptions,
) => Promise<unknown>;

export type WatchFunctionOf = (
  role: string,
  name: string,
  input: unknown,
  options?: WatchOptions,
) => AsyncIterable<unknown>;

export function functionClient<Functions>(
  role: RoleWithFunctions<Functions>,
  call: CallFunctionOf,
  watch: WatchFunctionOf,
): FunctionClient<Functions> {
  const methods = Object.keys(role.functions ?? {}).map((name) => {
    const method = (input: unknown, options?: MutationCallOptions) =>
      call(role.name, name, input, options);
    method.watch = (input: unknown, options?: WatchOptions) =>
      watch(role.name, name, input, options);
    return [name, method];
  });
  return Object.fromEntries(methods) as FunctionClient<Functions>;
}
