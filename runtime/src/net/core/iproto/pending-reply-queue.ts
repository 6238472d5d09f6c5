/**
 * A queue of one connection's encoded replies. Each reply waits for a WAL row, identified by its sequence number, to be
 * acknowledged.
 *
 * Replies are released in arrival order, and none before its row is acknowledged. A reply also waits for the rows of
 * all replies ahead of it, so the releasable ones are always a prefix of the queue.
 */
import { MsgpackWriter } from '../msgpack/encode.ts';

const FIRST_CAPACITY = 32;
const FIRST_BYTES = 1024;
/** The buffer is compacted only when at least this many bytes at its front are free. */
const COMPACT_AT = 64 * 1024;

export class PendingReplyQueue {
  /** The buffer that holds the queued replies. Encode a reply into it, and then call `add`. */
  readonly writer = new MsgpackWriter(FIRST_BYTES, true);
  #numbers = new Float64Array(FIRST_CAPACITY);
  #ends = new Float64Array(FIRST_CAPACITY);
  #writes = new Uint8Array(FIRST_CAPACITY);
  #first = 0;
  #behind = 0;
  /** The offset of the first reply in `writer`. */
  #start = 0;

  get count(): number {
    return this.#behind - this.#first;
  }

  get byteLength(): number {
    return this.writer.length - this.#start;
  }

  /** The offset of the bytes that were written since the last call of `add`. */
  get unaddedAt(): number {
    return this.count === 0 ? this.#start : (this.#ends[this.#behind - 1] as number);
  }

  /**
   * Queues the reply that was just encoded into `writer`, until the WAL row with sequence number `number` is
   * acknowledged.
   */
  add(number: number, isWrite: boolean): void {
    if (this.#behind === this.#numbers.length) this.#makeRoom();
    const last = this.count === 0 ? 0 : (this.#numbers[this.#behind - 1] as number);
    this.#numbers[this.#behind] = Math.max(number, last);
    this.#ends[this.#behind] = this.writer.length;
    this.#writes[this.#behind] = isWrite ? 1 : 0;
    this.#behind += 1;
  }

  /** Releases the replies that wait for WAL sequence numbers up to `acknowledged`, by moving their bytes to `out`. */
  settle(acknowledged: number, out: MsgpackWriter): void {
    let first = this.#first;
    while (first < this.#behind && (this.#numbers[first] as number) <= acknowledged) first += 1;
    if (first === this.#first) return;
    const end = this.#ends[first - 1] as number;
    const isAll = this.#start === 0 && end === this.writer.length && first === this.#behind;
    if (isAll && out.length === 0) out.swap(this.writer);
    else out.raw(this.writer.bytes, this.#start, end);
    this.#drop(first, end);
  }

  /**
   * Fails the replies that wait for WAL sequence numbers up to `upTo`. Each is removed without being sent, and `failed`
   * gets its offset in `writer`, so that the caller can send an error in its place.
   */
  fail(upTo: number, failed: (start: number, isWrite: boolean) => void): void {
    let first = this.#first;
    let start = this.#start;
    for (; first < this.#behind && (this.#numbers[first] as number) <= upTo; first += 1) {
      failed(start, this.#writes[first] === 1);
      start = this.#ends[first] as number;
    }
    if (first > this.#first) this.#drop(first, start);
  }

  #drop(first: number, end: number): void {
    this.#first = first;
    this.#start = end;
    if (first < this.#behind) {
      if (end > COMPACT_AT && 2 * end > this.writer.length) this.#compactBytes();
      return;
    }
    this.#first = this.#behind = this.#start = 0;
    this.writer.clear();
  }

  #compactBytes(): void {
    const { writer } = this;
    writer.bytes.copyWithin(0, this.#start, writer.length);
    writer.length -= this.#start;
    for (let index = this.#first; index < this.#behind; index++) {
      this.#ends[index] = (this.#ends[index] as number) - this.#start;
    }
    this.#start = 0;
  }

  #makeRoom(): void {
    const count = this.count;
    const capacity = 2 * count > this.#numbers.length ? 2 * this.#numbers.length : undefined;
    this.#numbers = moved(
      this.#numbers,
      this.#first,
      new Float64Array(capacity ?? this.#numbers.length),
    );
    this.#ends = moved(this.#ends, this.#first, new Float64Array(this.#numbers.length));
    this.#writes = moved(this.#writes, this.#first, new Uint8Array(this.#numbers.length));
    this.#first = 0;
    this.#behind = count;
  }
}

function moved<T extends Float64Array | Uint8Array>(from: T, first: number, to: T): T {
  to.set(from.subarray(first));
  return to;
}
