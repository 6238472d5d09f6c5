/** Keeps the inputs and results of an instance's watches within `watch_memory`. A result that users share counts once. */
import { type WatchLimits, watchMemoryFull } from './core/watch-rules.ts';

/** Besides the limit, this share of it may hold the results that watchers had before their current ones. */
const OUTDATED_SHARE = 0.25;

class CountedResults {
  readonly #holders = new Map<Uint8Array, number>();

  /** Changes the number of a result's holders, and returns how much the memory has grown. */
  count(result: Uint8Array | undefined, change: number): number {
    if (result === undefined) return 0;
    const before = this.#holders.get(result) ?? 0;
    if (before + change === 0) this.#holders.delete(result);
    else this.#holders.set(result, before + change);
    return (Math.sign(before + change) - Math.sign(before)) * result.length;
  }
}

export class WatchMemory {
  readonly #limits: WatchLimits;
  readonly #current = new CountedResults();
  readonly #outdated = new CountedResults();
  #bytes = 0;
  #anonymousBytes = 0;
  #outdatedBytes = 0;

  constructor(limits: WatchLimits) {
    this.#limits = limits;
  }

  /** Anonymous watches may use half of the limit. */
  get used(): number {
    return Math.max(this.#bytes, 2 * this.#anonymousBytes);
  }

  /** Accounts for a change in size, or throws if that does not fit. */
  charge(isAnonymous: boolean, growth: number): void {
    const bytes = this.#bytes + growth;
    const anonymousBytes = this.#anonymousBytes + (isAnonymous ? growth : 0);
    if (Math.max(bytes, 2 * anonymousBytes) > this.#limits.bytes)
      throw watchMemoryFull(this.#limits);
    this.#bytes = bytes;
    this.#anonymousBytes = anonymousBytes;
  }

  /** Accounts for the holders of the `old` results getting `result` instead, or throws if that does not fit. */
  replace(
    isAnonymous: boolean,
    old: readonly (Uint8Array | undefined)[],
    result: Uint8Array | undefined,
  ): void {
    const move = (direction: number): number =>
      old.reduce(
        (growth, one) => growth + this.#current.count(one, -direction),
        this.#current.count(result, direction * old.length),
      );
    try {
      this.charge(isAnonymous, move(1));
    } catch (error) {
      move(-1);
      throw error;
    }
  }

  /** Returns whether there is room to keep a watcher's outdated result, from which its changes are found. */
  keepOutdated(result: Uint8Array): boolean {
    this.#outdatedBytes += this.#outdated.count(result, 1);
    if (this.#outdatedBytes <= OUTDATED_SHARE * this.#limits.bytes) return true;
    this.releaseOutdated(result);
    return false;
  }

  releaseOutdated(result: Uint8Array): void {
    this.#outdatedBytes += this.#outdated.count(result, -1);
  }
}
