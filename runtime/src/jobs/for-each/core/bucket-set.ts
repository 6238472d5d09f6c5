/** A set of bucket IDs as a bitmap, whose size does not depend on how the buckets are spread over the replica sets. */
export class BucketSet {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** Returns the buckets from 1 to `count`. */
  static upTo(count: number): BucketSet {
    const all = new BucketSet(new Uint8Array((count >> 3) + 1));
    for (let id = 1; id <= count; id++) all.add(id);
    return all;
  }

  /** Returns an empty set with room for the same buckets. */
  blank(): BucketSet {
    return new BucketSet(new Uint8Array(this.bytes.length));
  }

  copy(): BucketSet {
    return new BucketSet(new Uint8Array(this.bytes));
  }

  add(id: number): void {
    (this.bytes[id >> 3] as number) |= 1 << (id & 7);
  }

  remove(other: BucketSet): void {
    const { bytes } = this;
    for (let at = 0; at < bytes.length; at++) (bytes[at] as number) &= ~(other.bytes[at] ?? 0);
  }

  get isEmpty(): boolean {
    return this.first() === Number.POSITIVE_INFINITY;
  }

  /** Returns the IDs in ascending order. */
  ids(): number[] {
    const ids: number[] = [];
    for (let id = this.first(); id < Infinity; id = this.first(id + 1)) ids.push(id);
    return ids;
  }

  /** Returns the lowest ID from `from` on, or Infinity. */
  first(from = 0): number {
    const { bytes } = this;
    let at = from >> 3;
    let bits = (bytes[at] ?? 0) & (0xff << (from & 7));
    while (bits === 0 && ++at < bytes.length) bits = bytes[at] as number;
    return bits === 0 ? Number.POSITIVE_INFINITY : 8 * at + 31 - Math.clz32(bits & -bits);
  }
}
