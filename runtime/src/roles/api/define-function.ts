/** Defines the `functions` of a role, which run on the storage that holds the data (`docs/reference/functions.md`). */
import type { z } from 'zod';
import type { Budget } from '../../foundation/guards/budget.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { DateTime } from '../../net/core/values/datetime.ts';
import type { Decimal } from '../../net/core/values/decimal.ts';
import { REFERENCE_KEY } from '../../storage/core/spaces/reference-spaces.ts';
import { withKeyReader } from '../core/key-fields.ts';
import type { ReadTransaction, Transaction } from './transaction.ts';

type ShardingKeyPart = string | number | bigint | boolean | Decimal | DateTime | Uint8Array;

/** The value of a space's sharding key, or a list with a value for each of its fields. */
export type ShardingKey = ShardingKeyPart | readonly ShardingKeyPart[];

/** The names of the fields that every input has, and whose values have this type. */
type FieldOf<Input, Value> = [Input] extends [ShardingKeyPart | readonly unknown[]]
  ? never
  : keyof { [Name in keyof Input as Input[Name] extends Value ? Name : never]: true } & string;

/** The field of the input that holds the sharding key, the fields that hold its parts, or a function that returns it. */
export type KeyOfInput<Input> =
  | FieldOf<Input, ShardingKey>
  | readonly [FieldOf<Input, ShardingKeyPart>, ...FieldOf<Input, ShardingKeyPart>[]]
  | ((input: Input) => ShardingKey);

/**
 * The `by` of a function that runs on the owner of the reference spaces. Only such a mutation or mutation job can write
 * to them, and such a query reads their latest rows.
 */
export function reference(): string {
  return REFERENCE_KEY;
}

/** The third parameter of `run`. */
export interface FunctionContext {
  /** The authenticated user, `role:<name>` for a call from a role, or `end-user:<id>` for one from a browser. */
  readonly user: string;
  /** The ID of the end user for whom an exposed function was called. No other kind of caller can set it. */
  readonly endUser?: string | undefined;
  /** The storage's clock at the start of the call, in milliseconds since 1970. A step gets that of its mutation. */
  readonly now: number;
  /** Returns a new random UUID. When a mutation is run again after `tx.call`, it returns the same ones in the same order. */
  readonly uuid: () => string;
  readonly logger: Logger;
  /** The role's current config section, parsed by `schema`. */
  readonly config: <Config>(schema: z.ZodType<Config>) => Config;
}

/** What a function may return: any value but a promise, because a transaction cannot wait. */
export type Synchronous =
  | ShardingKeyPart
  | null
  | undefined
  // biome-ignore lint/suspicious/noConfusingVoidType: A function without a return statement has this type.
  | void // eslint-disable-line @typescript-eslint/no-invalid-void-type
  | (object & { readonly then?: never });

interface WithInput<Schema> {
  /** The schema of the input, which the caller's instance and the storage both check. Default: there is no input. */
  readonly input?: Schema;
  /** The summary of the function in the OpenAPI document. */
  readonly description?: string;
  /** The limits on one run. Default: those of the application, from the options `function_*_limit`. */
  readonly budget?: Budget;
}

interface WithOutput<Output> {
  /**
   * Raise this when the input or the result changes its meaning in a way that the schemas do not show. During a
   * rollout, a call then waits for a storage with the same version. Default: 1.
   */
  readonly version?: number;
  /**
   * A schema that parses the result, and describes it to callers and in the OpenAPI document. Default: the result is
   * sent unchanged.
   */
  readonly output?: Output;
}

type OutputSchema = z.ZodType | undefined;

type ResultOf<Output, Result> = Received<Output extends z.ZodType ? z.output<Output> : Result>;

export interface MutationOptions<Schema extends z.ZodType, Result> extends WithInput<Schema> {
  /** The sharding key whose rows the function uses, as in `by: 'customer_id'`. It must depend only on the input. */
  readonly by: KeyOfInput<z.output<Schema>>;
  /** Runs as one transaction. If it throws, nothing is written. */
  readonly run: (tx: Transaction, input: z.output<Schema>, context: FunctionContext) => Result;
}

export interface QueryOptions<Schema extends z.ZodType, Result> extends WithInput<Schema> {
  /** The sharding key whose rows the function reads, as in `by: 'customer_id'`. It must depend only on the input. */
  readonly by: KeyOfInput<z.output<Schema>>;
  /** Lets followers serve the query. They may not have the latest writes. Default: false. */
  readonly preferReplica?: boolean;
  readonly run: (tx: ReadTransaction, input: z.output<Schema>, context: FunctionContext) => Result;
}

