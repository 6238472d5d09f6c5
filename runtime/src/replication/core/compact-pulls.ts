/**
 * The compact encoding of `replication.pull`. It writes fields by position,
 * and has the same meaning as the general encoding. A seat is two fields: its UUID and its incarnation.
 *
 *   request:  [replica set, seat, term, session, position's term, position's sequence, waitMs]
 *             and in an early pull or a report also [..., received term, received sequence, 1 for a report or else 0]
 *   response: [term, acknowledged term, acknowledged sequence, [seat, ...], [term, first sequence, row count, payload, ...]]
 *
 * It covers only what steady replication needs. Any other request uses the general method, and any other response, or an
 * error, has the general encoding, which begins with a map.
 */
import type { Seat } from '../../contract/provider-records.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { readUint32, writeUint32 } from '../../net/core/iproto/uint32.ts';
import { MsgpackReader } from '../../net/core/msgpack/decode.ts';
import type { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { copyPayload } from '../../storage/core/payload-slabs.ts';
import type { Batch } from '../../storage/wal/core/log-format.ts';
import { type NewRows, type PullAnswer, type PullRequest, receivedOf } from './messages.ts';

/** The method's name on the wire. An instance that does not know it responds with `NOT_FOUND`. */
export const COMPACT_PULL = 'replication.rows';

const REQUEST_FIELDS = 8;
/** The previous release rejects a request of this length. */
const EARLY_FIELDS = 11;
const ANSWER_FIELDS = 5;
const SEAT_FIELDS = 2;
const BATCH_FIELDS = 4;
const FIXARRAY = 0x90;
const BINARY_32 = 0xc6;
const BINARY_HEADER = 5;

const reader = new MsgpackReader(new Uint8Array(0));

export function isCompactRequest({ isIncomplete, building, waitMs }: PullRequest): boolean {
  return isIncomplete !== true && building === undefined && Number.isInteger(waitMs);
}

export function writeCompactRequest(out: MsgpackWriter, request: PullRequest): void {
  const isEarly = request.received !== undefined || request.isReport === true;
  out.arrayHeader(isEarly ? EARLY_FIELDS : REQUEST_FIELDS);
  out.text(request.replicaSetUuid);
  writeSeat(out, request.seat);
  out.uint(request.term);
  out.uint(request.session);
  out.uint(request.position.term);
  out.uint(request.position.sequence);
  out.uint(request.waitMs);
  if (!isEarly) return;
  const { term, sequence } = receivedOf(request);
  out.uint(term);
  out.uint(sequence);
  out.uint(request.isReport === true ? 1 : 0);
}

/** The bytes at `at` must be valid MessagePack. Throws `REQUEST_INVALID` if they are not a request. */
export function readCompactRequest(bytes: Uint8Array, at: number): PullRequest {
  const isEarly = bytes[at] === FIXARRAY + EARLY_FIELDS;
  if (!isEarly && bytes[at] !== FIXARRAY + REQUEST_FIELDS) throw malformed();
  reader.reset(bytes, at + 1);
  const request: PullRequest = {
    replicaSetUuid: readUuid(),
    seat: readSeat(),
    term: readInteger(1),
    session: readInteger(0),
    position: { term: readInteger(0), sequence: readInteger(0) },
    waitMs: readInteger(0),
  };
  if (!isEarly) return request;
  request.received = { term: readInteger(0), sequence: readInteger(0) };
  request.isReport = readInteger(0) === 1;
  return request;
}

/** The encoding has no field for `keepsSchema`, so it is used only where that is true. */
export function isCompactAnswer(answer: PullAnswer, keepsSchema: boolean): answer is NewRows {
  return keepsSchema && answer.kind === 'rows' && (answer.digest ?? answer.indexes) === undefined;
}

export function writeCompactAnswer(out: MsgpackWriter, answer: NewRows): void {
  const { acknowledged, inSync, batches } = answer;
  out.arrayHeader(ANSWER_FIELDS);
  out.uint(answer.term);
  out.uint(acknowledged.term);
  out.uint(acknowledged.sequence);
  out.arrayHeader(SEAT_FIELDS * inSync.length);
  for (const seat of inSync) writeSeat(out, seat);
  out.arrayHeader(BATCH_FIELDS * batches.length);
  for (const { term, firstSequence, rowCount, payload } of batches) {
    out.uint(term);
    out.uint(firstSequence);
    out.uint(rowCount);
    out.reserve(BINARY_HEADER);
    out.bytes[out.length] = BINARY_32;
    writeUint32(out.bytes, out.length + 1, payload.length);
    out.length += BINARY_HEADER;
    out.raw(payload, 0, payload.length);
  }
}

/**
 * Returns undefined if the response has the general encoding, and throws if it is malformed. The result does not refer
 * to `bytes`.
 */
export function readCompactAnswer(bytes: Uint8Array, at: number, end: number): NewRows | undefined {
  if (bytes[at] !== FIXARRAY + ANSWER_FIELDS) return undefined;
  reader.reset(bytes, at + 1);
  const term = readInteger(1);
  const acknowledged = { term: readInteger(0), sequence: readInteger(0) };
  const inSync: Seat[] = [];
  for (let left = reader.arrayHeader(); left > 0; left -= SEAT_FIELDS) inSync.push(readSeat());
  const batches: Batch[] = [];
  for (let left = reader.arrayHeader(); left > 0; left -= BATCH_FIELDS)
    batches.push(readBatch(end));
  if (reader.position !== end) throw malformed();
  return { kind: 'rows', term, acknowledged, inSync, batches, keepsSchema: true };
}

function writeSeat(out: MsgpackWriter, { uuid, incarnation }: Seat): void {
  out.text(uuid);
  out.uint(incarnation);
}

function readSeat(): Seat {
  return { uuid: readUuid(), incarnation: readInteger(1) };
}

function readBatch(end: number): Batch {
  const term = readInteger(0);
  const firstSequence = readInteger(1);
  const rowCount = readInteger(1);
  const { bytes, position } = reader;
  const start = position + BINARY_HEADER;
  reader.position = start + readUint32(bytes, position + 1);
  if (bytes[position] !== BINARY_32 || reader.position > end) throw malformed();
  return { term, firstSequence, rowCount, payload: copyPayload(bytes, start, reader.position) };
}

function readUuid(): string {
  const value = reader.key();
  if (typeof value !== 'string') throw malformed();
  return value;
}

function readInteger(least: number): number {
  const value = reader.value();
  if (!Number.isSafeInteger(value) || (value as number) < least) throw malformed();
  return value as number;
}

function malformed(): ClusterError {
  const message = `A message of ${COMPACT_PULL} is malformed.`;
  return new ClusterError('REQUEST_INVALID', { message });
}
