import { SCHEMA } from './iproto-storage.ts';

/**
 * Tracks the WAL sequence number of this process's last write to each space. A reply that shows data of the space must
 * wait until that write is acknowledged.
 */
export class NewestRows {
  readonly #bySpace = new Map<number, number>();
  #schemaVersion = 0;

  /**
   * Records a write to these spaces at the WAL sequence number `sequence`. If the write changed the schema version, it
   * is also recorded under `SCHEMA`, so that replies that show the schema wait for it too.
   */
  note(spaces: Iterable<number>, sequence: number, schemaVersion: number): void {
    for (const space of spaces) this.#bySpace.set(space, sequence);
    if (schemaVersion !== this.#schemaVersion) this.#bySpace.set(SCHEMA, sequence);
    this.#schemaVersion = schemaVersion;
  }

  /** Returns the sequence number of this process's last write to the space, or 0 if there was none. */
  of(space: number): number {
    return this.#bySpace.get(space) ?? 0;
  }

  ofAll(spaces: readonly number[]): number {
    let newest = 0;
    for (const space of spaces) newest = Math.max(newest, this.of(space));
    return newest;
  }

  clear(): void {
    this.#bySpace.clear();
  }
}
