/** Validates what an application enqueues, and fills in the defaults of a job's definition. */
import { z } from 'zod';
import { parseBody } from '../../contract/parsing/parse-body.ts';
import { rejectRounded } from '../../contract/parsing/rounded-numbers.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { didYouMean } from '../../foundation/suggest.ts';
import { type CallKey, callKeyOf } from '../../functions/core/call-key.ts';
import { encodeValue, readInput } from '../../functions/core/function-values.ts';
import { type JobNames, queueName, storedNameOf } from '../../roles/core/job-names.ts';
import type { InputMark } from './job-row.ts';
import { DURATION_MS_MAX, INPUT_BYTES_MAX, type NewJob } from './messages.ts';
import { markOf } from './stored-input.ts';

/** The part of a job's definition that decides what is stored. */
export interface JobTerms extends JobNames {
  readonly kind: string;
  readonly input?: z.ZodType;
  readonly by?: (input: unknown) => unknown;
  readonly ordered?: boolean | string;
  readonly attempts?: number;
  readonly atMostOnce?: boolean;
  readonly leaseMs?: number;
  readonly onDead?: unknown;
}

/** A runner renews this lease while its handler runs. It is also how long a job waits after its leader has died. */
export const RUNNER_LEASE_MS = 10_000;
const WORKER_LEASE_MS = 30_000;
const ATTEMPTS = 10;
/** The start of the year 2200. */
const TIME_MAX = 7_258_118_400_000;

/** Today's times have ten digits in seconds. As milliseconds they are in 1970, so the job would start at once. */
const isInSeconds = (at: number): boolean => at >= 1e9 && at < 1e10;

const duration = z.number().min(0).max(DURATION_MS_MAX).transform(Math.ceil);
const optionsSchema = z.object({
  delayMs: duration.optional(),
  at: z.number().min(0).max(TIME_MAX).transform(Math.ceil).optional(),
  priority: z.int().optional(),
  ttlMs: duration.pipe(z.number().min(1)).optional(),
});
const OPTIONS = Object.keys(optionsSchema.shape);

export interface CheckedInput {
  readonly bytes: Uint8Array;
  readonly mark: InputMark;
  /** What `by` returns, if the job has it. */
  readonly key: CallKey | undefined;
}

export function checkInput(job: JobTerms, given: unknown): CheckedInput {
  const { kind, name, input: schema, by } = job;
  rejectRounded(schema, given);
  const bytes = encodeValue(given, 'input', true);
  if (bytes.length > INPUT_BYTES_MAX) {
    const problem = `The input of job "${name}" takes ${bytes.length} bytes, and the limit is ${INPUT_BYTES_MAX}. Store the data in a space, and enqueue its key.`;
    throw invalid('input', problem);
  }
  const input = readInput(schema, bytes);
  // A worker gets what the schema returns, so that must be a value that can be sent too.
  if (kind === 'external') encodeValue(input, 'input');
  const mark = markOf(schema, bytes);
  return { bytes, mark, key: by && callKeyOf(by(input), `job "${name}"`) };
}

export function newJob(
  job: JobTerms,
  place: Pick<NewJob, 'input' | 'mark' | 'key' | 'target' | 'onDead'>,
  options: object | undefined,
): NewJob {
  const name = storedNameOf(job);
  const { ordered = false, attempts = ATTEMPTS, leaseMs = WORKER_LEASE_MS } = job;
  const order = ordered === true ? `job ${name}` : ordered;
  return {
    name: queueName(name, job.version),
    ...place,
    ...readOptions(job, options ?? {}),
    order: order === false ? null : order,
    failuresMax: job.atMostOnce === true ? 1 : attempts,
    whenExhausted: 'bury',
    leaseMs: job.kind === 'external' ? leaseMs : RUNNER_LEASE_MS,
  };
}

/** Separates the option that only `tx.enqueue` has from the others. */
export function readAwaited(
  given: object | undefined,
): readonly [isAwaited: boolean, others: object | undefined] {
  if (given == null || !('awaited' in given)) return [true, given];
  const { awaited = true, ...others } = given;
  if (typeof awaited !== 'boolean') throw invalid('awaited', 'awaited must be true or false.');
  return [awaited, others];
}

function readOptions(
  job: JobTerms,
  given: object,
): Pick<NewJob, 'delayMs' | 'at' | 'priority' | 'ttlMs'> {
  const other = Object.keys(given).find((name) => !OPTIONS.includes(name));
  if (other !== undefined)
    throw invalid(other, `${other} is not an option of enqueue${didYouMean(other, OPTIONS)}`);
  const { delayMs, at = null, priority = 0, ttlMs = null } = parseBody(optionsSchema, given);
  if (delayMs !== undefined && at !== null) throw invalid('at', 'Give at or delayMs, not both.');
  if (at !== null && isInSeconds(at))
    throw invalid('at', `at must be in milliseconds since 1970, but ${at} is a time in seconds.`);
  if (ttlMs !== null) requireMayExpire(job);
  return { delayMs: delayMs ?? 0, at, priority, ttlMs };
}

function requireMayExpire({ kind, onDead }: JobTerms): void {
  if (kind === 'mutation')
    throw invalid('ttlMs', 'A mutation job cannot have ttlMs, because it must take effect once.');
  if (onDead !== undefined)
    throw invalid(
      'ttlMs',
      'A job with onDead cannot have ttlMs, because it would expire without its compensation.',
    );
}

function invalid(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
