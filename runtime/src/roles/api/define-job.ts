/** Defines the `jobs` of a role (`docs/reference/jobs.md`). */
import type { z } from 'zod';
import type { Budget } from '../../foundation/guards/budget.ts';
import { withKeyReader } from '../core/key-fields.ts';
import type { FunctionContext, KeyOfInput, Synchronous } from './define-function.ts';
import type { AnyJob, Backoff, CompensationFor, DefinedJob, ExternalJob } from './defined-job.ts';
import type { RoleContext } from './role-context.ts';
import type { DefinedSpace } from './spaces/defined-space.ts';
import type { RowOf } from './spaces/row-types.ts';
import type { Transaction } from './transaction.ts';

export interface JobInfo {
  /** The same for every attempt. Give it to other systems as an idempotency key. */
  readonly id: string;
  /** Starts at 1. */
  readonly attempt: number;
  /** In milliseconds since 1970. */
  readonly enqueuedAt: number;
}

/** The third parameter of a handler. */
export interface JobAttempt extends JobInfo {
  /** Aborts when the attempt times out, loses its lease, or its role stops. The handler must end then. */
  readonly signal: AbortSignal;
}

interface CommonOptions<Schema> {
  /** It must be unique in the application. */
  readonly name: string;
  /** The job's earlier names, oldest first. Its stored jobs, its schedule, its pause and its workers follow the rename. */
  readonly formerNames?: readonly string[];
  /** The one of its names under which new jobs are stored. Default: the oldest, which the code before the rename knows too. */
  readonly storedAs?: string;
  /** The version of the input, from 1 to 100. Code with a lower version leaves the job waiting. Default: 1. */
  readonly version?: number;
  /** Converts an input that was enqueued under an earlier `version`. It must have no side effects. */
  upgrade?(input: unknown, version: number): z.input<Schema>;
  /** The input is validated with it when the job is enqueued, and parsed when it runs. Default: no input. */
  readonly input?: Schema;
  /**
   * Runs the jobs that one sharding key has enqueued one at a time, in that order. Jobs of different names that give the
   * same string share one order. Default: false.
   */
  readonly ordered?: boolean | string;
  /** The number of failed attempts after which the job is dead. Default: 10. */
  readonly attempts?: number;
  readonly backoff?: Backoff;
  /** A mutation job that is enqueued with the same input when this job dies. The dead job then cannot be retried. */
  readonly onDead?: CompensationFor<NoInfer<z.input<Schema>>>;
  /** Enqueues the job, without an input, at the times of this cron expression. */
  readonly cron?: string;
  /** The IANA time zone of `cron`. Default: UTC. */
  readonly timeZone?: string;
}

interface WithKey<Schema extends z.ZodType> {
  /** The sharding key that the job belongs to. An ordered job needs it to be enqueued outside a mutation. */
  readonly by?: KeyOfInput<z.output<Schema>>;
}

interface WithSideEffects {
  /**
   * With true, the job never starts twice: it is dead after its first failure, and also if a crash, a shutdown or a change
   * of leader interrupts it. With false, an interrupted job starts again. Default: whether `attempts` is 1.
   */
  readonly atMostOnce?: boolean;
}

export interface JobOptions<Schema extends z.ZodType>
  extends CommonOptions<Schema>,
    WithKey<Schema>,
    WithSideEffects {
  /** How many of these jobs the leader of each replica set runs at once. Default: 16. */
  readonly concurrency?: number;
  /** An attempt that takes longer has failed. Default: 60000. */
  readonly timeoutMs?: number;
  readonly run: (context: RoleContext, input: z.output<Schema>, attempt: JobAttempt) => unknown;
}

export interface MutationJobOptions<Schema extends z.ZodType> extends CommonOptions<Schema> {
  /** The sharding key whose rows the job changes. It may differ from the key that enqueues the job. */
  readonly by: KeyOfInput<z.output<Schema>>;
  /** The limits on one run. Default: those of the application, from the options `function_*_limit`. */
  readonly budget?: Budget;
  /** How many of these jobs the leader of each replica set sends at once. Default: 256. */
  readonly concurrency?: number;
  readonly run: (
    tx: Transaction,
    input: z.output<Schema>,
    context: FunctionContext & { readonly job: JobInfo },
  ) => Synchronous;
}

export interface ForEachJobOptions<Schema extends z.ZodType, S extends DefinedSpace>
  extends CommonOptions<Schema> {
  /** The sharded space whose rows the job visits. Each row that exists throughout the job is visited exactly once. */
  readonly forEach: S;
  /** The limits on the run for one row. Default: those of the application, from the options `function_*_limit`. */
  readonly budget?: Budget;
  /** How many of these jobs the leader of each replica set drives at once. Others take turns with them. Default: 4. */
  readonly concurrency?: number;
  /** Runs in a transaction on the row's sharding key. */
  readonly run: (
    tx: Transaction,
    row: RowOf<S>,
    input: z.output<Schema>,
    context: FunctionContext & { readonly job: JobInfo },
  ) => Synchronous;
}

export interface ExternalJobOptions<Schema extends z.ZodType>
  extends CommonOptions<Schema>,
    WithKey<Schema>,
    WithSideEffects {
  /** An attempt has failed if its worker neither reports nor renews it for this long. Default: 30000. */
  readonly leaseMs?: number;
}

/** Defines a job whose handler may call other systems. It runs at least once, unless it has `attempts: 1` or `atMostOnce`. */
export function job<Schema extends z.ZodType = z.ZodVoid>(
  options: JobOptions<Schema>,
): DefinedJob<z.input<Schema>> {
  return defined('handler', options);
}

/** Defines a job that runs one transaction for each row of a space. Each takes effect exactly once. */
export function mutationJob<S extends DefinedSpace, Schema extends z.ZodType = z.ZodVoid>(
  options: ForEachJobOptions<Schema, S>,
): DefinedJob<z.input<Schema>>;
/** Defines a job that is one transaction on a sharding key. It takes effect exactly once. */
export function mutationJob<Schema extends z.ZodType = z.ZodVoid>(
  options: MutationJobOptions<Schema>,
): DefinedJob<z.input<Schema>>;
export function mutationJob(options: object): AnyJob {
  return defined('mutation', options);
}

/** Defines a job that waits for a worker outside the cluster. */
export function externalJob<Schema extends z.ZodType = z.ZodVoid>(
  options: ExternalJobOptions<Schema>,
): ExternalJob<z.input<Schema>, z.output<Schema>> {
  return defined('external', options);
}

function defined(kind: AnyJob['kind'], options: object): AnyJob {
  return { ...withKeyReader(options as Omit<AnyJob, 'kind'>), kind };
}
