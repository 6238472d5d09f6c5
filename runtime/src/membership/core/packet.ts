/**
 * The wire format of gossip packets.
 *
 *     version   one byte: 1 for a packet, and 2 for the encrypted envelope around one
 *     head      [cluster, kind, sequence, hops, wall time]
 *     from      the sender's own entry
 *     to        the sender's entry for the recipient, or nil for any recipient
 *     entries   further entries, until the end of the packet
 *
 * Everything after the version is MessagePack, and an entry is [uri, status, incarnation, payload]. A packet is small
 * enough to avoid IP fragmentation. Invalid input is rejected with a reason, and never causes an exception.
 */
import { HOST_PORT } from '../../contract/cluster-config.ts';
import { MsgpackReader } from '../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { checkedEnd } from '../../net/core/msgpack/skip.ts';
import type { Value } from '../../net/core/values/values.ts';
import { GOSSIP_STATUSES, type GossipEntry, INCARNATION_MAX } from './entry.ts';
import { ENVELOPE_BYTES } from './envelope.ts';

/** An Ethernet MTU of 1500 bytes, minus the IP and UDP headers. */
export const PACKET_BYTES_MAX = 1472;

/**
 * `sync` asks the recipient for any entries that are newer than the sender's, and `synced` is its response. `word` is a
 * one-way announcement.
 */
export type PacketKind = 'ping' | 'ack' | 'sync' | 'synced' | 'word';

export interface PacketHead {
  readonly cluster: string;
  readonly kind: PacketKind;
  /** The sender's request number. A response repeats the number of its request. */
  readonly sequence: number;
  /** How many times the packet has been relayed: 0 or 1. */
  readonly hops: number;
  /** The sender's wall-clock time in milliseconds, for estimating clock skew. */
  readonly wallMs: number;
  readonly from: GossipEntry;
  readonly to: GossipEntry | undefined;
}

export interface GossipPacket extends PacketHead {
  readonly entries: readonly GossipEntry[];
}

export type DecodedPacket =
  | { readonly kind: 'packet'; readonly packet: GossipPacket }
  | { readonly kind: 'refused'; readonly reason: string };

const VERSION = 1;
const KINDS: readonly PacketKind[] = ['ping', 'ack', 'sync', 'synced', 'word'];
/** These payload keys are sent as their index in this list, so the list is append-only. */
const KEYS = ['uuid', 'alias', 'state', 'state_prev', 'leader_uuid', 'raft_term'];
const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const HEAD_VALUES = 5;
const ENTRY_VALUES = 4;
const VALUES_BEFORE_ENTRIES = 3;
const NIL = 0xc0;

export interface EncodedPacket {
  readonly bytes: Uint8Array;
  /** The entries that fitted into the packet. */
  readonly carried: readonly GossipEntry[];
}

/** Encodes a packet with as many of the `wanted` entries as fit, in order. */
export function encodePacket(head: PacketHead, wanted: Iterable<GossipEntry>): EncodedPacket {
  const writer = new MsgpackWriter(2 * PACKET_BYTES_MAX);
  // MessagePack encodes an integer below 128 as that single byte.
  writer.uint(VERSION);
  writer.arrayHeader(HEAD_VALUES);
  writeText(writer, head.cluster);
  writer.uint(KINDS.indexOf(head.kind));
  writer.uint(head.sequence);
  writer.uint(head.hops);
  writer.uint(head.wallMs);
  writeEntry(writer, head.from);
  if (head.to === undefined) writer.nil();
  else writeEntry(writer, head.to);
  const carried: GossipEntry[] = [];
  for (const entry of wanted) {
    const before = writer.length;
    writeEntry(writer, entry);
    if (writer.length > PACKET_BYTES_MAX - ENVELOPE_BYTES) {
      writer.length = before;
      break;
    }
    carried.push(entry);
  }
  return { bytes: writer.take(), carried };
}

export function decodePacket(bytes: Uint8Array): DecodedPacket {
  return decodeValues(bytes, Number.POSITIVE_INFINITY);
}

/** Decodes only what precedes the further entries, which is a small part of a large cluster's packets. */
export function decodeHead(bytes: Uint8Array): PacketHead | undefined {
  const decoded = decodeValues(bytes, VALUES_BEFORE_ENTRIES);
  return decoded.kind === 'packet' ? decoded.packet : undefined;
}

