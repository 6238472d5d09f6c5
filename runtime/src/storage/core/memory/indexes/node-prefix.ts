/**
 * Maintains the *prefix* of a tree node: leading bytes that the sort keys (`sort-key.ts`) of all its entries share.
 *
 * Each entry stores a *hint*: the six bytes of its sort key that follow the prefix, as one number. The prefix must be
 * shortened before the node stores a key that does not start with it. A prefix that is shorter than it could be is
 * still correct. It only makes more hints equal, so that searches read more tuples.
 *
 * A node's header holds the prefix, the prefix length, and a countdown to the next attempt to lengthen the prefix. The
 * countdown decreases with each *tie*: a search that had to read tuples because their hints were equal.
 */
import {
  findHint,
  HEADER_BITS,
  HEADER_BYTES,
  hintIn,
  NODE_BITS,
  type NodePool,
  SEGMENT_BITS,
  SEGMENT_MASK,
} from './node-pool.ts';
import { HINT_BYTES, PREFIX_BYTES_MAX, type SortKey, SPANS } from './sort-key.ts';

const LENGTH_AT = PREFIX_BYTES_MAX;
const COUNTDOWN_AT = LENGTH_AT + 1;
/**
 * How many searches in a node must fall back to comparing tuples between two attempts to lengthen the node's key
 * prefix. The attempts are spaced out because lengthening the prefix reads all tuples of the node.
 */
const TIES_BETWEEN_TRIES = 32;

function headersOf(pool: NodePool, node: number): Uint8Array {
  return pool.headers[node >> SEGMENT_BITS] as Uint8Array;
}

function headerAt(node: number): number {
  return (node & SEGMENT_MASK) << HEADER_BITS;
}

export function prefixLength(pool: NodePool, node: number): number {
  return headersOf(pool, node)[headerAt(node) + LENGTH_AT] as number;
}

/**
 * Sets the node's common key prefix to the first `length` bytes of a key. The caller must update each entry's hint,
 * which holds the key bytes that follow the prefix.
 */
export function setPrefix(pool: NodePool, node: number, key: SortKey, length: number): void {
  const headers = headersOf(pool, node);
  const base = headerAt(node);
  for (let i = 0; i < length; i++) headers[base + i] = key.bytes[i] as number;
  headers[base + LENGTH_AT] = length;
}

/**
 * Copies the key prefix of a node that is being split to its new sibling. After the split, the entries of either node
 * may share a longer prefix. Both countdowns are therefore set to zero, so that each node tries to lengthen its prefix
 * the next time that a search in it has to compare tuples.
 */
export function inheritPrefix(pool: NodePool, from: number, to: number): void {
  const source = headersOf(pool, from);
  const target = headersOf(pool, to);
  const [sourceAt, targetAt] = [headerAt(from), headerAt(to)];
  source[sourceAt + COUNTDOWN_AT] = 0;
  for (let i = 0; i < HEADER_BYTES; i++) target[targetAt + i] = source[sourceAt + i] as number;
}

/**
 * Compares a key with the prefix that all keys of the node share. Returns a negative number if the key sorts before all
 * entries, a positive number if it sorts after them, and zero if the prefix does not decide the order.
 */
export function sideOfPrefix(pool: NodePool, node: number, key: SortKey): number {
  const end = Math.min(prefixLength(pool, node), key.length);
  const at = sharedBytes(pool, node, key, end);
  if (at === end) return 0;
  return (key.bytes[at] as number) - (headersOf(pool, node)[headerAt(node) + at] as number);
}

/**
 * Returns the first slot from `from` on whose entry is after the key by its prefix and hint alone, or else the node's entry
 * count. The entries just before that slot may tie with the key.
 */
export function slotBehindTies(pool: NodePool, node: number, from: number, key: SortKey): number {
  const count = pool.counts[node] as number;
  const side = sideOfPrefix(pool, node, key);
  if (side !== 0) return side < 0 ? from : count;
  const offset = prefixLength(pool, node);
  const hints = pool.hints[node >> SEGMENT_BITS] as Float64Array;
  const base = (node & SEGMENT_MASK) << NODE_BITS;
  const beyond = key.hintAt(offset) + key.slackAt(offset) + 1;
  return findHint(hints, base + from, base + count, beyond) - base;
}

/**
 * Prepares a node for a new key by shortening its common prefix until the key starts with it. Returns the key's hint:
 * the bytes that follow the prefix, as a number.
 */
export function admit(pool: NodePool, node: number, key: SortKey): number {
  const length = prefixLength(pool, node);
  const shared = sharedBytes(pool, node, key, Math.min(length, key.length));
  if (shared < length) shorten(pool, node, shared);
  return key.hintAt(shared);
}

/** Shortens the key prefixes of two nodes until they are equal, so that entries can move between the nodes. */
export function alignPrefixes(pool: NodePool, left: number, right: number): void {
  const end = Math.min(prefixLength(pool, left), prefixLength(pool, right));
  const [a, b] = [headersOf(pool, left), headersOf(pool, right)];
  let shared = 0;
  while (shared < end && a[headerAt(left) + shared] === b[headerAt(right) + shared]) shared += 1;
  shorten(pool, left, shared);
  shorten(pool, right, shared);
}

/** Records that a search in this node had to compare tuples. Returns whether to try a longer key prefix now. */
export function countTie(pool: NodePool, node: number): boolean {
  const headers = headersOf(pool, node);
  const at = headerAt(node) + COUNTDOWN_AT;
  const left = headers[at] as number;
  headers[at] = left === 0 ? TIES_BETWEEN_TRIES : left - 1;
  if (left > 0 || prefixLength(pool, node) === PREFIX_BYTES_MAX) return false;
  const span = SPANS[HINT_BYTES - 1] as number;
  const last = (pool.counts[node] as number) - 1;
  return Math.floor(hintIn(pool, node, 0) / span) === Math.floor(hintIn(pool, node, last) / span);
}

function sharedBytes(pool: NodePool, node: number, key: SortKey, end: number): number {
  const base = headerAt(node);
  const words = pool.headerWords[node >> SEGMENT_BITS] as Int32Array;
  let at = 0;
  while (at + 4 <= end && words[(base + at) >> 2] === key.words[at >> 2]) at += 4;
  const headers = headersOf(pool, node);
  while (at < end && headers[base + at] === key.bytes[at]) at += 1;
  return at;
}

/**
 * Shortens the node's key prefix to `length` bytes. The removed bytes move to the front of each entry's hint (the key
 * bytes after the prefix), so no tuple has to be read.
 */
function shorten(pool: NodePool, node: number, length: number): void {
  const headers = headersOf(pool, node);
  const base = headerAt(node);
  const moved = Math.min(HINT_BYTES, prefixLength(pool, node) - length);
  let front = 0;
  for (let i = 0; i < moved; i++) front = front * 256 + (headers[base + length + i] as number);
  front *= SPANS[HINT_BYTES - moved] as number;
  const dropped = SPANS[moved] as number;
  const hints = pool.hints[node >> SEGMENT_BITS] as Float64Array;
  const first = (node & SEGMENT_MASK) << NODE_BITS;
  const end = first + (pool.counts[node] as number);
  for (let i = first; i < end; i++) hints[i] = front + Math.floor((hints[i] as number) / dropped);
  headers[base + LENGTH_AT] = length;
}
