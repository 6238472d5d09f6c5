/**
 * Defines the two system spaces of mutations that span keys. They exist only while the application has steps.
 *
 * A row of `_intent` locks its bucket, and holds the writes that steps have made there. A row of `_decision` says that a
 * mutation has committed in its home bucket, so that its intents must be applied. Both spaces are sharded. A decision
 * moves with its bucket, whereas a bucket with an intent does not move.
 */
import { isOwnError } from '../../../foundation/app-error.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import type { Tuple, Value } from '../../../net/core/values/values.ts';
import { type OwnSpace, rulesOf } from '../spaces/own-spaces.ts';
import { BUCKET_ID, type MetadataSpace } from './sharding-metadata.ts';

export const INTENT_SPACE = '_intent' satisfies OwnSpace;
export const DECISION_SPACE = '_decision' satisfies OwnSpace;

/** What an intent says about the attempt that holds its bucket. */
export interface Hold {
  readonly bucketId: number;
  /** Is new each time that a bucket is locked. */
  readonly holdId: string;
  readonly attemptId: string;
  readonly homeBucket: number;
  /** The deadline of the mutation, in milliseconds since the epoch. */
  readonly deadline: number;
  /** When the bucket was locked, in milliseconds since the epoch. */
  readonly time: number;
  /** The mutation's full name. */
  readonly fn: string;
  /** The sharding keys that have held writes. */
  readonly keys: readonly (readonly Value[])[];
  /** Whatever else the protocol keeps with the hold. */
  readonly note?: Value;
}

export interface Intent extends Hold {
  /** The held writes, in the format of `memory/buckets/held-rows.ts`. They are empty after steps that only read. */
  readonly writes: Uint8Array;
}

export interface Decision {
  /** The home bucket. */
  readonly bucketId: number;
  readonly attemptId: string;
  readonly holds: readonly (readonly [bucketId: number, holdId: string])[];
  /** When the mutation committed, in milliseconds since the epoch. */
  readonly time: number;
  readonly fn: string;
  /** Whatever else the protocol keeps with the decision. */
  readonly note?: Value;
}

export const lockSpaces: readonly MetadataSpace[] = [
  {
    name: INTENT_SPACE,
    format: [
      { name: BUCKET_ID, type: 'unsigned' },
      { name: 'hold_id', type: 'string' },
      { name: 'attempt_id', type: 'string' },
      { name: 'home_bucket', type: 'unsigned' },
      { name: 'deadline', type: 'number' },
      { name: 'time', type: 'number' },
      { name: 'function', type: 'string' },
      { name: 'keys', type: 'array' },
      { name: 'note', type: 'any', isNullable: true },
      { name: 'writes', type: 'varbinary' },
    ],
    index: { name: BUCKET_ID, parts: [BUCKET_ID] },
  },
  {
    name: DECISION_SPACE,
    format: [
      { name: BUCKET_ID, type: 'unsigned' },
      { name: 'attempt_id', type: 'string' },
      { name: 'holds', type: 'array' },
      { name: 'time', type: 'number' },
      { name: 'function', type: 'string' },
      { name: 'note', type: 'any', isNullable: true },
    ],
    index: { name: BUCKET_ID, parts: [BUCKET_ID, 'attempt_id'] },
  },
];

/** The number of fields before the writes of an intent. */
export const HOLD_FIELDS = 9;

export function intentTuple(intent: Intent): Tuple {
  const { bucketId, holdId, attemptId, homeBucket, deadline, time, fn, keys, note = null } = intent;
  return [bucketId, holdId, attemptId, homeBucket, deadline, time, fn, keys, note, intent.writes];
}

export function holdOf(tuple: Tuple): Hold {
  const [bucketId, holdId, attemptId, homeBucket, deadline, time, fn, keys, note] = tuple;
  return { bucketId, holdId, attemptId, homeBucket, deadline, time, fn, keys, note } as Hold;
}

export function intentOf(tuple: Tuple): Intent {
  return { ...holdOf(tuple), writes: tuple[HOLD_FIELDS] as Uint8Array };
}

export function decisionTuple({ bucketId, attemptId, holds, time, fn, note }: Decision): Tuple {
  return [bucketId, attemptId, holds, time, fn, note ?? null];
}

export function decisionOf([bucketId, attemptId, holds, time, fn, note = null]: Tuple): Decision {
  return { bucketId, attemptId, holds, time, fn, note } as Decision;
}

export function obeysLocks(space: string): boolean {
  return rulesOf(space).whenLocked === 'rejected';
}

/** The code is the one that writers already retry during a bucket transfer. */
export function lockRefusal(bucketId: number): ClusterError {
  return new ClusterError('BUCKET_MOVING', {
    message: `Bucket ${bucketId} is locked by a mutation that spans keys. Retry the write in a moment.`,
    details: { locked: true },
  });
}

/** Returns whether a write was rejected by a lock, or has waited for one in vain. */
export function isLockRefusal(error: unknown): error is ClusterError {
  const isRefusal = isOwnError(error, 'BUCKET_MOVING') || isOwnError(error, 'OVERLOADED');
  return isRefusal && error.details?.['locked'] === true;
}
