/**
 * Finds the heaviest of any number of keys in bounded memory, with a batched form of the Space-Saving algorithm. A key
 * with more than 1/`KEPT` of all weight is never forgotten.
 */

const KEPT = 256;
const SOURCES_MAX = 4;

export interface Tallied {
  readonly key: string;
  /** The most weight that the key can have had before it entered the tally. */
  readonly doubt: number;
  weight: number;
  count: number;
  readonly sources: string[];
}

export class KeyTally {
  readonly #entries = new Map<string, Tallied>();
  #doubt = 0;

  has(key: string): boolean {
    return this.#entries.has(key);
  }

  add(key: string, weight: number, source: string): void {
    const entry = this.#entries.get(key) ?? this.#enter(key);
    entry.weight += weight;
    entry.count += 1;
    if (entry.sources.length < SOURCES_MAX && !entry.sources.includes(source))
      entry.sources.push(source);
  }

  heaviest(limit: number): readonly Readonly<Tallied>[] {
    return [...this.#entries.values()].sort((a, b) => b.weight - a.weight).slice(0, limit);
  }

  #enter(key: string): Tallied {
    if (this.#entries.size === 2 * KEPT) {
      const all = [...this.#entries.values()];
      all.sort((a, b) => a.weight + a.doubt - b.weight - b.doubt);
      for (const light of all.slice(0, KEPT)) {
        this.#entries.delete(light.key);
        this.#doubt = light.weight + light.doubt;
      }
    }
    const entry = { key, doubt: this.#doubt, weight: 0, count: 0, sources: [] };
    this.#entries.set(key, entry);
    return entry;
  }
}
