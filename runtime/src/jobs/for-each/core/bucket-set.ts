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
    return this.bytes.every((byte) => byte === 0);
  }

  /** Returns the IDs in ascending order. */
  ids(): number[] {
    const { bytes } = this;
    const ids: number[] = [];
    for (let at = 0; at < bytes.length; at++)
      for (let bits = bytes[at] as number; bits !== 0; bits &= bits - 1)
        ids.push(8 * at + 31 - Math.clz32(bits & -bits));
    return ids;
  }

  /** Returns the lowest ID. The set must not be empty. */
  first(): number {
    const at = this.bytes.findIndex((byte) => byte !== 0);
    const bits = this.bytes[at] as number;
    return 8 * at + 31 - Math.clz32(bits & -bits);
  }
}