export interface QueryAllOptions<Schema extends z.ZodType, Part, Result> extends WithInput<Schema> {
  /**
   * Divides a long read into short slices, between which the storage serves other calls. `run` is then called once for
   * each slice, and sees all the rows of some sharding keys. Default: false.
   */
  readonly sliced?: boolean;
  /** The shortest time between two runs for a watch, in milliseconds, at least 50. Default: 1000. */
  readonly watchEveryMs?: number;
  /** Lets followers serve the query. They may not have the latest writes. Default: false. */
  readonly preferReplica?: boolean;
  /** Runs on every replica set, and reads the rows of all its keys, or of one slice. */
  readonly run: (tx: ReadTransaction, input: z.output<Schema>, context: FunctionContext) => Part;
  /**
   * Combines the results that `run` returned on the replica sets. It runs on the caller's instance, and must not depend
   * on the number or the order of the parts.
   */
  readonly merge: (parts: readonly Received<Part>[], input: z.output<Schema>) => Result;
}

/** A result as its caller receives it. MessagePack has no `undefined`, so that becomes null, also inside a list. */
type Received<Result> = WithNullItems<OrNull<Result>>;

type OrNull<Value> = undefined extends Value ? NonNullable<Defined<Value>> | null : Value;

type WithNullItems<Value> = Value extends readonly unknown[]
  ? { [At in keyof Value]: OrNull<Value[At]> }
  : Value;

type Defined<Result> = Exclude<Result, void>;

export type FunctionKind = 'mutation' | 'query' | 'queryAll';

/** A function as the runtime sees it, without the types of its input and result. */
export interface AnyFunction {
  readonly kind: FunctionKind;
  readonly input?: z.ZodType;
  readonly output?: z.ZodType;
  readonly version?: number;
  readonly description?: string;
  readonly budget?: Budget;
  readonly preferReplica?: boolean;
  readonly sliced?: boolean;
  readonly watchEveryMs?: number;
  readonly by?: (input: unknown) => unknown;
  readonly run: (tx: Transaction, input: unknown, context: FunctionContext) => unknown;
  readonly merge?: (parts: readonly unknown[], input: unknown) => unknown;
}

export interface DefinedFunction<Kind extends FunctionKind, Input, Result> extends AnyFunction {
  readonly kind: Kind;
  /** This property only carries types, and is never set at run time. */
  readonly '~types'?: { readonly input: Input; readonly result: Result };
}

export type AnySteps = Readonly<
  Record<string, AnyFunction & { readonly kind: 'mutation' | 'query' }>
>;

export type AnyFunctions = Readonly<Record<string, AnyFunction>>;

/**
 * Defines a function that runs as one transaction on the leader that owns a sharding key. It takes effect only once,
 * even if the call is retried. It reaches other keys with `tx.call`.
 */
export function mutation<
  Result extends Synchronous,
  Schema extends z.ZodType = z.ZodVoid,
  Output extends OutputSchema = undefined,
>(
  options: MutationOptions<Schema, Result> & WithOutput<Output>,
): DefinedFunction<'mutation', z.input<Schema>, ResultOf<Output, Result>> {
  return defined('mutation', options);
}

/** Defines a function that reads the rows of one sharding key. */
export function query<
  Result extends Synchronous,
  Schema extends z.ZodType = z.ZodVoid,
  Output extends OutputSchema = undefined,
>(
  options: QueryOptions<Schema, Result> & WithOutput<Output>,
): DefinedFunction<'query', z.input<Schema>, ResultOf<Output, Result>> {
  return defined('query', options);
}

/**
 * Defines a function that reads on every replica set and merges the results. It sees each row exactly once, even while
 * buckets move. Without `sliced` or `preferReplica`, it also sees all or nothing of each transaction across keys.
 */
export function queryAll<
  Part extends Synchronous,
  Result extends Synchronous,
  Schema extends z.ZodType = z.ZodVoid,
  Output extends OutputSchema = undefined,
>(
  options: QueryAllOptions<Schema, Part, Result> & WithOutput<Output>,
): DefinedFunction<'queryAll', z.input<Schema>, ResultOf<Output, Result>> {
  return defined('queryAll', options);
}

function defined<Kind extends FunctionKind>(
  kind: Kind,
  options: object,
): AnyFunction & { readonly kind: Kind } {
  return { ...withKeyReader(options as Omit<AnyFunction, 'kind'>), kind };
}
