/** Reads a storage's replies to plain requests. */
import { errorNumber } from '../../foundation/error-numbers.ts';
import { ClusterError, isErrorCode, obstacleOf } from '../../foundation/errors.ts';
import { withSentEffect } from '../../net/core/effects.ts';
import { maySucceedSoon } from '../../net/core/execution-proof.ts';
import { errorFieldsIn } from '../../net/core/iproto/error-fields.ts';
import type { PeerReply } from '../../net/core/iproto/peer-frames.ts';
import { ERROR_FLAG, key } from '../../net/core/iproto/protocol.ts';
import { readUint32 } from '../../net/core/iproto/uint32.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import type { Value } from '../../net/core/values/values.ts';

/**
 * The offset of the row count in a reply body. It is fixed, because the body always starts with a map header, the data
 * key and a MessagePack `array 32` header.
 */
const COUNT_AT = 3;
export const ROWS_AT = 7;

/** The error numbers that show that the instance is not the leader. */
const leaderless: ReadonlySet<number> = new Set([errorNumber.READONLY, errorNumber.LOADING]);

/** Returns the number of rows in a reply, which must be a successful one. */
export function rowCount({ bytes, bodyAt }: PeerReply): number {
  return readUint32(bytes, bodyAt + COUNT_AT);
}

export function hasRow(reply: PeerReply): boolean {
  return rowCount(reply) !== 0;
}

export type ErrorReply =
  /** The request had no effect, and the general path may have more success. */
  | { readonly kind: 'misdirected' }
  /** The request must not be repeated, because it would run behind later calls for its key, and might then succeed. */
  | { readonly kind: 'refused'; readonly error: ClusterError }
  /** The write may have been applied. */
  | { readonly kind: 'unknown'; readonly reason: string };

const MISDIRECTED: ErrorReply = { kind: 'misdirected' };

/**
 * A write is judged by the effect of its error, and one without a known code may have had any. A read is refused only if
 * it has waited for its bucket in vain.
 */
export function judgeErrorReply(reply: PeerReply, mode: 'read' | 'write'): ErrorReply {
  if ((reply.code & ~ERROR_FLAG) === errorNumber.WRONG_SCHEMA_VERSION) return MISDIRECTED;
  const body = decode(reply.bytes, reply.bodyAt) as Readonly<Record<string, Value>>;
  const error = errorIn(body);
  if (mode === 'read')
    return error?.code === 'OVERLOADED' ? { kind: 'refused', error } : MISDIRECTED;
  if (error === undefined || error.effect === 'unknown')
    return { kind: 'unknown', reason: body[key.ERROR_24] as string };
  return isMisdirected(error) ? MISDIRECTED : { kind: 'refused', error };
}

/** Returns whether the error is about the leader, the bucket, the schema or the connection, and not about the write. */
function isMisdirected(error: ClusterError): boolean {
  if (error.effect !== 'none') return false;
  if (maySucceedSoon(error) || obstacleOf(error) === 'instance') return true;
  return error.code === 'SCHEMA_MISSING' || error.code === 'UNAUTHORIZED';
}

function errorIn(body: Readonly<Record<string, Value>>): ClusterError | undefined {
  const { name, effect, field, details } = errorFieldsIn(body[key.ERROR]);
  if (typeof name !== 'string' || !isErrorCode(name)) return undefined;
  const decoded = new ClusterError(name, {
    message: body[key.ERROR_24] as string,
    ...(typeof field === 'string' && { field }),
    ...(details != null && { details: details as Readonly<Record<string, Value>> }),
  });
  return withSentEffect(decoded, effect);
}

export function isLeaderless({ code }: PeerReply): boolean {
  return leaderless.has(code & ~ERROR_FLAG);
}
