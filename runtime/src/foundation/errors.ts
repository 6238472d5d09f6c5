import type { Effect } from './effect.ts';
import { beginError, endError } from './error-frames.ts';
import type { ErrorNumber } from './error-numbers.ts';

/**
 * The state of the cluster that has kept a call from succeeding. It decides whether and when a retry is worthwhile, while
 * the effect decides whether a retry is safe.
 *
 *   routing   A leader is changing or a bucket is moving, which normally ends within seconds.
 *   rollout   The code or the schema is being changed.
 *   instance  This instance, or the connection to it, cannot serve the call. Another instance may.
 *   delay     The cluster is too busy, or waits for something else.
 *   lasting   An administrator or a consumer must act.
 */
export type Obstacle = 'routing' | 'rollout' | 'instance' | 'delay' | 'lasting';

interface ErrorDefinition {
  readonly status: number;
  /** The effect of a single operation that fails with this code, unless the error states another. */
  readonly effect: Effect;
  /** It is absent if the error is about the request itself. */
  readonly obstacle?: Obstacle;
  /** The default message. */
  readonly message: string;
  /** Advice on what to do about the error. */
  readonly hint: string;
}

/** Every error that a user can see. `npm run generate` writes `docs/reference/errors.md` from it. */
const catalog = {
  CONFIG_LOCKED: {
    status: 409,
    effect: 'none',
    message: 'Another cluster config change is in progress.',
    hint: 'Wait for it to finish (`GET /admin/twophase/<id>`), then retry.',
  },
  CONFIG_STALE_BASE: {
    status: 409,
    effect: 'none',
    message: 'The change is based on an outdated cluster config.',
    hint: 'Read the current config and redo the change.',
  },
  CONFIG_INVALID: {
    status: 400,
    effect: 'none',
    message: 'The cluster config is invalid.',
    hint: 'Fix the field named in `field`. Nothing was changed.',
  },
  CONFIG_ABORTED: {
    status: 409,
    effect: 'none',
    message: 'The cluster config change was aborted.',
    hint: 'The message says which instance rejected it and why. Nothing was changed.',
  },
  CONFIG_UNDECIDED: {
    status: 504,
    effect: 'unknown',
    message: 'The outcome of the config change is not known yet.',
    hint: 'Ask again with the same change id. The change commits or aborts by itself.',
  },
  CONFIG_MISSING: {
    status: 409,
    effect: 'none',
    message: 'The cluster is not bootstrapped.',
    hint: 'Bootstrap the cluster by applying its manifest.',
  },
  OPERATOR_OWNED: {
    status: 409,
    effect: 'none',
    message: 'The operator manages this setting.',
    hint: 'Change the manifest field named in `field`. Nothing was changed.',
  },
  STATE_FORBIDS: {
    status: 409,
    effect: 'none',
    obstacle: 'instance',
    message: 'The operation is not allowed in the current state of the instance.',
    hint: 'Check `state` and `error` in `GET /admin/status`.',
  },
  READ_ONLY: {
    status: 409,
    effect: 'none',
    obstacle: 'lasting',
    message: 'The cluster is read-only.',
    hint: 'The write was not applied. Check `spec.readOnly`, `spec.seal` and `spec.standby` of the Cluster, or write to the other site.',
  },
  NOT_READY: {
    status: 503,
    effect: 'none',
    obstacle: 'routing',
    message: 'The instance is not serving its roles yet.',
    hint: 'Nothing was applied. Retry, or use an instance that is ready.',
  },
  UNAUTHORIZED: {
    status: 401,
    effect: 'none',
    message: 'The request has no valid credentials.',
    hint: 'Log in, send an API token, or authenticate as `admin` with the cluster cookie as password.',
  },
  FORBIDDEN: {
    status: 403,
    effect: 'none',
    message: 'The caller is not allowed to do this.',
    hint: 'The message names the role that is needed. Nothing was changed.',
  },
  LOGIN_FAILED: {
    status: 403,
    effect: 'none',
    message: 'The username or password is wrong.',
    hint: 'Check both. The password of `admin` is the cluster cookie.',
  },
  SSO_UNAVAILABLE: {
    status: 503,
    effect: 'none',
    obstacle: 'delay',
    message: 'The identity provider cannot be used.',
    hint: 'Try again, or use a password.',
  },
  TOO_MANY_ATTEMPTS: {
    status: 429,
    effect: 'none',
    message: 'There were too many failed logins.',
    hint: 'Wait for the number of seconds in the `Retry-After` header.',
  },
  REQUEST_INVALID: {
    status: 400,
    effect: 'none',
    message: 'The request is invalid.',
    hint: 'Fix the field named in `field`. The status is 413 for an oversized body, 414 for an overlong path parameter and 415 for an unsupported media type.',
  },
  NOT_FOUND: {
    status: 404,
    effect: 'none',
    message: 'The requested resource was not found.',
    hint: 'Check the name or the key.',
  },
  DUPLICATE_KEY: {
    status: 409,
    effect: 'none',
    message: 'A row with the same unique key exists.',
    hint: 'Replace the row, or use another key.',
  },
  NO_LEADER: {
    status: 503,
    effect: 'none',
    obstacle: 'routing',
    message: 'The replica set has no writable leader.',
    hint: 'Nothing was applied, so it is safe to retry. A read also gets this error if it takes longer than its timeout.',
  },
  NOT_LEADER: {
    status: 503,
    effect: 'none',
    obstacle: 'routing',
    message: 'This instance is not the leader of its replica set.',
    hint: 'Nothing was applied. Send the request to the leader or a router.',
  },
  STALE_TERM: {
    status: 409,
    effect: 'none',
    obstacle: 'instance',
    message: 'The term is stale: a higher one has been promised.',
    hint: 'Used between instances. The leader that receives it has been replaced.',
  },
  PEER_LEASE_HELD: {
    status: 409,
    effect: 'none',
    message: 'An active peer lease prevents promising a new term.',
    hint: 'Used between instances while the state provider is unavailable. The leader is still writing, for at least `remainingMs`.',
  },
  OUTCOME_UNKNOWN: {
    status: 504,
    effect: 'unknown',
    obstacle: 'instance',
    message: 'The write may or may not have happened.',
    hint: 'Read the data before you retry.',
  },
  WRONG_BUCKET: {
    status: 503,
    effect: 'none',
    obstacle: 'routing',
    message: 'The bucket is not on this replica set.',
    hint: 'Nothing was applied. Routers retry at the new owner automatically.',
  },
  NO_ROUTE_TO_BUCKET: {
    status: 503,
    effect: 'none',
    obstacle: 'lasting',
    message: 'No replica set owns the bucket.',
    hint: 'Its replica set was removed with its data, or restored without it. Retries fail until `tonearm rebalance remake` recreates the bucket, empty.',
  },
  BUCKET_MOVING: {
    status: 503,
    effect: 'none',
    obstacle: 'routing',
    message:
      'The bucket is briefly read-only, because it is moving to another replica set or a step has locked it.',
    hint: 'Nothing was applied. Routers retry automatically.',
  },
  SCHEMA_MISSING: {
    status: 404,
    effect: 'none',
    obstacle: 'lasting',
    message: 'The space or index does not exist.',
    hint: 'Nothing was applied. Check the name, and that the schema or a role creates the space. Routers do not retry.',
  },
  SCHEMA_STALE: {
    status: 503,
    effect: 'none',
    obstacle: 'rollout',
    message: 'The schema of the space is being changed.',
    hint: 'Nothing was applied. Routers retry until the deadline.',
  },
  SCHEMA_CONFLICT: {
    status: 409,
    effect: 'none',
    message: 'The space or index already exists with a different definition.',
    hint: 'Use the existing definition, or another name.',
  },
  TUPLE_INVALID: {
    status: 400,
    effect: 'none',
    message: 'The row does not match the format of its space.',
    hint: 'Fix the field named in `field`.',
  },
  PROVIDER_UNAVAILABLE: {
    status: 503,
    effect: 'none',
    obstacle: 'delay',
    message: 'The state provider is unavailable.',
    hint: 'Check the endpoint named in the message. Leaders keep writing while they hold a lease.',
  },
  NO_COORDINATOR: {
    status: 503,
    effect: 'none',
    obstacle: 'delay',
    message: 'No failover coordinator is active.',
    hint: 'Start an instance with the `failover-coordinator` role, or retry after the previous lock has expired.',
  },
  NOT_IN_SYNC: {
    status: 409,
    effect: 'none',
    message: 'The instance does not have every acknowledged write.',
    hint: 'Wait for it to catch up. Force a promotion only if all in-sync members are permanently lost.',
  },
  PROMOTION_PENDING: {
    status: 504,
    effect: 'partial',
    message: 'The instance is appointed, but is not accepting writes yet.',
    hint: 'The promotion continues by itself. Check the status and issues of the instance.',
  },
  PARTLY_DONE: {
    status: 504,
    effect: 'partial',
    message: 'A part of the operation succeeded; the rest was not done, or is not confirmed.',
    hint: 'Fix the cause that the message names, then repeat the request; for a batch, only the rows that are missing. Disable or expel an instance that stays down.',
  },
  ROLE_UNKNOWN: {
    status: 404,
    effect: 'none',
    obstacle: 'instance',
    message: 'The role is not enabled here.',
    hint: 'Enable the role on that replica set.',
  },
  ROLE_FUNCTION_UNKNOWN: {
    status: 404,
    effect: 'none',
    message: 'The role has no such function.',
    hint: 'Check the function name.',
  },
  ROLE_FAILED: {
    status: 500,
    effect: 'unknown',
    message: 'A role failed.',
    hint: 'An admin gets the error of the role, and others a reference to it in the instance logs.',
  },
  WRITE_IN_READ_CALL: {
    status: 500,
    effect: 'none',
    message: 'A function that was called for reading tried to write.',
    hint: 'The write was not applied. Call the function with `callrw` or `mapCallrw`.',
  },
  WRONG_SHARDING_KEY: {
    status: 500,
    effect: 'none',
    message: 'A function used a row that does not belong to its sharding key.',
    hint: 'Nothing was applied. Reach another key with `tx.call`, give rows that change together the same sharding key, or read with `queryAll`.',
  },
  IDEMPOTENCY_KEY_REUSED: {
    status: 422,
    effect: 'none',
    message: 'The idempotency key was already used with another function or input.',
    hint: 'Nothing was applied. Use a new key for a new request.',
  },
  KEY_BUSY: {
    status: 409,
    effect: 'none',
    message: 'The key cannot be erased while it has mutation jobs, even timers, or a lock.',
    hint: 'Let the jobs end or cancel them. Then erase again, with a new idempotency key if the call had one.',
  },
  KEY_ERASED: {
    status: 410,
    effect: 'unknown',
    message: 'The result or the rows have been erased with their key.',
    hint: 'A repeated call did not run again, and `details.applied` says whether the first succeeded. An admin can restore with `--force`.',
  },
  OUT_OF_ORDER: {
    status: 409,
    effect: 'none',
    obstacle: 'delay',
    message: 'The mutation was still waiting for an earlier one of the same browser client.',
    hint: 'Nothing was applied. Call it again when the earlier mutations have ended.',
  },
  REQUEST_EXPIRED: {
    status: 503,
    effect: 'none',
    obstacle: 'delay',
    message:
      'The call arrived long after its deadline, or the clocks of the instances differ by more than 10 seconds.',
    hint: 'Nothing was applied. If it happens again, synchronize the clocks.',
  },
  OVERLOADED: {
    status: 503,
    effect: 'none',
    obstacle: 'delay',
    message: 'The storage receives more calls than it can run.',
    hint: 'The call was not run, and routers do not retry it. Retry after the seconds in the `Retry-After` header or in `details.retryAfter`. If it lasts, make the function cheaper or add replica sets.',
  },
  RECEIPTS_FULL: {
    status: 503,
    effect: 'none',
    obstacle: 'delay',
    message: 'The receipts of mutations have reached their memory limit.',
    hint: 'Nothing was applied. Retry later, or raise `memtx_memory`, or `receipt_memory` if it is set. A lower `idempotency_key_ttl` applies to new keys.',
  },
  STREAM_FULL: {
    status: 503,
    effect: 'none',
    obstacle: 'lasting',
    message: 'The backlog of a change stream has reached its limit.',
    hint: 'Nothing was applied. Run or resume the consumer of the stream, raise its `backlogBytes`, or drop it.',
  },
  JOB_DEAD: {
    status: 500,
    effect: 'applied',
    message: 'The mutation was applied, but one of the jobs that it caused is dead.',
    hint: 'Do not send it again as a new call. `details` has its result, and the name, ID and error of the job, with the code of an `AppError` as `jobErrorCode`. Unless the job has a compensation, correct the cause and run `tonearm job retry`.',
  },
  JOB_STILL_RUNNING: {
    status: 504,
    effect: 'applied',
    message: 'The mutation was applied, but one of the jobs that it caused has not ended yet.',
    hint: 'Do not send it again as a new call. Its jobs go on, and `details` has its result. To wait longer, repeat a call that had an idempotency key, with the same key.',
  },
  JOB_OUTCOME_UNKNOWN: {
    status: 504,
    effect: 'applied',
    message: 'The mutation was applied, but it is not known whether its jobs have succeeded.',
    hint: 'Do not send it again as a new call. `details` has its result. A job was cancelled or not recorded, so read the rows that it should have changed.',
  },
  COPIES_LAGGING: {
    status: 504,
    effect: 'applied',
    message:
      'The mutation was applied, but a replica set has not confirmed its copy of the reference spaces.',
    hint: "Do not send it again as a new call. `details` has its result, and the copy catches up by itself. To wait longer, repeat a call that had an idempotency key, with the same key. `waitFor: 'none'` never waits.",
  },
  REFERENCE_FULL: {
    status: 409,
    effect: 'none',
    message: 'A reference space has reached its size limit.',
    hint: 'The row was not written. Delete rows of that space, or keep them in a sharded space.',
  },
  BUDGET_EXCEEDED: {
    status: 500,
    effect: 'none',
    message: 'A function exceeded its budget of time, writes or memory.',
    hint: 'The transaction was rolled back, and a retry would fail too. The message names the function and the limit. Correct the function, split its work, or raise its `budget`. A time limit beyond the default also needs a longer `fencing_ttl`, or the run causes a failover.',
  },
  ANSWER_NOT_SENT: {
    status: 500,
    effect: 'unknown',
    message: 'The result of the function is too large or cannot be encoded.',
    hint: 'The function ran and its writes stand. Return less data, or values that MessagePack supports.',
  },
  PEER_UNREACHABLE: {
    status: 503,
    effect: 'none',
    obstacle: 'routing',
    message: 'A peer could not be reached; the request was not executed.',
    hint: 'It is safe to retry.',
  },
  NOT_SUPPORTED: {
    status: 501,
    effect: 'none',
    message: 'The operation is not supported.',
    hint: 'The message suggests an alternative.',
  },
  MEMORY_FULL: {
    status: 507,
    effect: 'none',
    obstacle: 'lasting',
    message: 'The memory limit for rows and indexes has been reached.',
    hint: 'Delete rows, raise the memory limit (or `memtx_memory`, if it is set), or add replica sets.',
  },
  DISK_FULL: {
    status: 507,
    effect: 'none',
    obstacle: 'lasting',
    message: 'The disk of the leader is full.',
    hint: 'Nothing was applied, and reads still work. Expand the volume or remove other files from it, such as old copies in aside/; writes then resume without a restart.',
  },
  TRANSACTION_CONFLICT: {
    status: 409,
    effect: 'none',
    message: 'Data that the transaction read has changed.',
    hint: 'Retry the whole transaction.',
  },
  BACKUP_FAILED: {
    status: 502,
    effect: 'unknown',
    message: 'The backup or its destination failed.',
    hint: 'The message names the object or replica set and the cause. Check the destination and its credentials, then retry.',
  },
  BACKUP_DAMAGED: {
    status: 409,
    effect: 'unknown',
    message: 'An object of a backup is missing or corrupt.',
    hint: 'The message names the object. Put it back, or restore another backup or an earlier time.',
  },
  BACKUP_KEY_MISSING: {
    status: 409,
    effect: 'unknown',
    message: 'A key that encrypts backups is missing.',
    hint: 'Nothing is damaged. Supply the key whose ID the message names.',
  },
  STORAGE_FAILED: {
    status: 500,
    effect: 'unknown',
    obstacle: 'instance',
    message: 'The storage has failed, and the instance is stopping.',
    hint: 'If its log blames the disk, free space or repair it, and restart the instance.',
  },
  INTERNAL: {
    status: 500,
    effect: 'unknown',
    message: 'An unexpected error occurred.',
    hint: 'This is a bug. Report it with the instance logs.',
  },
} as const satisfies Record<string, ErrorDefinition>;

