/** The types of the browser client, which it derives from the type of an API. */
import type { DateTime } from '../net/core/values/datetime.ts';
import type { Decimal } from '../net/core/values/decimal.ts';
import type { TypedFunction } from '../roles/api/function-client.ts';
import type { ApiError } from './api-error.ts';

export interface ConnectOptions {
  /** The bearer token. A function is called for each call and each request for watches, so it can return a renewed token. */
  readonly token?: string | (() => string | undefined | Promise<string | undefined>) | undefined;
  /** Set this to `'include'` to send cookies to another origin. */
  readonly credentials?: 'omit' | 'same-origin' | 'include';
  /** The page's build, which is compared with the `build` of the API. */
  readonly build?: string | undefined;
  /** Called once when all routers have another build, and with that build. */
  readonly onOutdated?: ((build: string) => void) | undefined;
  /** Replaces the global `fetch`, for example to add headers. */
  readonly fetch?: typeof fetch;
  /** The names of queries. Until a router has answered a call, the client takes every other function for a mutation. */
  readonly queries?: readonly string[] | undefined;
}

export interface CallOptions {
  /** The timeout in milliseconds, including retries, at most a minute. Default: 10000. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface MutationOptions extends CallOptions {
  /** Makes the call safe to repeat, also after the page has been loaded again. The key belongs to the user. */
  readonly idempotencyKey?: string | undefined;
  /**
   * With `mutationJobs`, the call waits until the mutation's jobs are done. After `JOB_DEAD`, `JOB_STILL_RUNNING` or
   * `JOB_OUTCOME_UNKNOWN`, the mutation itself has been applied. With `none`, a write to a reference space does not wait for
   * its copies.
   */
  readonly waitFor?: 'mutationJobs' | 'copies' | 'none' | undefined;
  /** Changes the results of this client's watches at once. Each change lasts until a result includes the mutation, or the call fails. */
  readonly optimistic?: ((local: LocalResults) => void) | undefined;
  /** Called when the mutation has been applied, and all watches of its key have delivered a result that includes it. */
  readonly onIncluded?: (() => void) | undefined;
}

/** The options of a mutation that takes this input. */
export interface MutationOptionsFor<Input> extends Omit<MutationOptions, 'optimistic'> {
  /**
   * Changes the results of this client's watches at once. Each change lasts until a result includes the mutation, or the
   * call fails. `input` is a copy, which stays as it was sent when the page changes its own object.
   */
  readonly optimistic?: ((local: LocalResults, input: Input) => void) | undefined;
}

/** The results of a client's watches. `change` is called again for each new result, so it must have no side effects. */
export interface LocalResults {
  /** Changes every watch of a query. */
  update<Input, Result>(
    query: Watchable<Input, Result>,
    change: (result: Result, input: Input) => NoInfer<Result>,
  ): void;
  /** Changes the watches of a query that have this input. */
  update<Input, Result>(
    query: Watchable<Input, Result>,
    input: NoInfer<Input>,
    change: (result: Result) => NoInfer<Result>,
  ): void;
}

export interface WatchOptions {
  /** Called when the watch has ended with an error. Default: the error is thrown as an uncaught exception. */
  readonly onError?: (error: ApiError) => void;
  /** Called when the last result may be out of date. The watch goes on, and `onResult` is called once it has recovered. */
  readonly onStale?: (error: ApiError) => void;
}

/** A value as JSON carries it. An integer is a string only beyond 2^53. */
export type AsJson<Value> = Value extends Decimal | DateTime | Uint8Array
  ? string
  : Value extends bigint
    ? number | string
    : Value extends object
      ? { [Key in keyof Value]: AsJson<Value[Key]> }
      : Value;

type Without<Input, Field> = Input extends object ? Omit<Input, Field & string> : Input;

/** The input without the field that the router sets. It is optional if no required field remains. */
type InputOf<Input, Rule> = Rule extends { readonly userField: infer Field }
  ? OptionalIfEmpty<Without<Input, Field>>
  : Input;

type OptionalIfEmpty<Input> = [keyof Input] extends [never]
  ? Readonly<Record<string, never>> | undefined
  : object extends Input
    ? Input | undefined
    : Input;

type Call<Input, Result, Options> = undefined extends Input
  ? (input?: Input, options?: Options) => Promise<Result>
  : (input: Input, options?: Options) => Promise<Result>;

interface Watchable<Input, Result> {
  /** Calls `onResult` with the query's result, and again whenever that changes. Returns a function that stops the watch. */
  watch(input: Input, onResult: (result: Result) => void, options?: WatchOptions): () => void;
}

/** A query's result with what it was read for, as plain JSON. Pass it unchanged to `useQuery` or `useList`. */
export interface Preloaded<Result> {
  readonly result: Result;
  readonly id: string;
  readonly query: string;
  /** The input's JSON, with sorted fields. */
  readonly input: string;
  /** A digest of the token's user, or null if there was no token. */
  readonly user: number | null;
}

/** The type of a query's preload: `PreloadOf<typeof api.notes>`. */
export type PreloadOf<Query> =
  Query extends Watchable<never, infer Result> ? Preloaded<Result> : never;

interface Preloadable<Input, Result> {
  /** Reads the query as a watch would, for a page that is rendered on a server. */
  readonly preload: Call<Input, Preloaded<Result>, CallOptions>;
}

type Method<Kind, Input, Result> = Kind extends 'mutation'
  ? Call<Input, Result, MutationOptionsFor<Input>>
  : Call<Input, Result, CallOptions> & Watchable<Input, Result> & Preloadable<Input, Result>;

/** What `defineBrowserApi` returns, as far as the client's types need it. */
export interface ApiTypes {
  readonly '~types'?: { readonly functions: unknown; readonly rules: unknown };
}

type Methods<Functions, Rules> = {
  readonly [Name in keyof Rules & keyof Functions]: Functions[Name] extends TypedFunction<
    infer Kind,
    infer Input,
    infer Result
  >
    ? Method<Kind, AsJson<InputOf<Input, Rules[Name]>>, AsJson<Result>>
    : never;
};

/** A client with one method for each exposed function. */
export type BrowserClient<Api extends ApiTypes> = Methods<
  NonNullable<Api['~types']>['functions'],
  NonNullable<Api['~types']>['rules']
>;
