/**
 * Adds a checksum to every entry of a row database, and throws instead of returning damage.
 *
 * A damaged key hides its entry, and can mislead the search for other keys. A misled search ends either beside the
 * damaged key, or between two keys that do not enclose the wanted one. So a read also checks the entries on both sides of
 * a range, and of a key that it has not found.
 */
import { checkedValue, RowDamageError, withChecksum } from './core/disk/entry-checksum.ts';
import { compareKeys } from './core/disk/index-keys.ts';
import { ALL_KEYS, type OrderedRange, type StoreSize } from './core/disk/ordered-store.ts';
import type { RowDatabase } from './row-database.ts';

const DISORDER = 'its keys are out of order';
const GAPS_MAX = 4;

export class CheckedRowDatabase implements RowDatabase {
  readonly keyBytesMax: number;
  readonly #stored: RowDatabase;
  #onDamage: ((error: RowDamageError) => void) | undefined;
  /**
   * The keys that the current `change` has not found. A cursor costs several writes there, so a key that the change then
   * inserts is not checked. A leader has checked it before it accepted the row.
   */
  #missed: Set<Uint8Array> | undefined;
  /**
   * The latest ranges that a check has found empty, until the next change. Ascending ids and timestamps fall into the
   * same range, so their inserts need no read.
   */
  #gaps: OrderedRange[] = [];
  #damage: RowDamageError | undefined;

  constructor(stored: RowDatabase) {
    this.#stored = stored;
    this.keyBytesMax = stored.keyBytesMax;
  }

  /** The listener is called at the first damage, possibly inside a transaction. Every later access throws, until `close`. */
  onDamage(listener: (error: RowDamageError) => void): void {
    this.#onDamage = listener;
  }

  async open(canRebuild?: () => Promise<boolean>): Promise<void> {
    await this.#stored.open(canRebuild);
    // The database seemed empty to whoever read it before it was open.
    this.#gaps = [];
  }

  measure(): StoreSize {
    return this.#stored.measure();
  }

  wipe(): Promise<void> {
    return this.#stored.wipe();
  }

  markDamaged(): void {
    this.#stored.markDamaged();
  }

  async close(): Promise<void> {
    await this.#stored.close();
    this.#damage = undefined;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#watched(() => {
      if (this.#isInGap(key, key)) return undefined;
      const stored = this.#stored.get(key);
      if (stored !== undefined) return checkedValue(key, stored);
      if (this.#missed === undefined) this.#checkMissing(key);
      else this.#missed.add(key);
      return undefined;
    });
  }

  walk(
    { from, to, isDownward = false, expected }: OrderedRange,
    visit: (key: Uint8Array, value: Uint8Array) => boolean,
  ): void {
    const [start, end] = isDownward ? [to, from] : [from, to];
    this.#watched(() => {
      if (this.#isInGap(from, to)) return;
      this.#nearest(start, !isDownward);
      let first: Uint8Array | undefined;
      this.#walkFrom(start, { isDownward, expected }, (key, value) => {
        first ??= key;
        return isBelow(key, end) !== isDownward && visit(key, value);
      });
      if (!isDownward) this.#noteGap(start, first);
    });
  }

  change(work: () => void): void {
    const missed = new Set<Uint8Array>();
    this.#missed = missed;
    this.#gaps = [];
    try {
      this.#watched(() => {
        this.#stored.change(work);
        for (const key of missed) if (this.#stored.get(key) === undefined) this.#checkMissing(key);
      });
    } finally {
      this.#missed = undefined;
    }
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#missed?.delete(key);
    this.#stored.put(key, withChecksum(key, value));
  }

  remove(key: Uint8Array): void {
    // A removal that missed a hidden entry would let that entry reappear later.
    if (this.get(key) !== undefined) this.#stored.remove(key);
  }

  #checkMissing(key: Uint8Array): void {
    this.#nearest(key, true);
    const first = this.#nearest(key, false);
    if (first !== undefined && compareKeys(first, key) === 0) throw new RowDamageError(DISORDER);
    this.#noteGap(key, first);
  }

  #noteGap(from: Uint8Array, to = ALL_KEYS.to): void {
    if (this.#missed !== undefined) return;
    this.#gaps.unshift({ from, to });
    if (this.#gaps.length > GAPS_MAX) this.#gaps.pop();
  }

  #isInGap(first: Uint8Array, last: Uint8Array): boolean {
    const gap = this.#gaps.find(({ from, to }) => !isBelow(first, from) && isBelow(last, to));
    if (gap === undefined) return false;
    // A gap that is in use moves to the front, so that the random keys of another index do not push it out.
    this.#gaps.unshift(...this.#gaps.splice(this.#gaps.indexOf(gap), 1));
    return true;
  }

  /** Checks the entry at which a walk from `start` would begin, and returns its key. */
  #nearest(start: Uint8Array, isDownward: boolean): Uint8Array | undefined {
    const key = this.#firstKey(rangeFrom(start, isDownward));
    if (key === undefined) this.#checkEnd(start, isDownward);
    else if (isBelow(key, start) !== isDownward) throw new RowDamageError(DISORDER);
    return key;
  }

  #walkFrom(
    start: Uint8Array,
    {
      isDownward,
      expected,
    }: { readonly isDownward: boolean; readonly expected: number | undefined },
    visit: (key: Uint8Array, value: Uint8Array) => boolean,
  ): void {
    const walked = { key: start, isStopped: false };
    this.#stored.walk(rangeFrom(start, isDownward, expected), (key, stored) => {
      const value = checkedValue(key, stored);
      if (isBelow(key, walked.key) !== isDownward) throw new RowDamageError(DISORDER);
      walked.key = key;
      walked.isStopped = !visit(key, value);
      return !walked.isStopped;
    });
    if (!walked.isStopped) this.#checkEnd(walked.key, isDownward);
  }

  /** A malformed page can end a scan without an error, so the end is also sought from the other side. */
  #checkEnd(reached: Uint8Array, isDownward: boolean): void {
    const end = this.#firstKey({ ...ALL_KEYS, isDownward: !isDownward });
    const isEarly =
      end === undefined
        ? this.#firstKey({ ...ALL_KEYS, isDownward }) !== undefined
        : compareKeys(reached, end) * (isDownward ? -1 : 1) < 0;
    if (isEarly) throw new RowDamageError('a page is malformed');
  }

  #firstKey({ from, to, isDownward = false }: OrderedRange): Uint8Array | undefined {
    let first: Uint8Array | undefined;
    this.#stored.walk({ from, to, isDownward, expected: 1 }, (key, stored) => {
      checkedValue(key, stored);
      first = key;
      return false;
    });
    return first;
  }

  #watched<T>(work: () => T): T {
    if (this.#damage !== undefined) throw this.#damage;
    try {
      return work();
    } catch (error) {
      if (error instanceof RowDamageError) this.#note(error);
      throw error;
    }
  }

  #note(damage: RowDamageError): void {
    if (this.#damage !== undefined) return;
    this.#damage = damage;
    this.#onDamage?.(damage);
    this.markDamaged();
  }
}

function rangeFrom(start: Uint8Array, isDownward: boolean, expected?: number): OrderedRange {
  return isDownward
    ? { from: ALL_KEYS.from, to: start, isDownward, expected }
    : { from: start, to: ALL_KEYS.to, isDownward, expected };
}

function isBelow(key: Uint8Array, other: Uint8Array): boolean {
  return compareKeys(key, other) < 0;
}
