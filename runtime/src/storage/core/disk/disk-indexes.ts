/** Adds the indexes of one disk space to the on-disk store, and keeps the builds that are in progress. */
import type { MemorySpace } from '../memory/memory-space.ts';
import type { PendingIndex } from '../spaces/pending-index.ts';
import { type IndexDefinition, sameIndex } from '../spaces/space-definition.ts';
import { DiskIndexBuild, keyTooLong } from './disk-index-build.ts';
import { IndexKeys } from './index-keys.ts';
import type { OverlayIndexes, SpaceOverlay } from './space-overlay.ts';
import type { SettledRow } from './stored-spaces.ts';
import { prefixOf } from './stored-state.ts';

/** The rows in one transaction of the store, where no request waits between the steps. */
const BULK_ROWS = 1000;

export class DiskIndexes implements OverlayIndexes {
  readonly #overlay: SpaceOverlay;
  readonly #space: MemorySpace;
  readonly #isChanged: (key: Uint8Array) => boolean;
  #builds: readonly DiskIndexBuild[] = [];

  constructor(overlay: SpaceOverlay, space: MemorySpace, isChanged: (key: Uint8Array) => boolean) {
    this.#overlay = overlay;
    this.#space = space;
    this.#isChanged = isChanged;
  }

  get builds(): readonly PendingIndex[] {
    return this.#builds;
  }

  begin(definition: IndexDefinition): DiskIndexBuild | undefined {
    const { context, stored } = this.#overlay;
    if (stored === undefined) return undefined;
    this.#builds = this.#builds.filter(({ isOver }) => !isOver);
    const known = this.#builds.find((build) => sameIndex(build.definition, definition));
    if (known !== undefined) return known;
    const rows = { context, stored, space: this.#space.definition, isChanged: this.#isChanged };
    const build = new DiskIndexBuild(rows, definition);
    this.#builds = [...this.#builds, build];
    return build;
  }

  /** Called when the store has the last change of a row. */
  settled({ key, payload, at }: SettledRow): void {
    for (const build of this.#builds) if (!build.isOver) build.check(key, payload, at);
  }

  add(definition: IndexDefinition, isNew: boolean): void {
    const { context, stored } = this.#overlay;
    if (context.isCatchingUp) return;
    if (context.isLoading || definition.id === 0) {
      if (stored !== undefined) context.stored.addIndex(stored, definition);
      return;
    }
    const build = this.begin(definition);
    try {
      while (build?.step(BULK_ROWS) === true);
      if (isNew) this.#requireValid(definition, build);
      build?.attach(definition);
    } finally {
      build?.giveUp();
    }
  }

  remove(definition: IndexDefinition): void {
    const { context, stored } = this.#overlay;
    const built = stored && context.stored.index(stored, definition);
    if (stored === undefined || built?.isEarly !== true) return;
    context.stored.discard(stored, built);
    context.needsFlush();
  }

  *complete(): Generator<number, void> {
    const { context, stored } = this.#overlay;
    if (stored === undefined) return;
    const indexes = this.#space.indexes
      .map(
        ({ definition }) =>
          context.stored.index(stored, definition) ?? context.stored.addIndex(stored, definition),
      )
      .filter(({ unfilled }) => unfilled !== undefined);
    for (const [done, index] of indexes.entries()) {
      while (index.unfilled !== undefined) {
        yield (done + index.unfilled.rows / (stored.rows + 1)) / indexes.length;
        context.stored.fillIndex(stored, index, BULK_ROWS);
      }
    }
  }

  /** Judges the rows in memory. The index in memory has already compared them with each other. */
  #requireValid(definition: IndexDefinition, build: DiskIndexBuild | undefined): void {
    const { arena, keyBytesMax } = this.#overlay.context;
    const keys = new IndexKeys(definition);
    for (const handle of this.#space.handles()) {
      const [tuple, at] = [arena.chunkOf(handle), arena.startOf(handle)];
      if (keys.excludes(tuple, at)) continue;
      const key = this.#overlay.primaryKeyAt(handle);
      const length = prefixOf(0).length + keys.ofTuple(tuple, at).length + key.length;
      if (length > keyBytesMax)
        throw keyTooLong(`${this.#space.name}.${definition.name}`, length, keyBytesMax);
      build?.check(key, tuple, at);
    }
    build?.requirePossible();
  }
}
