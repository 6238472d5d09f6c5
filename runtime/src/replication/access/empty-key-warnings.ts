/** Warns once for each hash index that a client reads with EQ and no key. That returns every row, and Tarantool rejects it. */
import type { Logger } from '../../foundation/logger.ts';

const WARNINGS_MAX = 100;

export class EmptyKeyWarnings {
  readonly #logger: Logger | undefined;
  readonly #warned = new Set<string>();

  constructor(logger: Logger | undefined) {
    this.#logger = logger;
  }

  note(space: string, index: string): void {
    const name = `${space}.${index}`;
    if (this.#warned.has(name) || this.#warned.size >= WARNINGS_MAX) return;
    this.#warned.add(name);
    this.#logger?.warn(
      { space, index },
      'a SELECT with EQ and no key on a hash index returns every row, but Tarantool rejects it; use the iterator ALL',
    );
  }
}
