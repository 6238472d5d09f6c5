/**
 * Finds the heaviest of any number of keys in bounded memory, with a batched form of the Space-Saving algorithm. A key
 * with more than 1/`KEPT` of all weight is never forgotten.
 */

const KEPT = 256;

export interface Tallied {
  readonly key: string;
  readonly weight: number;
  readonly count: number;
  /** The sources of the key's weight, the heaviest first. */
  readonly sources: string[];
}

interface Entry {
  readonly key: string;
  /** The most weight that the key can have had before it entered the tally. */
  readonly doubt: number;
  weight: number;
  count: number;
  /** The weight from each source. Sources are names of spaces or functions, so the application bounds their number. */
  readonly sources: Map<string, number>;
}

export class KeyTally {
  readonly #entries = new Map<string, Entry>();
  #doubt = 0;

  has(key: string): boolean {
    return this.#entries.has(key);
  }

  add(key: string, weight: number, source: string, count = 1): void {
    const entry = this.#entries.get(key) ?? this.#enter(key);
    entry.weight += weight;
    entry.count += count;
    entry.sources.set(source, (entry.sources.get(source) ?? 0) + weight);
  }

  heaviest(limit: number): readonly Tallied[] {
    const entries = [...this.#entries.values()].sort((a, b) => b.weight - a.weight).slice(0, limit);
    return entries.map(({ key, weight, count, sources }) => {
      const names = [...sources].sort(([, a], [, b]) => b - a).map(([name]) => name);
      return { key, weight, count, sources: names };
    });
  }

  #enter(key: string): Entry {
    if (this.#entries.size === 2 * KEPT) {
      const all = [...this.#entries.values()];
      all.sort((a, b) => a.weight + a.doubt - b.weight - b.doubt);
      for (const light of all.slice(0, KEPT)) {
        this.#entries.delete(light.key);
        this.#doubt = light.weight + light.doubt;
      }
    }
    const entry = {
      key,
      doubt: this.#doubt,
      weight: 0,
      count: 0,
      sources: new Map<string, number>(),
    };
    this.#entries.set(key, entry);
    return entry;
  }
}