function decodeValues(bytes: Uint8Array, limit: number): DecodedPacket {
  if (bytes.length === 0) return refused('it is empty');
  if (bytes.length > PACKET_BYTES_MAX)
    return refused(`it is too long: the limit is ${PACKET_BYTES_MAX} bytes`);
  if (bytes[0] !== VERSION) return refused(`its version is ${bytes[0] ?? 0}, not ${VERSION}`);
  const packet = readPacket(readValues(bytes, limit) ?? []);
  return packet === undefined ? refused('it is not a gossip packet') : { kind: 'packet', packet };
}

function readPacket(values: readonly Value[]): GossipPacket | undefined {
  const [first, second, third, ...others] = values;
  const head = readHead(first);
  const from = readEntry(second);
  const to = readEntry(third);
  if (head === undefined || from === undefined || (to === undefined && third !== null))
    return undefined;
  const entries = others.map(readEntry).filter((entry) => entry !== undefined);
  return entries.length === others.length ? { ...head, from, to, entries } : undefined;
}

function refused(reason: string): DecodedPacket {
  return { kind: 'refused', reason };
}

/** An entry is immutable and goes into many packets, so its encoding is cached. */
const encodedEntries = new WeakMap<GossipEntry, Uint8Array>();

function writeEntry(writer: MsgpackWriter, entry: GossipEntry): void {
  const cached = encodedEntries.get(entry);
  if (cached !== undefined) return writer.raw(cached, 0, cached.length);
  const start = writer.length;
  encodeEntry(writer, entry);
  encodedEntries.set(entry, writer.bytes.slice(start, writer.length));
}

function encodeEntry(writer: MsgpackWriter, entry: GossipEntry): void {
  writer.arrayHeader(ENTRY_VALUES);
  writer.text(entry.uri);
  writer.uint(GOSSIP_STATUSES.indexOf(entry.status));
  writer.uint(entry.incarnation);
  const payload = Object.entries(entry.payload);
  writer.mapHeader(payload.length);
  for (const [key, value] of payload) {
    const place = KEYS.indexOf(key);
    if (place === -1) writer.text(key);
    else writer.uint(place);
    writeText(writer, value);
  }
}

/** Writes a UUID in binary form, which is half the size of its string. */
function writeText(writer: MsgpackWriter, text: string): void {
  if (UUID.test(text)) writer.uuid(text);
  else writer.text(text);
}

/** Returns up to `limit` values after the version byte, or undefined if any is truncated or invalid. */
function readValues(bytes: Uint8Array, limit: number): readonly Value[] | undefined {
  const reader = new MsgpackReader(bytes, 1);
  const values: Value[] = [];
  while (reader.position < bytes.length && values.length < limit) {
    const isNil = bytes[reader.position] === NIL;
    if (!isNil && checkedEnd(bytes, reader.position, bytes.length) < 0) return undefined;
    values.push(reader.value());
  }
  return values;
}

function readHead(value: Value | undefined): Omit<PacketHead, 'from' | 'to'> | undefined {
  if (!Array.isArray(value) || value.length !== HEAD_VALUES) return undefined;
  const [cluster, kindPlace, ...numbers] = value as readonly unknown[];
  const kind = isCount(kindPlace) ? KINDS[kindPlace] : undefined;
  if (typeof cluster !== 'string' || kind === undefined || !numbers.every(isCount))
    return undefined;
  const [sequence = 0, hops = 0, wallMs = 0] = numbers;
  return { cluster, kind, sequence, hops, wallMs };
}

function readEntry(value: Value | undefined): GossipEntry | undefined {
  if (!Array.isArray(value) || value.length !== ENTRY_VALUES) return undefined;
  const [uri, statusPlace, incarnation, map] = value as readonly Value[];
  const status = isCount(statusPlace) ? GOSSIP_STATUSES[statusPlace] : undefined;
  const payload = readPayload(map);
  const isFit = typeof uri === 'string' && HOST_PORT.test(uri) && isCount(incarnation);
  if (!isFit || incarnation > INCARNATION_MAX || status === undefined || payload === undefined)
    return undefined;
  return { uri, status, incarnation, payload };
}

function readPayload(value: Value | undefined): GossipEntry['payload'] | undefined {
  if (value?.constructor !== Object) return undefined;
  const pairs = Object.entries(value as Readonly<Record<string, Value>>);
  // An integer key is decoded as a string of digits.
  const named = pairs.map(([key, text]) => {
    const name = /^\d+$/.test(key) ? KEYS[Number(key)] : undefined;
    return [name ?? key, text] as const;
  });
  if (named.some(([, text]) => typeof text !== 'string')) return undefined;
  return Object.fromEntries(named) as Record<string, string>;
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
