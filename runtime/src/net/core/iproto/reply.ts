/**
 * Writes binary protocol replies into a growable buffer, in Tarantool's layout. The length prefix and the header have a
 * fixed size, so that counts can be filled in afterwards, and an encoded reply can still be replaced with an error.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { base64OfBytes } from '../../../foundation/node/native-bytes.ts';
import { MsgpackWriter } from '../msgpack/encode.ts';
import { EncodedValue } from '../values/encoded-value.ts';
import type { Value } from '../values/values.ts';
import type { ProtocolError } from './describe-error.ts';
import { ERROR_FLAG, key, requestType } from './protocol.ts';
import { readUint32, writeUint32 } from './uint32.ts';

/**
 * The size of a reply header in bytes: 5 for the length, 1 for the map header, and then key+value for the code (1+5),
 * the sync number (1+9) and the schema version (1+5).
 */
export const REPLY_HEADER_SIZE = 28;
export const FRAME_SIZE = 5;
const CODE_AT = 8;
export const REPLY_SYNC_AT = 14;
/**
 * The offset of the tuple count in a reply. It comes after the header and three more bytes: the body's map header, the
 * data key and the type byte of a 32-bit array.
 */
export const REPLY_COUNT_AT = REPLY_HEADER_SIZE + 3;
export const REPLY_DATA_AT = REPLY_COUNT_AT + 4;

/** The sync number of the request that a reply belongs to. */
export interface ReplyHead {
  readonly syncHigh: number;
  readonly syncLow: number;
}

/** Collects the tuples of a result into a reply. It implements `TupleSink`. */
export class ReplyWriter {
  readonly #mostBytes: number;
  #out = new MsgpackWriter(REPLY_HEADER_SIZE);
  #start = 0;
  #count = 0;
  #lastAt = -1;
  #position: Uint8Array | undefined;

  /** A reply that would exceed `mostBytes` is rejected. */
  constructor(mostBytes: number) {
    this.#mostBytes = mostBytes;
  }

  /** The number of tuples in the current reply. */
  get count(): number {
    return this.#count;
  }

  /** Starts a reply of tuples at the end of `out`. */
  open(out: MsgpackWriter, head: ReplyHead, schemaVersion: number): void {
    this.#start = out.length;
    this.#out = out;
    this.#count = 0;
    this.#lastAt = -1;
    this.#position = undefined;
    writeHeader(out, 0, head, schemaVersion);
    out.reserve(7);
    const { bytes, length } = out;
    bytes[length] = 0x81;
    bytes[length + 1] = key.DATA;
    bytes[length + 2] = 0xdd;
    out.length = length + 7;
  }

