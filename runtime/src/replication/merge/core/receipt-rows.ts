/**
 * Distinguishes the rows of the receipt spaces. A call's receipt is written once. A mutation job's receipt is rewritten by
 * each step of the job, and a cause (see `jobs/core/causes.ts`) by the steps of every job in its bucket.
 */
import { decode } from '../../../net/core/msgpack/decode.ts';
import type { Tuple } from '../../../net/core/values/values.ts';
import type { Change } from './merge-spaces.ts';

const CALL_RECEIPTS = '_receipt';
const JOB_PREFIX = 'job:';
const [ID, IS_SUCCESS, CAUSE_MARK] = [1, 3, 5];

function receiptOf({ space, kind, bytes }: Change): Tuple | undefined {
  return space === CALL_RECEIPTS && kind === 'replace' ? (decode(bytes) as Tuple) : undefined;
}

export function isCause(change: Change): boolean {
  return receiptOf(change)?.[CAUSE_MARK] != null;
}

export function isJobReceipt(change: Change): boolean {
  const id = receiptOf(change)?.[ID];
  return typeof id === 'string' && id.startsWith(JOB_PREFIX);
}

/** Whether the stored row with the key of a lost receipt means that its call or job must not run again. */
export function isFinal(change: Change, stored: Uint8Array): boolean {
  return !isJobReceipt(change) || (decode(stored) as Tuple)[IS_SUCCESS] === true;
}
