/** Finds the jobs that keep a key from being erased, because they may carry money. */
import { ClusterError } from '../../../../foundation/errors.ts';
import { isSameKey } from '../../../../functions/core/call-key.ts';
import { type Job, type JobTarget, jobId, jobOf } from '../../../../jobs/core/job-row.ts';
import { decode } from '../../../../net/core/msgpack/decode.ts';
import type { Tuple } from '../../../../net/core/values/values.ts';
import { jobFieldAt, type WantedJobs } from '../../core/key-jobs.ts';
import type { ErasureScope } from './erasure-scope.ts';

export interface BlockingJob {
  readonly name: string;
  readonly state: string;
  readonly id: string;
}

export interface FoundJobs {
  readonly count: number;
  readonly first: readonly BlockingJob[];
}

const LISTED_MAX = 10;

export class BlockingJobs implements FoundJobs {
  count = 0;
  readonly first: BlockingJob[] = [];
  readonly #wanted: WantedJobs;
  readonly #isOwnGroup: boolean;
  readonly #scope: ErasureScope | undefined;
  readonly #isExempt: (job: Job) => boolean;

  /** `group` is the vshard group of the replica set whose rows are added. Without `scope`, no job is spared. */
  constructor(
    wanted: WantedJobs,
    group: string,
    scope: ErasureScope | undefined,
    isExempt: (job: Job) => boolean = () => false,
  ) {
    this.#scope = scope;
    this.#wanted = wanted;
    this.#isOwnGroup = group === wanted.group;
    this.#isExempt = isExempt;
  }

  add(bytes: Uint8Array, start: number): void {
    const isHere =
      this.#isOwnGroup && jobFieldAt(bytes, start, 'bucket_id') === this.#wanted.bucketId;
    if (!isHere && !this.#isKey(jobFieldAt(bytes, start, 'target') as JobTarget | null)) return;
    const job = jobOf(decode(bytes, start) as Tuple);
    const isOwn = isHere && isSameKey(this.#wanted.values, job.key);
    // The spaces of a job from another key say nothing about this one.
    const isConcerned = isOwn ? this.#scope?.spares(job) !== true : this.#isKey(job.target);
    if (!isConcerned || !mayCarryMoney(job) || this.#isExempt(job)) return;
    if (this.count++ < LISTED_MAX)
      this.first.push({ name: job.name, state: job.state, id: jobId(job) });
  }

  #isKey(target: Job['target']): boolean {
    const { group, bucketId, values } = this.#wanted;
    return target?.[0] === group && target[1] === bucketId && isSameKey(values, target[2]);
  }
}

/** A job of another kind counts while it can still enqueue its compensation, which is a mutation job. */
export function mayCarryMoney({ target, state, onDead, compensationId }: Job): boolean {
  return target === null ? onDead !== null && compensationId === null : state !== 'done';
}

export function requireNoJobs(found: readonly FoundJobs[]): void {
  const count = found.reduce((sum, one) => sum + one.count, 0);
  if (count === 0) return;
  const listed = found.flatMap(({ first }) => first).slice(0, LISTED_MAX);
  const jobs = listed.map(({ name, state, id }) => `${name} (${state}, ID ${id})`).join(', ');
  const more = count > listed.length ? ` and ${count - listed.length} more` : '';
  throw new ClusterError('KEY_BUSY', {
    message:
      `The key cannot be erased while it has mutation jobs or jobs with onDead, which may carry money: ${jobs}${more}. ` +
      'Let them end, run a dead or delayed one with "tonearm job retry --id ID", or delete it with "tonearm job cancel --id ID". Then erase again.',
  });
}