  tuple(bytes: Uint8Array, start: number, end: number, view?: DataView): void {
    const out = this.#out;
    if (out.length - this.#start + end - start > this.#mostBytes) this.#refuse();
    this.#lastAt = out.length;
    out.raw(bytes, start, end, view);
    this.#count += 1;
  }

  value(value: Value): void {
    if (value instanceof EncodedValue) return this.tuple(value.bytes, 0, value.bytes.length);
    this.#lastAt = this.#out.length;
    this.#out.value(value);
    if (this.#out.length - this.#start > this.#mostBytes) this.#refuse();
    this.#count += 1;
  }

  endsAt(position: Uint8Array): void {
    this.#position = position;
  }

  /** Adds the position of the last tuple, from which the client can request the next page. */
  position(): void {
    const out = this.#out;
    if (this.#lastAt < 0) return;
    const last = base64OfBytes(this.#position ?? out.bytes.subarray(this.#lastAt, out.length));
    out.bytes[this.#start + REPLY_HEADER_SIZE] = 0x82;
    out.uint(key.POSITION);
    out.text(last);
  }

  close(): void {
    const { bytes } = this.#out;
    writeUint32(bytes, this.#start + REPLY_COUNT_AT, this.#count);
    closeFrame(this.#out, this.#start);
  }

  /** Discards the current reply. */
  abandon(): void {
    this.#out.length = this.#start;
  }

  /** Empties the current reply, even a finished one, so that its tuples can be written again. */
  restart(): void {
    this.#out.bytes[this.#start + REPLY_HEADER_SIZE] = 0x81;
    this.#out.length = this.#start + REPLY_DATA_AT;
    this.#count = 0;
    this.#lastAt = -1;
  }

  /** Returns a copy of the data of the most recently finished reply: the 4-byte tuple count, and then the tuples. */
  data(): Uint8Array {
    return this.#out.bytes.slice(this.#start + REPLY_COUNT_AT, this.#out.length);
  }

  #refuse(): never {
    throw new ClusterError('REQUEST_INVALID', {
      field: 'limit',
      message: `The result is larger than ${this.#mostBytes} bytes: ask for fewer rows at a time.`,
    });
  }
}

/** Writes a success reply without data. */
export function writeOk(out: MsgpackWriter, head: ReplyHead, schemaVersion: number): void {
  writeHeader(out, 0, head, schemaVersion);
  out.reserve(1);
  const { bytes } = out;
  const end = out.length;
  bytes[end] = 0x80;
  out.length = end + 1;
  bytes[end - REPLY_HEADER_SIZE + 4] = REPLY_HEADER_SIZE + 1 - FRAME_SIZE;
}

/** Writes a success reply whose body is the given map. To write an event instead, pass `eventHead` as `head`. */
export function writeBody(
  out: MsgpackWriter,
  head: ReplyHead & { readonly type?: number },
  schemaVersion: number,
  body: readonly (readonly [key: number, value: Value])[],
): void {
  const start = out.length;
  writeHeader(out, head.type ?? 0, head, schemaVersion);
  out.mapHeader(body.length);
  for (const [name, value] of body) {
    out.uint(name);
    out.value(value);
  }
  closeFrame(out, start);
}

export interface ErrorHead extends ReplyHead {
  readonly schemaVersion: number;
  /** True if the client has announced that it can read extended error information. */
  readonly hasStack: boolean;
}

const STACK = { type: 0, file: 1, line: 2, message: 3, errno: 4, number: 5, fields: 6 } as const;

export function writeError(out: MsgpackWriter, head: ErrorHead, error: ProtocolError): void {
  const start = out.length;
  writeHeader(out, ERROR_FLAG | error.number, head, head.schemaVersion);
  out.mapHeader(head.hasStack ? 2 : 1);
  out.uint(key.ERROR_24);
  out.text(error.message);
  if (head.hasStack) writeStack(out, error);
  closeFrame(out, start);
}

function writeStack(out: MsgpackWriter, error: ProtocolError): void {
  const { code, effect, field } = error;
  const name = {
    ...(code !== undefined && { name: code }),
    ...(effect !== undefined && { effect }),
    ...(error.application as object),
  };
  out.uint(key.ERROR);
  out.mapHeader(1);
  out.uint(0);
  out.arrayHeader(1);
  const fields: readonly (readonly [number, Value])[] = [
    [STACK.type, 'ClientError'],
    [STACK.file, ''],
    [STACK.line, 0],
    [STACK.message, error.message],
    [STACK.errno, 0],
    [STACK.number, error.number],
    [STACK.fields, field === undefined ? name : { ...name, field }],
  ];
  out.mapHeader(fields.length);
  for (const [name, value] of fields) {
    out.uint(name);
    out.value(value);
  }
}

/** Returns the sync number of the encoded reply at `start`. */
export function headOf(bytes: Uint8Array, start: number): ReplyHead {
  return {
    syncHigh: readUint32(bytes, start + REPLY_SYNC_AT),
    syncLow: readUint32(bytes, start + REPLY_SYNC_AT + 4),
  };
}

function writeHeader(
  out: MsgpackWriter,
  code: number,
  head: ReplyHead,
  schemaVersion: number,
): void {
  out.reserve(REPLY_HEADER_SIZE);
  const { bytes, length: at } = out;
  bytes[at] = 0xce;
  bytes[at + 1] = bytes[at + 2] = bytes[at + 3] = bytes[at + 4] = 0;
  bytes[at + 5] = 0x83;
  bytes[at + 6] = key.REQUEST_TYPE;
  bytes[at + 7] = 0xce;
  writeUint32(bytes, at + CODE_AT, code);
  bytes[at + 12] = key.SYNC;
  bytes[at + 13] = 0xcf;
  writeUint32(bytes, at + REPLY_SYNC_AT, head.syncHigh);
  writeUint32(bytes, at + REPLY_SYNC_AT + 4, head.syncLow);
  bytes[at + 22] = key.SCHEMA_VERSION;
  bytes[at + 23] = 0xce;
  writeUint32(bytes, at + 24, schemaVersion);
  out.length = at + REPLY_HEADER_SIZE;
}

function closeFrame(out: MsgpackWriter, start: number): void {
  writeUint32(out.bytes, start + 1, out.length - start - FRAME_SIZE);
}

/** The header of an event that no WATCH has asked for. Any other event has the sync number of its key's last WATCH. */
export const eventHead = { type: requestType.EVENT, syncHigh: 0, syncLow: 0 } as const;
