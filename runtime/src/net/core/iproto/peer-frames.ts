/**
 * Writes requests and reads replies on binary protocol connections between instances. The frame headers have a fixed
 * layout, so that a request's type can be changed in place, and a reply's header can be read without parsing.
 */
import { decode } from '../msgpack/decode.ts';
import type { MsgpackWriter } from '../msgpack/encode.ts';
import { key, requestType } from './protocol.ts';
import { REPLY_HEADER_SIZE } from './reply.ts';
import { readUint32, writeUint32 } from './uint32.ts';

/**
 * The size of a request header in bytes: 5 for the length, 1 for the map header, 1+1 for the type and 1+9 for the sync.
 */
const HEAD_SIZE = 18;
/**
 * The extra header bytes of a request for a bucket: 1+5 for the bucket id and 1+5 for the schema version (key+value).
 */
const OF_BUCKET_SIZE = 12;
const TYPE_AT = 7;
const SYNC_AT = 10;
const FRAME = 5;
/** The longest delay of a timer. */
const WAIT_MS_MAX = 2 ** 31 - 1;

/** A request's sync number: its slot in the table of open requests, and how often that slot has been used. */
export interface Ticket {
  readonly place: number;
  readonly turn: number;
}

export interface RequestHead {
  /** The protocol's request type. */
  readonly type: number;
  /** The bucket of the requested rows, which the storage must check. The default, 0, means no check. */
  readonly bucketId?: number;
  /** The schema version that the request assumes. It is sent only together with a bucket id. */
  readonly schemaVersion?: number;
  /** Lets the request wait for its bucket. It is sent only together with a bucket id. */
  readonly wait?: WaitTerms | undefined;
}

/**
 * What a storage must know to make a request wait in order. The terms rarely differ between requests, which can therefore
 * still form runs.
 */
export interface WaitTerms {
  /** The id under which the router also sends its calls. */
  readonly sender: number;
  /** How long the router waits for the reply. */
  readonly timeoutMs: number;
  /** Whether a running `callrw` of the same bucket has made the request. */
  readonly isNested: boolean;
}

/** Appends a request header to `out`. Returns the position to pass to `closeRequest` after writing the body. */
export function openRequest(
  out: MsgpackWriter,
  { type, bucketId = 0, schemaVersion = 0, wait }: RequestHead,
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
  if (wait === undefined) return at;
  bytes[at + 5] = 0x85;
  out.uint(key.WAIT_TERMS);
  out.arrayHeader(3);
  out.uint(wait.sender);
  out.uint(Math.min(Math.ceil(wait.timeoutMs), WAIT_MS_MAX));
  out.value(wait.isNested);
  return at;
}

/** Reads the terms from the valid request header at `at`, if it has any. */
export function waitTermsIn(bytes: Uint8Array, at: number): WaitTerms | undefined {
  const terms = (decode(bytes, at) as Readonly<Record<string, unknown>>)[key.WAIT_TERMS];
  const [sender, timeoutMs, isNested] = Array.isArray(terms) ? (terms as unknown[]) : [];
  return typeof sender === 'number' && typeof timeoutMs === 'number'
    ? { sender, timeoutMs, isNested: isNested === true }
    : undefined;
}

export function closeRequest(out: MsgpackWriter, at: number): void {
  writeUint32(out.bytes, at + 1, out.length - at - FRAME);
}

/**
 * Cancels a request that is still in the output buffer, by turning it into a harmless PING. Removing the request
 * instead would mean moving all the frames after it.
 */
export function voidRequest(out: MsgpackWriter, at: number): void {
  out.bytes[at + TYPE_AT] = requestType.PING;
}

/** A reply, as positions in the socket's read buffer. One object is reused for all replies. */
export class PeerReply implements Ticket {
  bytes: Uint8Array = new Uint8Array(0);
  /** This is 0 on success, and otherwise the error number combined with `ERROR_FLAG`. */
  code = 0;
  place = 0;
  turn = 0;
  schemaVersion = 0;
  bodyAt = 0;
  end = 0;

  /** Reads the complete frame from `at` to `end`. Returns false if it does not have a Tonearm instance's layout. */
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
