/**
 * Lists the locked buckets, so that a write can check its bucket cheaply. While none is locked, a write only reads `count`.
 *
 * This table mirrors the `_intent` space, and is updated by every write to that space, including rollbacks, WAL replay and
 * snapshot loading.
 */
import { decode } from '../../../../net/core/msgpack/decode.ts';
import { skip } from '../../../../net/core/msgpack/skip.ts';
import { compareValues, type Value } from '../../../../net/core/values/values.ts';
import { HOLD_FIELDS, type Hold, holdOf } from '../../buckets/lock-spaces.ts';
import type { Arena } from '../allocation/arena.ts';
import { firstField, integerAt } from '../tuples/raw-values.ts';

/** What an instance knows about locks besides their rows. It outlives an engine that a reload replaces. */
export class LockSignals {
  readonly #listeners = new Set<() => void>();
  #pauses = 0;
  #isPausedFromOutside = (): boolean => false;

  /** Whether something waits for all locks to end, so that no further bucket may be locked. */
  get isPaused(): boolean {
    return this.#pauses > 0 || this.#isPausedFromOutside();
  }

  /** Sets the one condition that stops new locks for as long as it holds. */
  pauseWhile(condition: () => boolean): void {
    this.#isPausedFromOutside = condition;
  }

  /** Stops new locks until the returned function is called, which must happen once. */
  pause(): () => void {
    this.#pauses += 1;
    return () => {
      this.#pauses -= 1;
      this.notify();
    };
  }

  /**
   * Calls `listener` whenever a lock may have changed, and returns a function that unsubscribes. The call comes in the
   * middle of a write that may yet be rolled back, so the listener may only schedule work.
   */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  notify(): void {
    for (const listener of this.#listeners) listener();
  }
}

export class LockTable {
  /** The number of locked buckets. */
  count = 0;
  /** The bucket in which a step is running on top of the held writes, or 0. Its lock rejects nothing meanwhile. */
  entered = 0;
  readonly signals: LockSignals;
  readonly #arena: Arena;
  /** The handle of each locked bucket's row. */
  readonly #handles = new Map<number, number>();

  constructor(arena: Arena, signals = new LockSignals()) {
    this.#arena = arena;
    this.signals = signals;
  }

  has(bucketId: number): boolean {
    return this.count > 0 && this.#handles.has(bucketId);
  }

  /** Whether a lock rejects a write to this bucket. */
  rejects(bucketId: number): boolean {
    return this.has(bucketId) && bucketId !== this.entered;
  }

  ids(): readonly number[] {
    return [...this.#handles.keys()];
  }

  /** Returns who holds a bucket. The row may not be acknowledged yet. */
  holdOf(bucketId: number): Hold | undefined {
    const handle = this.#handles.get(bucketId);
    if (handle === undefined) return undefined;
    const bytes = this.#arena.chunkOf(handle);
    const fields: Value[] = [];
    let at = firstField(bytes, this.#arena.startOf(handle));
    for (; fields.length < HOLD_FIELDS; at = skip(bytes, at)) fields.push(decode(bytes, at));
    return holdOf(fields);
  }

  /** Whether steps have written rows of this sharding key that are not applied yet. */
  holdsKey(bucketId: number, key: readonly Value[]): boolean {
    const isSame = (held: readonly Value[]): boolean =>
      held.length === key.length &&
      held.every((part, at) => compareValues(part, key[at] ?? null) === 0);
    return this.holdOf(bucketId)?.keys.some(isSame) === true;
  }

  /** Rebuilds the table from the rows of an `_intent` space that was just added to the catalog. */
  follow(handles: Iterable<number>): void {
    this.forget();
    for (const handle of handles) this.stored(handle);
  }

  forget(): void {
    this.#handles.clear();
    this.#changed();
  }

  stored(handle: number): void {
    this.#handles.set(this.#bucketAt(handle), handle);
    this.#changed();
  }

  removed(handle: number): void {
    this.#handles.delete(this.#bucketAt(handle));
    this.#changed();
  }

  #bucketAt(handle: number): number {
    const bytes = this.#arena.chunkOf(handle);
    return integerAt(bytes, firstField(bytes, this.#arena.startOf(handle)));
  }

  #changed(): void {
    this.count = this.#handles.size;
    this.signals.notify();
  }
}
