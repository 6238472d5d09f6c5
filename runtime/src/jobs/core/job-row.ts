/** A job as the system space `_job` stores it, and its ID. */

import type { JobState } from '../../contract/admin/jobs.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { CallKey } from '../../functions/core/call-key.ts';
import type { SpaceMarks } from '../../functions/core/space-marks.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import { BUCKET_ID } from '../../storage/core/buckets/sharding-metadata.ts';
import type { OwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import { showValue } from '../../storage/core/spaces/show-value.ts';
import type { FieldOptions, IndexOptions } from '../../storage/core/spaces/space-definition.ts';
import type { WalkState } from '../for-each/core/walk-state.ts';

export const JOB_SPACE = '_job' satisfies OwnSpace;
export const QUEUE_INDEX = 'queue';
export const TIMER_INDEX = 'timer';
export const ORDER_INDEX = 'order';

/** Where a mutation job runs. It is fixed at enqueue, so that every attempt looks for the receipt in the same bucket. */
export type JobTarget = readonly [group: string, bucketId: number, key: CallKey];

/** The target of a job with `forEach`, once an attempt has reported (see `../for-each/core/walk.ts`). */
type WalkTarget = readonly [...JobTarget, state: WalkState];

/** The priority, time to live and lease with which a job starts again under another name. */
export interface MovedTerms {
  readonly priority: number;
  readonly ttlMs: number | null;
  readonly leaseMs: number;
}

/** What happens at the last allowed failure. `moveTo` makes it a new job of another name, without a limit. */
export type Exhaustion =
  'bury' | 'delete' | { readonly moveTo: string; readonly terms?: MovedTerms | undefined };

/** The fingerprint of the schema that accepted an input, and its `keptFields` in MessagePack unless it kept exactly what was given. */
export type InputMark = readonly [schema: number, kept: Uint8Array | null];

/** The job that is enqueued when another one dies (see `compensation.ts`). */
export type Compensation = readonly [
  name: string,
  target: JobTarget,
  mark: InputMark | null,
  failuresMax: number | null,
  order: string | null,
];

export interface Job {
  readonly bucketId: number;
  /** Orders the jobs of a bucket. It can be used again once the bucket's later jobs are gone. */
  readonly number: number;
  /** Makes the ID unique, also across restores. */
  readonly tag: string;
  /** The job's queue, which also gives the version of its input (`roles/core/job-names.ts`). */
  readonly name: string;
  /** A mutation job is `done` until its target has been told that the receipt may expire. */
  readonly state: JobState | 'done';
  readonly priority: number;
  /** When the job first became due, in microseconds. It orders the jobs of one priority. */
  readonly turn: number;
  /** The jobs of a bucket with equal values run one at a time. */
  readonly order: Uint8Array | null;
  readonly key: CallKey;
  /** As the caller gave it, in MessagePack. */
  readonly input: Uint8Array;
  readonly user: string;
  readonly enqueuedAt: number;
  readonly dueAt: number;
  readonly expiresAt: number | null;
  /** The number of claims so far. */
  readonly attempt: number;
  /** How many of those claims are known to have started nothing, or preceded a retry by an administrator. */
  readonly excused: number;
  readonly failures: number;
  readonly failuresMax: number | null;
  readonly whenExhausted: Exhaustion;
  readonly leaseMs: number;
  readonly leaseUntil: number;
  readonly error: string | null;
  readonly target: JobTarget | WalkTarget | null;
  /** True if an attempt of a mutation job may have taken effect, or may still arrive. */
  readonly isInDoubt: boolean;
  /** How many attempts in a row were lost with their process, or stopped for exceeding their budget. */
  readonly lost: number;
  /** Of a mutation job: the last attempt whose failure was counted, or 0. */
  readonly failedAttempt: number;
  /** The stack of a dead job's error. */
  readonly stack: string | null;
  /** The ID that a router gave to its claim for a worker. */
  readonly claimId: string | null;
  /** It is null for a task of a tube, and for a job that version 0.3.0 has stored or changed. */
  readonly mark: InputMark | null;
  /** Until this time, a caller may wait for this mutation job and for those that it enqueues. */
  readonly awaitedUntil: number | null;
  readonly onDead: Compensation | null;
  /** The ID of the compensation that this job's death has enqueued. */
  readonly compensationId: string | null;
  /** Of a dead job that was awaited: the code of its `AppError`. Read it with `errorCodeOf`. */
  readonly errorCode: string | null;
  /** The spaces that the enqueueing run has used. It is null for a task of a tube, and once version 0.6.0 has stored or changed the job. */
  readonly spaces: SpaceMarks | null;
}

const format: readonly FieldOptions[] = [
  { name: BUCKET_ID, type: 'unsigned' },
  { name: 'number', type: 'unsigned' },
  { name: 'name', type: 'string' },
  { name: 'state', type: 'string' },
  { name: 'priority', type: 'integer' },
  { name: 'turn', type: 'unsigned' },
  { name: 'wake_at', type: 'unsigned', isNullable: true },
  { name: 'order', type: 'varbinary', isNullable: true },
  { name: 'tag', type: 'string' },
  { name: 'key', type: 'array' },
  { name: 'input', type: 'varbinary' },
  { name: 'user', type: 'string' },
  { name: 'enqueued_at', type: 'unsigned' },
  { name: 'due_at', type: 'unsigned' },
  { name: 'expires_at', type: 'unsigned', isNullable: true },
  { name: 'attempt', type: 'unsigned' },
  { name: 'failures', type: 'unsigned' },
  { name: 'failures_max', type: 'unsigned', isNullable: true },
  { name: 'when_exhausted', type: 'any' },
  { name: 'lease_ms', type: 'unsigned' },
  { name: 'lease_until', type: 'unsigned' },
  { name: 'error', type: 'string', isNullable: true },
  { name: 'target', type: 'array', isNullable: true },
  { name: 'is_in_doubt', type: 'boolean' },
];

const indexes: readonly IndexOptions[] = [
  { name: BUCKET_ID, parts: [BUCKET_ID, 'number'] },
  { name: QUEUE_INDEX, unique: false, parts: ['name', 'state', 'priority', 'turn'] },
  { name: TIMER_INDEX, unique: false, parts: [{ field: 'wake_at', excludeNull: true }] },
  {
    name: ORDER_INDEX,
    unique: false,
    parts: [BUCKET_ID, { field: 'order', excludeNull: true }, 'number'],
  },
];

export const jobSpace = { name: JOB_SPACE, format, indexes };

/** When the job's state changes without a request, or null if it never does. */
export function wakeAtOf({ state, dueAt, expiresAt, leaseUntil }: Job): number | null {
  if (state === 'running') return leaseUntil;
  if (state === 'delayed' || state === 'done') return Math.min(dueAt, expiresAt ?? dueAt);
  return expiresAt;
}

/**
 * Buckets move only between spaces of the same format, so these fields follow the declared ones. A stored row may lack
 * any number of them at its end. Version 0.6.0 drops `spaces` when it changes the job.
 */
function laterFields(job: Job): Tuple {
  const { lost, failedAttempt, stack, claimId, mark, awaitedUntil, onDead, compensationId } = job;
  if (job.excused > 0 || job.errorCode !== null || job.spaces !== null)
    return [
      lost,
      failedAttempt,
      stack,
      claimId,
      mark,
      awaitedUntil,
      onDead,
      compensationId,
      job.excused,
      job.errorCode,
      job.spaces,
    ];
  if (awaitedUntil !== null || onDead !== null || compensationId !== null)
    return [lost, failedAttempt, stack, claimId, mark, awaitedUntil, onDead, compensationId];
  if (mark !== null) return [lost, failedAttempt, stack, claimId, mark];
  const isUnused = lost === 0 && failedAttempt === 0 && stack === null && claimId === null;
  return isUnused ? [] : [lost, failedAttempt, stack, claimId];
}

export function jobTuple(job: Job): Tuple {
  return [
    job.bucketId,
    job.number,
    job.name,
    job.state,
    job.priority,
    job.turn,
    wakeAtOf(job),
    job.order,
    job.tag,
    job.key,
    job.input,
    job.user,
    job.enqueuedAt,
    job.dueAt,
    job.expiresAt,
    job.attempt,
    job.failures,
    job.failuresMax,
    job.whenExhausted as Tuple[number],
    job.leaseMs,
    job.leaseUntil,
    job.error,
    job.target,
    job.isInDoubt,
    ...laterFields(job),
  ];
}

export function jobOf(tuple: Tuple): Job {
  return {
    bucketId: tuple[0],
    number: tuple[1],
    name: tuple[2],
    state: tuple[3],
    priority: tuple[4],
    turn: tuple[5],
    order: tuple[7],
    tag: tuple[8],
    key: tuple[9],
    input: tuple[10],
    user: tuple[11],
    enqueuedAt: tuple[12],
    dueAt: tuple[13],
    expiresAt: tuple[14],
    attempt: tuple[15],
    failures: tuple[16],
    failuresMax: tuple[17],
    whenExhausted: tuple[18],
    leaseMs: tuple[19],
    leaseUntil: tuple[20],
    error: tuple[21],
    target: tuple[22],
    isInDoubt: tuple[23],
    lost: tuple[24] ?? 0,
    failedAttempt: tuple[25] ?? 0,
    stack: tuple[26] ?? null,
    claimId: tuple[27] ?? null,
    mark: tuple[28] ?? null,
    awaitedUntil: tuple[29] ?? null,
    onDead: tuple[30] ?? null,
    compensationId: tuple[31] ?? null,
    excused: tuple[32] ?? 0,
    errorCode: tuple[33] ?? null,
    spaces: tuple[34] ?? null,
  } as unknown as Job;
}

/** A job's place among those of its name and state. */
export type QueuePlace = readonly [
  priority: number,
  turn: number,
  bucketId: number,
  number: number,
];

export function placeOf({ priority, turn, bucketId, number }: Job): QueuePlace {
  return [priority, turn, bucketId, number];
}

export function compareTurns(a: Job, b: Job): number {
  return (
    a.priority - b.priority || a.turn - b.turn || a.bucketId - b.bucketId || a.number - b.number
  );
}

/** Returns a tuple that the queue index sorts at `place`, to continue a scan after it. */
export function tupleAt(name: string, state: string, place: QueuePlace): Tuple {
  const [priority, turn, bucketId, number] = place;
  const indexed = [bucketId, number, name, state, priority, turn, null, null];
  const payload = ['', [], new Uint8Array(), ''];
  return [...indexed, ...payload, 0, 0, null, 0, 0, null, 'bury', 0, 0, null, null, false];
}

/** Without `tag` it names whichever job has the number now, and then `name` should be given. */
export interface JobRef {
  readonly bucketId: number;
  readonly number: number;
  readonly tag?: string | undefined;
  readonly name?: string | undefined;
}

const DEFAULT_GROUP = 'default';

/** A tag ends with the vshard group, so that an ID alone is enough to find its job. */
export function tagOf(unique: string, group: string): string {
  return group === DEFAULT_GROUP ? unique : `${unique}@${group}`;
}

export function groupOfTag(tag: string): string {
  return tag.includes('@') ? tag.slice(tag.indexOf('@') + 1) : DEFAULT_GROUP;
}

export function jobId({ bucketId, number, tag }: Job): string {
  return `${bucketId}-${number}-${tag}`;
}

export function readJobId(id: unknown): JobRef & { readonly tag: string } {
  const parts =
    typeof id === 'string' ? /^([1-9]\d{0,6})-(\d{1,15})-(\w+(?:@.+)?)$/.exec(id) : null;
  if (parts?.[3] !== undefined)
    return { bucketId: Number(parts[1]), number: Number(parts[2]), tag: parts[3] };
  throw new ClusterError('REQUEST_INVALID', {
    field: 'id',
    message: `${showValue(id)} is not the ID of a job.`,
  });
}
