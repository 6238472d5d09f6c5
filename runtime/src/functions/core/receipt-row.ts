/** A receipt as its system space stores it, and what the erasure of its sharding key leaves of it. */
import { ClusterError } from '../../foundation/errors.ts';
import { errorToSend } from '../../net/core/internal-codec.ts';
import { type OwnSpace, RECEIPT_SPACE } from '../../storage/core/spaces/own-spaces.ts';
import type { KeyTag } from './key-tag.ts';
import { failure, type Outcome } from './messages.ts';
import { NO_SPACES, type SpaceMarks } from './space-marks.ts';

export const KEY_RECEIPTS = '_idempotency_key' satisfies OwnSpace;
export const RECEIPT_SPACES = [RECEIPT_SPACE, KEY_RECEIPTS] as const;
export const JOB_PREFIX = 'job:';

export type Receipt = readonly [
  bucketId: number,
  id: string | Uint8Array,
  expires: number,
  isSuccess: boolean,
  outcome: Uint8Array,
  requestHash: Uint8Array | null,
  /** These follow the fields of the format. */
  rowNote?: Uint8Array | null,
  jobs?: readonly string[] | null,
  /** It is null once the outcome is erased. */
  keyTag?: KeyTag | null,
  /** The spaces that the call has used. Version 0.6.0 writes a tag without them. */
  spaces?: SpaceMarks,
];

/**
 * Takes the place of `jobs` before the tag of an idempotency key's receipt, if the call did not wait for jobs. No job has this
 * ID, so a repeat that waits fails with `JOB_OUTCOME_UNKNOWN`.
 */
export const UNRECORDED_JOBS = ['1-0-0'] as const;

/** A result of one byte, such as nil or a boolean, says nothing about anybody. Only an idempotency key keeps it for long. */
export function needsTag(outcome: Uint8Array, requestHash: Uint8Array | null): boolean {
  return outcome.length > 1 || requestHash !== null;
}

export function tagOfReceipt(receipt: Receipt): KeyTag | null | undefined {
  return receipt[8];
}

/** That of a mutation job holds only the text of an error, which its job has too, so any erasure of its key may take it. */
export function spacesOfReceipt(receipt: Receipt): SpaceMarks | undefined {
  return isOfJob(receipt[1]) ? NO_SPACES : receipt[9];
}

/** The receipt must have a tag. */
export function withSpaces(receipt: Receipt, spaces: SpaceMarks): Receipt {
  return [...receipt.slice(0, 9), spaces] as unknown as Receipt;
}

function isOfJob(id: Receipt[1]): boolean {
  return typeof id === 'string' && id.startsWith(JOB_PREFIX);
}

/** Whether this is the receipt of a call that version 0.5.0 or earlier has run. The IDs of other rows have a colon. */
export function isUntagged([, id, , , outcome, requestHash, , , keyTag]: Receipt): boolean {
  if (keyTag !== undefined || (typeof id === 'string' && id.includes(':'))) return false;
  return needsTag(outcome, requestHash);
}

/** What a repeat gets in place of an outcome that was erased. */
export function erasedOutcome(wasApplied: boolean): Outcome {
  const message = wasApplied
    ? 'The call was applied earlier, and its result has been erased with its key.'
    : 'The call has failed earlier, and its error has been erased with its key.';
  const details = { applied: wasApplied };
  const effect = wasApplied ? 'applied' : 'none';
  return failure(errorToSend(new ClusterError('KEY_ERASED', { message, effect, details })));
}

/** `ofJob` rewrites the outcome of a mutation job's failed attempt, which has a format of its own. */
export function erasedReceipt(
  [bucketId, id, expires, isSuccess, outcome, requestHash]: Receipt,
  ofJob: (outcome: Uint8Array) => Uint8Array,
): Receipt {
  const left = isOfJob(id) ? ofJob(outcome) : erasedOutcome(isSuccess)[1];
  return [bucketId, id, expires, false, left, requestHash, null, null, null];
}
