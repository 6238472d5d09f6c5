/**
 * Requests as a link writes them, and replies as it reads them: frames of one layout, so that the type of a request can
 * be changed in its place, and the head of a reply is not searched for.
 */
import type { MsgpackWriter } from '../msgpack/encode.ts';
import { key, requestType } from './protocol.ts';
import { REPLY_HEADER_SIZE } from './reply.ts';
import { readUint32, writeUint32 } from './uint32.ts';

/** Length 5, map, type 1+1, number 1+9. */
const HEAD_SIZE = 18;
/** Bucket 1+5, schema version 1+5. */
const OF_BUCKET_SIZE = 12;
const TYPE_AT = 7;
const SYNC_AT = 10;
const FRAME = 5;

/** Numbers of requests: a place among the open ones, and how often that was used. */
export interface Ticket {
  readonly place: number;
  readonly turn: number;
}

export interface RequestHead {
  /** Of the protocol. */
  readonly type: number;
  /** Of the rows that are asked for, where the storage has to check it. Default 0: none. */
  readonly bucketId?: number;
  /** For which the request was made; only with a bucket. */
  readonly schemaVersion?: number;
}

/** Begins a request at the end of `out`: the position that `closeRequest` takes once the body is written. */
export function openRequest(
  out: MsgpackWriter,
  { type, bucketId = 0, schemaVersion = 0 }: RequestHead,
  { place, turn }: Ticket,
): number {
  out.reserve(HEAD_SIZE + OF_BUCKET_SIZE);
  const { bytes, length: at } = out;
  bytes[at] = 0xce;
  bytes[at + 5] = bucketId === 0 ? 0x82 : 0x84;
  bytes[at + 6] = key.REQUEST_TYPE;
  bytes[at + TYPE_AT] = type;
  bytes[at + 8] = key.SYNC;
  bytes[at + 9] = 0xcf;
  writeUint32(bytes, at + SYNC_AT, turn);
  writeUint32(bytes, at + SYNC_AT + 4, place);
  out.length = at + HEAD_SIZE;
  if (bucketId === 0) return at;
  bytes[at + 18] = key.BUCKET_ID;
  bytes[at + 19] = 0xce;
  writeUint32(bytes, at + 20, bucketId);
  bytes[at + 24] = key.SCHEMA_VERSION;
  bytes[at + 25] = 0xce;
  writeUint32(bytes, at + 26, schemaVersion);
  out.length = at + HEAD_SIZE + OF_BUCKET_SIZE;
  return at;
}

export function closeRequest(out: MsgpackWriter, at: number): void {
  writeUint32(out.bytes, at + 1, out.length - at - FRAME);
}

/** What was given up before it left asks for nothing any more: its place in the stream stays. */
export function voidRequest(out: MsgpackWriter, at: number): void {
  out.bytes[at + TYPE_AT] = requestType.PING;
}

/** A reply with positions into the buffer that was read from the socket: one object is filled anew for each. */
export class LinkReply implements Ticket {
  bytes: Uint8Array = new Uint8Array(0);
  /** 0, or the number of an error with its flag. */
  code = 0;
  place = 0;
  turn = 0;
  schemaVersion = 0;
  bodyAt = 0;
  end = 0;

  /** Of the whole frame from `at` to `end`; false where an instance would have laid it out otherwise. */
  read(bytes: Uint8Array, at: number, end: number): boolean {
    if (end - at <= REPLY_HEADER_SIZE || !isHead(bytes, at)) return false;
    this.bytes = bytes;
    this.code = readUint32(bytes, at + 8);
    this.turn = readUint32(bytes, at + 14);
    this.place = readUint32(bytes, at + 18);
    this.schemaVersion = readUint32(bytes, at + 24);
    this.bodyAt = at + REPLY_HEADER_SIZE;
    this.end = end;
    return true;
  }
}

function isHead(bytes: Uint8Array, at: number): boolean {
  return (
    bytes[at] === 0xce &&
    bytes[at + 5] === 0x83 &&
    bytes[at + 6] === key.REQUEST_TYPE &&
    bytes[at + 7] === 0xce &&
    bytes[at + 12] === key.SYNC &&
    bytes[at + 13] === 0xcf &&
    bytes[at + 22] === key.SCHEMA_VERSION &&
    bytes[at + 23] === 0xce
  );
}
