/** Replies of a storage to requests for one row. */
import { errorNumber } from '../../foundation/error-numbers.ts';
import type { LinkReply } from '../../net/core/iproto/link-frames.ts';
import { ERROR_FLAG, key } from '../../net/core/iproto/protocol.ts';
import { readUint32 } from '../../net/core/iproto/uint32.ts';
import { decode } from '../../net/core/msgpack/decode.ts';

/** Behind the head of a reply: a map, the key of the data, and the number of rows in 32 bits. */
const COUNT_AT = 3;
export const ROWS_AT = 7;

/** Numbers of errors that do not prove that a write did not happen. */
const unclear: ReadonlySet<number> = new Set([
  errorNumber.TIMEOUT,
  errorNumber.WAL_IO,
  errorNumber.UNKNOWN,
]);

/** Numbers of errors of an instance that does not lead. */
const leaderless: ReadonlySet<number> = new Set([errorNumber.READONLY, errorNumber.LOADING]);

/** Of a reply that is no error. */
export function rowCount({ bytes, bodyAt }: LinkReply): number {
  return readUint32(bytes, bodyAt + COUNT_AT);
}

export function hasRow(reply: LinkReply): boolean {
  return rowCount(reply) !== 0;
}

/** Of an error: may something have been written? */
export function isUnclear({ code }: LinkReply): boolean {
  return unclear.has(code & ~ERROR_FLAG);
}

/** Of an error: what the instance says of it. */
export function reasonIn({ bytes, bodyAt }: LinkReply): string {
  const body = decode(bytes, bodyAt) as Readonly<Record<string, unknown>>;
  return String(body[key.ERROR_24]);
}

export function isLeaderless({ code }: LinkReply): boolean {
  return leaderless.has(code & ~ERROR_FLAG);
}
