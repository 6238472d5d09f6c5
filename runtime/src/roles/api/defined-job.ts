/** A defined job, and the types with which it is enqueued. */
import type { z } from 'zod';
import type { JobKind } from '../../contract/admin/jobs.ts';
import type { DefinedSpace } from './spaces/defined-space.ts';

export interface Backoff {
  /** The delay after the first failure. It doubles with each further one. Default: 1000. */
  readonly firstMs?: number;
  /** The longest delay. Default: one hour. */
  readonly maxMs?: number;
}

/** A job as the runtime sees it, without the type of its input. */
export interface AnyJob {
  readonly kind: JobKind;
  readonly name: string;
  readonly formerNames?: readonly string[];
  readonly storedAs?: string;
  readonly version?: number;
  readonly upgrade?: (input: unknown, version: number) => unknown;
  readonly input?: z.ZodType;
  readonly by?: (input: unknown) => unknown;
  readonly forEach?: DefinedSpace;
  readonly run?: (first: never, input: unknown, third: never) => unknown;
  readonly ordered?: boolean | string;
  readonly attempts?: number;
  readonly atMostOnce?: boolean;
  readonly backoff?: Backoff;
  readonly concurrency?: number;
  readonly timeoutMs?: number;
  readonly leaseMs?: number;
  readonly cron?: string;
  readonly timeZone?: string;
  readonly onDead?: AnyJob;
}

export interface DefinedJob<Input> extends AnyJob {
  /** This property only carries a type, and is never set at run time. */
  readonly '~types'?: { readonly input: Input };
  /** Like `~types`, for `CompensationFor`. As a method, it does not change which jobs are assignable to each other. */
  '~accepts'?(input: Input): void;
}

/** A job that accepts every input of this type. */
export interface CompensationFor<Input> extends AnyJob {
  readonly '~accepts'?: (input: Input) => void;
}

/** A job for workers outside the cluster. `Parsed` is the input after its schema has applied defaults and transforms. */
export interface ExternalJob<Input, Parsed> extends DefinedJob<Input> {
  /** This property only carries types, and is never set at run time. */
  readonly '~types'?: { readonly input: Input; readonly parsed: Parsed };
}

export interface EnqueueOptions {
  /** How long the job waits before it is due. Default: 0. */
  readonly delayMs?: number | undefined;
  /** When the job is due, in milliseconds since 1970. It cannot be combined with `delayMs`. */
  readonly at?: number | undefined;
  /** Among the due jobs of one name on a replica set, lower numbers start first. Default: 0. */
  readonly priority?: number | undefined;
  /** Deletes the job if it has not succeeded this long after it was due. A mutation job cannot have it. */
  readonly ttlMs?: number | undefined;
}

export interface InsideEnqueueOptions extends EnqueueOptions {
  /** With false, a call with `waitFor` does not wait for this mutation job, nor for its jobs. Use it for timers. Default: true. */
  readonly awaited?: boolean | undefined;
}

export type EnqueueArguments<Input, Options> = undefined extends Input
  ? [input?: Input, options?: Options]
  : [input: Input, options?: Options];

export interface OutsideEnqueueOptions extends EnqueueOptions {
  /** A later call with the same key and input returns the same ID, and enqueues nothing. */
  readonly idempotencyKey?: string | undefined;
  /** The timeout of the call, including retries. Default: 10000. */
  readonly timeoutMs?: number | undefined;
  /** The vshard group. It is needed only if replica sets of several groups run the job's role. */
  readonly group?: string | undefined;
}

export interface JobWaitOptions {
  /** After this time the wait fails with JOB_STILL_RUNNING, and the job goes on. Default: no limit. */
  readonly timeoutMs?: number | undefined;
}

/** Enqueues, cancels and awaits jobs outside a mutation, on any instance. */
export interface Jobs {
  /** Resolves with the job's ID once the job is stored. Like a mutation, the call takes effect once. */
  enqueue<Input>(
    job: DefinedJob<Input>,
    ...rest: EnqueueArguments<NoInfer<Input>, OutsideEnqueueOptions>
  ): Promise<string>;
  /** Resolves with true if the job was removed, and with false if it has ended, or is running and has no `forEach`. */
  cancel(id: string): Promise<boolean>;
  /**
   * Resolves once a job with `forEach` has visited all rows, also up to an hour later. It fails with JOB_DEAD if the job is dead,
   * and with JOB_OUTCOME_UNKNOWN if it was cancelled.
   */
  wait(id: string, options?: JobWaitOptions): Promise<void>;
}
