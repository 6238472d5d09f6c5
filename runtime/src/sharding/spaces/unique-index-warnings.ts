/**
 * Warns once about each unique index of a sharded space that is unique only within each replica set, because the index
 * does not contain the sharding key.
 *
 * The check examines the stored spaces, so it does not matter whether `createSpace`, a migration or the `schema`
 * section of the cluster config created the index.
 */

import type { Condition } from '../../foundation/async/condition.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Reader } from '../../storage/core/engine.ts';
import { isOwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import { readSharding } from '../core/space-sharding.ts';
import { unenforcedIndexes } from '../core/unenforced-indexes.ts';
import type { SpaceStorage } from './space-access.ts';

export interface UniqueIndexWarningsOptions {
  readonly storage: Pick<SpaceStorage, 'read'>;
  readonly leadsBuckets: () => boolean;
  readonly schemaVersion: () => number;
  /**
   * Returns the spaces that the application's schema declares. They get no warning, because such a schema is accepted
   * only if it explicitly opts in to each unique index that sharding cannot enforce.
   */
  readonly declaredSpaces: () => readonly { readonly name: string }[];
  /** Notified after the schema, the buckets or the leadership may have changed. */
  readonly changes: Condition;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The delay before a check. It merges a series of schema changes into one check, and separates retries after a failure.
 */
const DELAY_MS = 1000;

export class UniqueIndexWarnings {
  readonly #options: UniqueIndexWarningsOptions;
  readonly #logged = new Set<string>();
  #checkedVersion: number | undefined;

  constructor(options: UniqueIndexWarningsOptions) {
    this.#options = options;
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#options.changes.until(() => this.#isDue(), signal);
      await this.#options.clock.sleep(DELAY_MS, signal);
      await this.check();
    }
  }

  /**
   * Logs a warning for each new unique index that sharding cannot enforce. It does nothing on a follower or a router,
   * or if the schema is unchanged, and it never rejects.
   */
  async check(): Promise<void> {
    const { storage, schemaVersion, logger } = this.#options;
    try {
      if (!this.#isDue()) return;
      const version = schemaVersion();
      await storage.read((reader) => this.#report(reader), { consistency: 'local' });
      this.#checkedVersion = version;
    } catch (error) {
      logger.debug({ error }, 'unique indexes cannot be checked now');
    }
  }

  #isDue(): boolean {
    const { leadsBuckets, schemaVersion } = this.#options;
    return schemaVersion() !== this.#checkedVersion && leadsBuckets();
  }

  #report(reader: Reader): void {
    const { declaredSpaces, logger } = this.#options;
    const declared = new Set(declaredSpaces().map(({ name }) => name));
    for (const space of reader.spaces()) {
      const key = readSharding(reader, space)?.key;
      if (key === undefined || declared.has(space.name) || isOwnSpace(space.name)) continue;
      for (const index of unenforcedIndexes(space, key)) {
        const warning =
          `Index "${index}" of space "${space.name}" is unique only within each replica set, because it lacks the sharding ` +
          `key (${key.join(', ')}). Two replica sets can accept the same value, and such rows can block rebalancing. ` +
          'Add the sharding key to the index, make it non-unique, or keep the values in a space that is sharded by them.';
        if (!this.#logged.has(warning)) logger.warn({ warning }, 'a unique index is not enforced');
        this.#logged.add(warning);
      }
    }
  }
}
