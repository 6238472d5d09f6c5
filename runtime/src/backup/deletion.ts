/** Deletes objects, and goes on after one that cannot be deleted, such as one under a legal hold. */
import type { Archive } from './archive.ts';
import { inParallel } from './in-parallel.ts';

/** After this many failures in a row, the rest of a folder is left for the next run, because each may take seconds. */
const FAILURES_MAX = 64;

export class Deletion {
  /** The keys that were not deleted. */
  readonly left: string[] = [];
  firstError: unknown;
  readonly #archive: Archive;
  readonly #probe: () => Promise<unknown>;

  /** `probe` must reject if the destination is unavailable, which ends the deletion. */
  constructor(archive: Archive, probe: () => Promise<unknown>) {
    this.#archive = archive;
    this.#probe = probe;
  }

  async remove(keys: readonly string[]): Promise<void> {
    for (const folder of Map.groupBy(keys, (key) => key.slice(0, key.lastIndexOf('/'))).values()) {
      const before = this.left.length;
      await this.#removeFromFolder(folder);
      if (this.left.length > before) await this.#probe();
    }
  }

  async #removeFromFolder(keys: readonly string[]): Promise<void> {
    let failures = 0;
    await inParallel(keys, async (key) => {
      if (failures >= FAILURES_MAX) {
        this.left.push(key);
        return;
      }
      try {
        await this.#archive.remove([key]);
        failures = 0;
      } catch (error) {
        failures += 1;
        this.firstError ??= error;
        this.left.push(key);
      }
    });
  }
}
