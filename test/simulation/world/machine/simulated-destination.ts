/**
 * An in-memory object store. Requests take time, fail during outages, and may take effect after their sender has died.
 */
import { hash } from 'node:crypto';
import { backupFailed } from '../../../../runtime/src/backup/core/failure.ts';
import type { Codec, ObjectStore, Stores } from '../../../../runtime/src/backup/object-store.ts';
import type { Clock } from '../../../../runtime/src/foundation/clock.ts';
import type { SeededRandom } from '../../../../runtime/src/testing/seeded-random.ts';

export type Objects = Map<string, Uint8Array>;

export const OUTAGES = ['refused', 'silent', 'replies-lost', 'slow'] as const;

export interface Outage {
  readonly kind: (typeof OUTAGES)[number];
  /** The name of the only machine that the outage affects, or undefined if it affects all machines. */
  readonly machine: string | undefined;
}

const LATENCY_MS = 10;
const SLOW_MS = 600;
const TIMEOUT_MS = 1500;

/**
 * This codec skips compression, because Zstandard runs in Node's thread pool, and the simulated clock cannot wait for
 * work there.
 */
export const plainCodec: Codec = {
  compress: async (bytes) => bytes,
  decompress: async (bytes) => bytes.slice(),
  sha256: async (bytes) => hash('sha256', bytes, 'buffer'),
};

/** Returns a store that responds immediately and never fails. */
export function storeOf(objects: Objects): ObjectStore {
  return {
    name: 'simulated',
    put: async (key, bytes) => void objects.set(key, bytes.slice()),
    get: async (key) => objects.get(key)?.slice(),
    remove: async (key) => void objects.delete(key),
    async list(prefix, _signal, { after = '', isShallow = false } = {}) {
      const keys = [...objects.keys()].filter((key) => key.startsWith(prefix) && key > after);
      const shorten = (key: string): string =>
        key.slice(0, key.indexOf('/', prefix.length) + 1) || key;
      return [...new Set(isShallow ? keys.map(shorten) : keys)].sort();
    },
  };
}

export class SimulatedDestination {
  readonly objects: Objects = new Map();
  readonly outages = new Set<Outage>();
  readonly #clock: Clock;
  readonly #count: (what: string) => void;

  constructor(clock: Clock, count: (what: string) => void) {
    this.#clock = clock;
    this.#count = count;
  }

  /**
   * Returns the store as one process sees it. Responses are delayed on that process's clock, `own`. The clock stops
   * when the process dies, so a dead process gets no response.
   */
  storesFor(
    machine: string,
    own: Clock,
    random: SeededRandom,
    outage = () => [...this.outages].find((one) => (one.machine ?? machine) === machine)?.kind,
  ): Stores {
    const direct = storeOf(this.objects);
    const send = async <T>(key: string, effect: () => Promise<T>): Promise<T> => {
      const kind = outage();
      const delayMs = (): number => random.fraction() * (kind === 'slow' ? SLOW_MS : LATENCY_MS);
      await this.#clock.sleep(delayMs());
      const result = kind === 'refused' || kind === 'silent' ? undefined : await effect();
      await own.sleep(kind === 'silent' ? TIMEOUT_MS : delayMs());
      if (kind === undefined || kind === 'slow') return result as T;
      this.#count('failed requests');
      throw backupFailed(`simulated/${key} cannot be reached: ${kind}`);
    };
    const store: ObjectStore = {
      name: direct.name,
      put: (key, bytes) => send(key, () => direct.put(key, bytes)),
      get: (key) => send(key, () => direct.get(key)),
      list: (prefix, signal, hints) => send(prefix, () => direct.list(prefix, signal, hints)),
      remove: (key) => send(key, () => direct.remove(key)),
    };
    return { codec: plainCodec, open: async () => store };
  }
}
