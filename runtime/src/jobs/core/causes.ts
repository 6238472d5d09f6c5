/**
 * Records in the WAL what each step of a mutation job depends on, so that a restore never keeps a step without its cause.
 *
 * The effect of a job depends on its claim, the job's end on the effect, and the expiry of its receipt on the end. These
 * steps alternate between two replica sets, and a restore cuts the WAL of each set separately. So each step stores the
 * acknowledged WAL position of the set that caused it, in its own transaction. `backup/core/settle-causes.ts` reads them.
 *
 * A cause is stored as a short-lived receipt in the bucket that the step changed. A transfer of the bucket therefore
 * writes it into the receiver's WAL too, together with the rows that depend on it.
 */
import { z } from 'zod';
import { receiptExpiry } from '../../functions/core/attempt-times.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import type { Tuple } from '../../net/core/values/values.ts';

export const causeSchema = z.tuple([z.string(), z.int(), z.int()]).readonly();
export type Cause = readonly [replicaSetUuid: string, term: number, sequence: number];

/** Causes are kept this long, and a restore looks for them this far back from its time. */
export const CAUSE_MS = receiptExpiry(0);

/** The receipts of calls have no request hash, so a caller cannot forge a cause by choosing the ID of its call. */
export const CAUSE_MARK_FIELD = 5;
const MARK = new Uint8Array();

/** A bucket has one row for each replica set that has recently caused a change in it. */
export function causeKey(bucketId: number, [replicaSetUuid]: Cause): readonly [number, string] {
  return [bucketId, `cause:${replicaSetUuid}`];
}

export function causeReceipt(bucketId: number, cause: Cause, now: number): Tuple {
  return [...causeKey(bucketId, cause), receiptExpiry(now), true, encode(cause), MARK];
}

/** Returns undefined for any other receipt. */
export function causeIn(receipt: Tuple | undefined): Cause | undefined {
  if (receipt?.[CAUSE_MARK_FIELD] == null) return undefined;
  return decode(receipt[4] as Uint8Array) as unknown as Cause;
}

/** Whether a cause lies beyond a WAL position. Rows that a later term has discarded for good are not beyond it. */
export function isBeyond([, term, sequence]: Cause, ownTerm: number, ownSequence: number): boolean {
  return term > ownTerm || (term === ownTerm && sequence > ownSequence);
}
