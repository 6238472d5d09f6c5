/** One file of a simulated disk. It knows how much of it is synced, and where it is damaged. */

import type { SeededRandom } from '../../testing/seeded-random.ts';

/** Real sectors are larger, but small ones tear the small writes of a test too. */
const SECTOR_BYTES = 64;

export interface Flaw {
  readonly kind: 'flipped-bit' | 'unreadable';
  readonly offset: number;
}

export class SimulatedFile {
  /** The content, at the start of a buffer that has room for appends. Only an append writes to that buffer. */
  bytes: Uint8Array;
  /** The number of leading bytes that are guaranteed to survive a machine crash. */
  durable: number;
  flaws: readonly Flaw[];
  /** A reader finds zeros between the end of `bytes` and this offset. They take no room. */
  allocated = 0;

  constructor(bytes: Uint8Array = new Uint8Array(), flaws: readonly Flaw[] = []) {
    this.bytes = new Uint8Array(bytes);
    this.durable = bytes.length;
    this.flaws = flaws;
  }

  get size(): number {
    return Math.max(this.bytes.length, this.allocated);
  }

  read(from = 0, to = this.size): Uint8Array {
    if (
      this.flaws.some(({ kind, offset }) => kind === 'unreadable' && from <= offset && offset < to)
    )
      throw Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO', errno: -5 });
    const read = new Uint8Array(Math.max(0, Math.min(to, this.size) - from));
    read.set(this.bytes.subarray(from, to));
    return read;
  }

  append(added: Uint8Array): void {
    const { bytes } = this;
    const length = bytes.length + added.length;
    const fits = length <= bytes.buffer.byteLength;
    this.bytes = new Uint8Array(
      fits ? bytes.buffer : new ArrayBuffer(length + bytes.length),
      0,
      length,
    );
    if (!fits) this.bytes.set(bytes);
    this.bytes.set(added, bytes.length);
  }

  sync(length = this.bytes.length): void {
    this.durable = Math.max(this.durable, Math.min(length, this.bytes.length));
  }

  truncate(size: number): void {
    this.bytes = this.bytes.slice(0, size);
    this.durable = this.bytes.length;
    this.allocated = 0;
    this.flaws = this.flaws.filter(({ offset }) => offset < size);
  }

  /** Loses a random suffix of what is not synced. With `hasHoles`, any sector of the rest may be lost too. */
  tear(random: SeededRandom, hasHoles: boolean): void {
    const { durable, allocated } = this;
    this.truncate(durable + random.integer(this.bytes.length - durable + 1));
    this.allocated = allocated;
    if (!hasHoles || this.bytes.length === durable || random.chance(0.5)) return;
    for (let at = durable; at < this.bytes.length; at += SECTOR_BYTES)
      if (random.chance(0.2)) this.bytes.fill(0, at, at + SECTOR_BYTES);
  }

  /** Damages the byte that has this bit, unless it is damaged already: a second flip could repair it. */
  damage(kind: Flaw['kind'], bit: number): Flaw {
    const offset = bit >> 3;
    if (this.flaws.some((flaw) => flaw.kind === kind && flaw.offset === offset))
      return { kind, offset };
    if (kind === 'flipped-bit')
      this.bytes = this.bytes.with(offset, (this.bytes[offset] as number) ^ (1 << (bit & 7)));
    this.flaws = [...this.flaws, { kind, offset }];
    return { kind, offset };
  }
}