export type ErrorCode = keyof typeof catalog;

export const errorCatalog: Readonly<Record<ErrorCode, ErrorDefinition>> = catalog;

export function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(catalog, code);
}

/** These suggest a mistake in the application, whose author needs to see where it is. */
export const MISTAKES: ReadonlySet<ErrorCode> = new Set([
  'NOT_SUPPORTED',
  'REQUEST_INVALID',
  'SCHEMA_MISSING',
  'TUPLE_INVALID',
]);

/** Whether a correct application meets this code in its normal work, as with a missing row or a change of leader. */
export function isExpectedCode(code: ErrorCode): boolean {
  const { status } = errorCatalog[code];
  return (status < 500 || status === 503) && !MISTAKES.has(code);
}

export interface ClusterErrorOptions {
  /** Replaces the default message: say what happened, why, and what to do. */
  readonly message?: string;
  readonly field?: string;
  readonly details?: Readonly<Record<string, unknown>>;
  /** Default: the effect that the catalogue lists for the code. */
  readonly effect?: Effect | undefined;
  /** The IPROTO error number. Default: the closest match for the code. */
  readonly protocolNumber?: ErrorNumber;
  readonly cause?: unknown;
}

/** An expected failure, whose `code` is from the error catalogue and determines the HTTP status. */
export class ClusterError extends Error {
  override readonly name = 'ClusterError';
  readonly code: ErrorCode;
  /** What the failed call has changed, over all of its attempts. */
  readonly effect: Effect;
  readonly field: string | undefined;
  readonly details: Readonly<Record<string, unknown>> | undefined;
  readonly protocolNumber: ErrorNumber | undefined;

