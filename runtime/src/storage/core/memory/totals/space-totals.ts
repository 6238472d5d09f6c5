/** The totals of one space, both finished and being built. Every change of the space's rows is reported here. */

import { bucketFieldIn } from '../../buckets/sharding-metadata.ts';
import type { PendingTotal } from '../../spaces/pending-index.ts';
import type { SpaceDefinition } from '../../spaces/space-definition.ts';
import { type TotalDefinition } from '../../spaces/space-definition.ts';
import { findRetypedField, sameTotal, totalSpace } from '../../spaces/total-definition.ts';
import type { MemorySpace, SpaceMemory } from '../memory-space.ts';
import type { KeptTotal, KeptTotals } from './kept-totals.ts';
import { Total } from './total.ts';
import { TotalBuild } from './total-build.ts';

export interface TotalsOwner {
  readonly memory: SpaceMemory;
  newSpace(definition: SpaceDefinition): MemorySpace;
  discard(space: MemorySpace): void;
}

/** A step of this many rows takes about a millisecond. */
const STEP_ROWS = 512;

export class SpaceTotals implements KeptTotals<MemorySpace> {
  /** The totals that can be read. */
  all: readonly KeptTotal<MemorySpace>[] = [];
  readonly #engine: TotalsOwner;
  readonly #source: MemorySpace;
  #builds: readonly TotalBuild[] = [];

  private constructor(engine: TotalsOwner, source: MemorySpace) {
    this.#engine = engine;
    this.#source = source;
  }

  /** A space has this object only while it has a total or a build, so that the writes to others do not call it. */
  static of(engine: TotalsOwner, source: MemorySpace): SpaceTotals {
    const totals =
      source.totals instanceof SpaceTotals ? source.totals : new SpaceTotals(engine, source);
    source.totals = totals;
    return totals;
  }

  /** Builds the totals in the definition of a space that is new, or has just been loaded. */
  static *buildInSteps(engine: TotalsOwner, source: MemorySpace): Generator<void, void> {
    for (const definition of source.definition.totals ?? []) {
      const totals = SpaceTotals.of(engine, source);
      if (totals.find(definition.name) !== undefined) continue;
      for (const build = totals.begin(definition); build.step(STEP_ROWS);) yield;
      totals.create(definition);
    }
  }

  find(name: string): KeptTotal<MemorySpace> | undefined {
    return this.all.find(({ definition }) => definition.name === name);
  }

  /** Follows a write that has replaced the tuple `from` with `to`. Either may be 0. Caching a row is not a write. */
  change(from: number, to: number): void {
    for (const total of this.all) total.change(from, to);
    if (this.#builds.length > 0) for (const build of this.#builds) build.change(from, to);
  }

  hasRoomFor(bytes: Uint8Array, start: number): boolean {
    for (const total of this.all) if (!total.hasRoomFor(bytes, start)) return false;
    return true;
  }

  /** Starts or finds the build of a total. */
  begin(definition: TotalDefinition): TotalBuild {
    const known = this.#builds.find((build) => sameTotal(build.definition, definition));
    if (known !== undefined) return known;
    const { memory } = this.#engine;
    const source = this.#source;
    const space = this.#engine.newSpace(totalSpace(source.definition, definition));
    const total = new Total(memory, source.definition, definition, space);
    const build = new TotalBuild(memory, source, total);
    this.#builds = [...this.#builds, build];
    return build;
  }

  /** Does what is left of a total's build, and makes it readable. Only with `isNew` does it check the memory limit. */
  create(definition: TotalDefinition, isNew = false): Total {
    const build = this.begin(definition);
    try {
      while (build.step(STEP_ROWS)) if (isNew) build.requirePossible();
    } catch (error) {
      this.giveUp(build);
      throw error;
    }
    this.restore(build.total);
    this.#end(build);
    return build.total;
  }

  /** Stops updating a total, and leaves it intact, so that a rollback can restore it. */
  detach(total: KeptTotal<MemorySpace>): void {
    this.all = this.all.filter((other) => other !== total);
    this.#leaveIfEmpty();
  }

  restore(total: KeptTotal<MemorySpace>): void {
    this.all = [...this.all, total];
  }

  giveUp(pending: PendingTotal): void {
    const build = this.#builds.find((other) => other === pending);
    if (build === undefined) return;
    this.#end(build);
    this.#engine.discard(build.total.space);
  }

  /** Follows a new definition of the source, and abandons the builds that do not fit it. */
  alter(before: SpaceDefinition, after: SpaceDefinition): void {
    for (const build of this.#builds) {
      const fits =
        findRetypedField(build.definition, before.format, after.format) === undefined &&
        build.definition.bucketField === bucketFieldIn(after);
      if (fits) build.total.alter(after);
      else this.giveUp(build);
    }
    for (const total of this.all) total.alter(after);
  }

  /** Frees all totals and builds. */
  discard(): void {
    for (const build of this.#builds) this.giveUp(build);
    for (const total of this.all) {
      this.detach(total);
      this.#engine.discard(total.space);
    }
  }

  #end(build: TotalBuild): void {
    build.isOver = true;
    this.#builds = this.#builds.filter((other) => other !== build);
    this.#leaveIfEmpty();
  }

  #leaveIfEmpty(): void {
    if (this.all.length + this.#builds.length === 0) this.#source.totals = undefined;
  }
}
