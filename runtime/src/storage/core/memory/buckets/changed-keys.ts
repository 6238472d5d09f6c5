/**
 * Records the primary keys that are written in some buckets, while a transfer copies those buckets.
 *
 * Keys are compared by their bytes. A replace records the key of both the old and the new tuple, because two spellings
 * can be one key, as in an index that ignores case. A rollback leaves its keys recorded, so those rows are merely sent
 * again.
 */

import type { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { rulesOf } from '../../spaces/own-spaces.ts';
import type { SpaceDefinition } from '../../spaces/space-definition.ts';
import type { Catalog } from '../catalog.ts';
import type { MemorySpace } from '../memory-space.ts';

export interface WatchedEngine {
  readonly catalog: Catalog;
  readonly changedKeys: Set<ChangedKeys>;
  primaryKeyOf(space: MemorySpace, handle: number): MsgpackWriter;
}

export interface ChangedKey {
  readonly space: MemorySpace;
  /** The encoded key, with one character for each byte. */
  readonly text: string;
}

interface WatchedSpace {
  readonly definition: SpaceDefinition;
  readonly keys: Set<string>;
}

/** An estimate of the heap that a string and its entry in a set take. */
const KEY_OVERHEAD_BYTES = 64;

export class ChangedKeys {
  /** The number of keys that were recorded since the last `take`. */
  count = 0;
  readonly #engine: WatchedEngine;
  readonly #bucketIds: ReadonlySet<number>;
  readonly #bytesMax: number;
  readonly #spaces = new Map<MemorySpace, WatchedSpace>();
  #bytes = 0;

  /** Records keys until `stop` is called, or until they take more than `bytesMax` of the heap. */
  constructor(engine: WatchedEngine, bucketIds: readonly number[], bytesMax: number) {
    this.#engine = engine;
    this.#bucketIds = new Set(bucketIds);
    this.#bytesMax = bytesMax;
    for (const space of shardedSpaces(engine))
      this.#spaces.set(space, { definition: space.definition, keys: new Set() });
    engine.changedKeys.add(this);
  }

  stop(): void {
    this.#engine.changedKeys.delete(this);
  }

  /** Called for the old and the new tuple of each write. The handle is 0 if there is no such tuple. */
  written(space: MemorySpace, handle: number): void {
    if (handle === 0 || this.#bytes > this.#bytesMax || !this.#isWatched(space, handle)) return;
    const keys = this.#spaces.get(space)?.keys;
    const text = this.#textOf(space, handle);
    if (keys === undefined || keys.has(text)) return;
    keys.add(text);
    this.count += 1;
    this.#bytes += text.length + KEY_OVERHEAD_BYTES;
  }

  /** Whether a stored row was written since the last `take`. */
  has(space: MemorySpace, handle: number): boolean {
    const keys = this.#spaces.get(space)?.keys;
    return keys !== undefined && keys.size > 0 && keys.has(this.#textOf(space, handle));
  }

  /** Returns the recorded keys, grouped by space, and starts a new record. */
  take(): readonly ChangedKey[] {
    const taken: ChangedKey[] = [];
    for (const [space, { keys }] of this.#spaces) {
      for (const text of keys) taken.push({ space, text });
      keys.clear();
    }
    this.count = 0;
    this.#bytes = 0;
    return taken;
  }

  /**
   * Returns the handle of the row with a key that `take` returned. Returns 0 if the buckets have no such row, or if it has
   * been written again since.
   */
  unchangedRow({ space, text }: ChangedKey): number {
    if (this.#spaces.get(space)?.keys.has(text) === true) return 0;
    const handle = findExactly(space, keyBytesOf(text), 0);
    if (handle === 0 || !this.#isWatched(space, handle)) return 0;
    return this.#textOf(space, handle) === text ? handle : 0;
  }

  /** Returns why the recorded keys do not describe every change in `engine`, or undefined if they do. */
  whyIncomplete(engine: WatchedEngine): string | undefined {
    if (!engine.changedKeys.has(this)) return 'this instance applied the rows of another leader';
    if (this.#bytes > this.#bytesMax) return 'rows were written faster than they could be sent';
    const changed =
      shardedSpaces(engine).find((space) => !this.#spaces.has(space)) ??
      [...this.#spaces].find(
        ([space, { definition }]) =>
          space.definition !== definition || engine.catalog.findId(space.id) !== space,
      )?.[0];
    return changed && `space "${changed.name}" was created, altered, truncated or dropped`;
  }

  #isWatched({ sharding }: MemorySpace, handle: number): boolean {
    return sharding !== undefined && this.#bucketIds.has(sharding.bucketAt(handle));
  }

  #textOf(space: MemorySpace, handle: number): string {
    const { bytes, length } = this.#engine.primaryKeyOf(space, handle);
    let text = '';
    for (let at = 0; at < length; at++) text += String.fromCharCode(bytes[at] as number);
    return text;
  }
}

/** Returns the spaces whose rows move with a bucket. */
export function shardedSpaces({ catalog }: WatchedEngine): readonly MemorySpace[] {
  return catalog
    .inOrder()
    .filter(({ sharding, name }) => sharding !== undefined && rulesOf(name).onMove === 'moves');
}

export function keyBytesOf(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

/** Finds a row by its primary key as it was stored, so that the decimal 0.1 does not find the double 0.1. */
export function findExactly(space: MemorySpace, bytes: Uint8Array, keyAt: number): number {
  const primary = space.primary();
  space.overlay?.warmKey(primary, bytes, keyAt);
  return primary.findKey(bytes, keyAt, { orTwin: false });
}