  constructor(code: ErrorCode, options: ClusterErrorOptions = {}) {
    const isFrameless = beginError(isExpectedCode(code));
    super(options.message ?? catalog[code].message, { cause: options.cause });
    endError(this, isFrameless);
    this.code = code;
    this.effect = options.effect ?? catalog[code].effect;
    this.field = options.field;
    this.details = options.details;
    this.protocolNumber = options.protocolNumber;
  }

  get status(): number {
    return catalog[this.code].status;
  }
}

/** Returns undefined if the error is about the request itself, as an application's own error always is. */
export function obstacleOf(error: unknown): Obstacle | undefined {
  if (!(error instanceof ClusterError) || (error as Error).name === 'AppError') return undefined;
  return isErrorCode(error.code) ? errorCatalog[error.code].obstacle : undefined;
}

/**
 * Whether nothing was applied and a retry may succeed. `SCHEMA_MISSING` counts as such an error, because a lagging
 * instance may not have created a new space yet.
 */
export function mayPassOnRetry(error: unknown): error is ClusterError {
  if (!(error instanceof ClusterError) || obstacleOf(error) === undefined) return false;
  return error.effect === 'none' && (error.status === 503 || error.code === 'SCHEMA_MISSING');
}

/** Returns the form in which an error is sent to HTTP clients and to peers. */
export function renderError(error: ClusterError): {
  readonly code: ErrorCode;
  readonly message: string;
  readonly effect: Effect;
  readonly field?: string;
  readonly details?: Readonly<Record<string, unknown>>;
} {
  const { code, message, effect, field, details } = error;
  return {
    code,
    message,
    effect,
    ...(field === undefined ? {} : { field }),
    ...(details === undefined ? {} : { details }),
  };
}
