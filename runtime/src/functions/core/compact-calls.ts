/**
 * The compact encoding of `bucket.call` for mutations and queries, which needs the capability `compact-calls`.
 *
 *   call:     [replicaSetUuid, bucketId, role, fn, timeoutMs, sender, sentMs, input, user, key, waitMs]
 *   mutation: the same, followed by [id, isIdempotencyKey, isRepeat, deadline]
 *   then:     [fingerprint], unless the sender has none
 *   result:   the query's bytes, or the mutation's [isSuccess, bytes]
 *
 * A new field is appended, because a reader ignores the items that it does not know. A call that this encoding would
 * change in any way is sent in the general one.
 */
import type { CompactForm } from '../../net/core/compact-form.ts';
import { MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { encodeWith, type MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { pooledCopy } from '../../net/core/msgpack/pooled-copy.ts';
import {
  type MutationRequest,
  mutationRequestSchema,
  type Outcome,
  type QueryRequest,
  queryRequestSchema,
} from './messages.ts';

/** The body of `bucket.call` as a router sends it for one bucket. */
interface Body {
  readonly replicaSetUuid: string;
  readonly bucketId: number;
  readonly mode: 'read' | 'write';
  readonly role: string;
  readonly fn: string;
  readonly args: readonly unknown[];
  readonly timeoutMs: number;
  readonly sender: number;
  readonly sentMs: number;
}

type Request = QueryRequest | MutationRequest;

/** The number of properties that the encoding carries, and of the items that they take. */
const BODY_FIELDS = 9;
const QUERY_FIELDS = 5;
const MUTATION_FIELDS = 9;
const QUERY_ITEMS = 11;
const MUTATION_ITEMS = 15;
/** Larger values gain nothing, and the general encoding enforces the limits on the size of calls and replies. */
const BYTES_MAX = 16 * 1024;
const TEXT_MAX = 1024;
const KEY_PARTS_MAX = 15;

const NOTHING = new Uint8Array(0);
const reader = new MsgpackReader(NOTHING);

export const compactCalls: CompactForm = {
  method: 'bucket.call',
  name: 'bucket.keyed',

  encodeBody(given) {
    const body = given as Body;
    const request = requestOf(body);
    if (request === undefined || !fits(body, request)) return undefined;
    return encodeWith((writer) => write(writer, body, request));
  },

  decodeBody: (bytes) => readWith(readBody, bytes, 0),

  encodeResult(result) {
    if (isShort(result)) return encodeWith((writer) => writer.binary(result));
    const isOutcome = Array.isArray(result) && result.length === 2;
    if (!isOutcome || typeof result[0] !== 'boolean' || !isShort(result[1])) return undefined;
    return encodeWith((writer) => writer.value(result));
  },

  decodeResult(bytes, at) {
    const first = bytes[at];
    if (first === 0x92) return readWith(readOutcome, bytes, at + 1);
    return first === 0xc4 || first === 0xc5 ? readWith(readBytes, bytes, at) : undefined;
  },
};

/** Returns the request of a mutation or query, if the body has one and neither has a field that would be dropped. */
function requestOf(body: Body): Request | undefined {
  const { fn, args, mode } = body;
  const isMutation = mode === 'write';
  if (typeof fn !== 'string' || !fn.startsWith(isMutation ? 'mutation.' : 'query.'))
    return undefined;
  if (args.length !== 1 || Object.keys(body).length !== BODY_FIELDS) return undefined;
  const { data } = (isMutation ? mutationRequestSchema : queryRequestSchema).safeParse(args[0]);
  if (data?.waitMs === undefined) return undefined;
  const fields = Object.keys(args[0] as object).length - (data.fingerprint === undefined ? 0 : 1);
  return fields === (isMutation ? MUTATION_FIELDS : QUERY_FIELDS) ? data : undefined;
}

function fits(body: Body, request: Request): boolean {
  const { key } = request;
  return (
    request.bucketId === body.bucketId &&
    Number.isFinite(body.timeoutMs + body.sender + body.sentMs) &&
    isShort(request.input) &&
    isExact(request.user) &&
    (!('id' in request) || isExact(request.id)) &&
    key.length <= KEY_PARTS_MAX &&
    key.every(isExact)
  );
}

/** Returns whether the reader would return this very value. UTF-8 cannot represent an unpaired surrogate. */
function isExact(part: QueryRequest['key'][number]): boolean {
  if (typeof part === 'string') return part.length <= TEXT_MAX && part.isWellFormed();
  return typeof part === 'number' || typeof part === 'boolean';
}

function isShort(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array && value.length <= BYTES_MAX;
}

function write(writer: MsgpackWriter, body: Body, request: Request): void {
  const { fingerprint } = request;
  const items = 'id' in request ? MUTATION_ITEMS : QUERY_ITEMS;
  writer.arrayHeader(fingerprint === undefined ? items : items + 1);
  writer.value(body.replicaSetUuid);
  writer.value(body.bucketId);
  writer.value(body.role);
  writer.value(body.fn);
  writer.value(body.timeoutMs);
  writer.value(body.sender);
  writer.value(body.sentMs);
  writer.binary(request.input);
  writer.text(request.user);
  writer.value(request.key);
  writer.value(request.waitMs);
  if ('id' in request) writeAttempt(writer, request);
  if (fingerprint !== undefined) writer.value(fingerprint);
}

function writeAttempt(writer: MsgpackWriter, request: MutationRequest): void {
  writer.text(request.id);
  writer.value(request.isIdempotencyKey);
  writer.value(request.isRepeat);
  writer.value(request.deadline);
}

function readWith<T>(read: () => T, bytes: Uint8Array, at: number): T {
  reader.reset(bytes, at);
  try {
    const value = read();
    if (reader.position > bytes.length) throw new RangeError('the value is cut short');
    return value;
  } finally {
    // The reader would otherwise keep the connection's buffer in memory.
    reader.reset(NOTHING, 0);
  }
}

function readBody(): Record<keyof Body, unknown> {
  const count = reader.arrayHeader();
  const replicaSetUuid = reader.key();
  const bucketId = reader.value();
  const role = reader.key();
  const fn = reader.key();
  const timeoutMs = reader.value();
  const sender = reader.value();
  const sentMs = reader.value();
  const isMutation = typeof fn === 'string' && fn.startsWith('mutation.');
  const items = isMutation ? MUTATION_ITEMS : QUERY_ITEMS;
  if (count < items) throw new RangeError('too few items');
  const mode = isMutation ? 'write' : 'read';
  const request = readRequest(bucketId, isMutation);
  if (count > items) request.fingerprint = reader.key();
  const args = [request];
  return { replicaSetUuid, bucketId, mode, role, fn, args, timeoutMs, sender, sentMs };
}

function readRequest(
  bucketId: unknown,
  isMutation: boolean,
): Partial<Record<keyof MutationRequest, unknown>> {
  const input = readBytes();
  const user = reader.key();
  const key = reader.value();
  const waitMs = reader.value();
  if (!isMutation) return { input, user, key, bucketId, waitMs };
  const id = reader.value();
  const isIdempotencyKey = reader.value();
  const isRepeat = reader.value();
  const deadline = reader.value();
  return { input, user, key, bucketId, id, isIdempotencyKey, isRepeat, deadline, waitMs };
}

function readOutcome(): Outcome {
  return [reader.value() === true, readBytes()];
}

/** Reads a binary of at most 64 KiB. The reader's own copy would be allocated outside the heap, which is slow. */
function readBytes(): Uint8Array {
  const { bytes, position } = reader;
  const first = bytes[position];
  if (first !== 0xc4 && first !== 0xc5) throw new RangeError('a binary was expected');
  const start = position + (first === 0xc4 ? 2 : 3);
  const high = first === 0xc4 ? 0 : (bytes[position + 1] ?? 0);
  reader.position = start + high * 0x100 + (bytes[start - 1] ?? 0);
  return pooledCopy(bytes, start, Math.min(reader.position, bytes.length));
}
