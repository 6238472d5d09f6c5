/**
 * Keeps the groups of one total, as the tuples of a memory space that only this class writes.
 *
 * Nothing here is logged or undone. A rollback reports the opposite changes of the source, and exact arithmetic then
 * restores every sum. No method checks the memory limit, except `hasRoomFor`.
 */
import { assert } from '../../../../foundation/assert.ts';
import { base64OfBytes } from '../../../../foundation/node/native-bytes.ts';
import { MsgpackWriter } from '../../../../net/core/msgpack/encode.ts';
import { skip } from '../../../../net/core/msgpack/skip.ts';
import type { SpaceDefinition } from '../../spaces/space-definition.ts';
import { type TotalDefinition } from '../../spaces/space-definition.ts';
import { totalSpace } from '../../spaces/total-definition.ts';
import type { MemoryIndex } from '../indexes/memory-index.ts';
import type { MemorySpace, SpaceMemory } from '../memory-space.ts';
import { firstField, integerAt, MISSING } from '../tuples/raw-values.ts';
import { GroupKey } from './group-key.ts';
import type { GroupChange, KeptTotal } from './kept-totals.ts';
import { type Digits, Sum } from './sums.ts';

const place = { leaf: 0, slot: 0 };
const writer = new MsgpackWriter();
const sum = new Sum();

export class Total implements KeptTotal<MemorySpace> {
  readonly definition: TotalDefinition;
  readonly space: MemorySpace;
  readonly #memory: SpaceMemory;
  /** The readers of a row that leaves a group, and of one that enters a group. */
  #leaving: GroupKey;
  #entering: GroupKey;
  readonly #isDecimal: readonly boolean[];
  /** The indexes that have the count or a sum. */
  readonly #valueIndexes: readonly MemoryIndex[];
  /** The exact sums that have too many digits for their tuples, by the key of their group. It is almost always empty. */
  readonly #longSums = new Map<string, readonly (Digits | undefined)[]>();
  #journal: GroupChange<MemorySpace>[] | undefined;

  constructor(
    memory: SpaceMemory,
    source: SpaceDefinition,
    definition: TotalDefinition,
    space: MemorySpace,
  ) {
    this.definition = definition;
    this.space = space;
    this.#memory = memory;
    this.#leaving = new GroupKey(source, definition, space.definition);
    this.#entering = new GroupKey(source, definition, space.definition);
    this.#isDecimal = definition.sum.map((field) => source.format[field]?.type === 'decimal');
    const count = definition.by.length;
    this.#valueIndexes = space.indexes.filter((index) =>
      index.definition.parts.some(
        ({ field }) => field >= count && field <= count + definition.sum.length,
      ),
    );
    space.total = this;
  }

  /** Follows a new name or format of the source. */
  alter(source: SpaceDefinition): void {
    const own = totalSpace(source, this.definition);
    this.space.redefine(own);
    this.#leaving = new GroupKey(source, this.definition, own);
    this.#entering = new GroupKey(source, this.definition, own);
  }

  /** Counts a row of the source. */
  add(bytes: Uint8Array, start: number): void {
    this.#entering.read(bytes, start);
    this.#adjust(undefined, this.#entering);
  }

  /** Follows a write that has replaced the source's tuple `from` with `to`. Either may be 0. */
  change(from: number, to: number): void {
    const leaving = this.#read(this.#leaving, from);
    const entering = this.#read(this.#entering, to);
    if (leaving === undefined || entering === undefined || leaving.equals(entering)) {
      this.#adjust(leaving, entering);
      return;
    }
    this.#adjust(leaving, undefined);
    this.#adjust(undefined, entering);
  }

  /** Whether a row can be counted within the memory limit, which a row of an existing group always can. */
  hasRoomFor(bytes: Uint8Array, start: number): boolean {
    if (this.#memory.budget.hasRoomFor(0)) return true;
    this.#entering.read(bytes, start);
    return this.#find(this.#entering) !== 0;
  }

  /**
   * Returns the visible group with the same `by` as `first`, which is the first such group in the primary index. There
   * are several only if rows of one key were written with different bucket ids. That of the bucket `seen` is preferred.
   */
  visibleGroup(first: number, seen: number): number {
    const { sharding } = this.space;
    if (sharding === undefined) return first;
    if (seen === 0 ? !sharding.isHidden(first) : sharding.bucketAt(first) === seen) return first;
    const { order, tree } = this.space.primary();
    order.probeHandle(first);
    order.narrowToOwnParts();
    let found = 0;
    tree.seek(false, place);
    for (;;) {
      const handle = tree.handleAt(place);
      if (handle === 0 || order.compare(handle) !== 0) return found;
      if (sharding.bucketAt(handle) === seen) return handle;
      if (found === 0 && !sharding.isHidden(handle)) found = handle;
      tree.forward(place);
    }
  }

  /** Lists the changes of groups from the first call on, and keeps their old tuples until `endJournal`. */
  journal(): readonly GroupChange<MemorySpace>[] {
    this.#journal ??= [];
    return this.#journal;
  }

  endJournal(): void {
    for (const { from } of this.#journal ?? []) if (from !== 0) this.#memory.arena.free(from);
    this.#journal = undefined;
  }

  #read(reader: GroupKey, handle: number): GroupKey | undefined {
    if (handle === 0) return undefined;
    const { arena } = this.#memory;
    reader.read(arena.chunkOf(handle), arena.startOf(handle));
    return reader;
  }

  #find({ key, keyPositions }: GroupKey): number {
    const { order, tree } = this.space.primary();
    order.probeTuple(key.bytes, keyPositions);
    tree.seek(false, place);
    const handle = tree.handleAt(place);
    return handle !== 0 && order.compare(handle) === 0 ? handle : 0;
  }

  /** Takes a row out of a group, puts one into it, or does both. */
  #adjust(leaving: GroupKey | undefined, entering: GroupKey | undefined): void {
    const group = (entering ?? leaving) as GroupKey;
    const { key, byEnd } = group;
    const handle = this.#find(group);
    assert(handle !== 0 || leaving === undefined, 'a row that leaves a total has a group');
    const { arena } = this.#memory;
    const old = handle === 0 ? key.bytes : arena.chunkOf(handle);
    const countAt = handle === 0 ? MISSING : firstField(old, arena.startOf(handle)) + byEnd;
    const count =
      (handle === 0 ? 0 : integerAt(old, countAt)) +
      (entering === undefined ? 0 : 1) -
      (leaving === undefined ? 0 : 1);
    writer.length = 0;
    writer.arrayHeader(group.keyPositions.length);
    writer.raw(key.bytes, 0, byEnd);
    writer.uint(count);
    this.#writeSums(old, countAt, leaving, entering);
    writer.raw(key.bytes, byEnd, key.length);
    if (count === 0) this.#exchange(handle, 0);
    else this.#store(handle);
  }

  /** Makes the written tuple the group's. `handle` is its old tuple, or 0. An update of other fields changes nothing. */
  #store(handle: number): void {
    if (handle !== 0 && (this.#isWritten(handle) || this.#overwrite(handle))) return;
    this.#exchange(handle, this.#memory.arena.store(writer.bytes, 0, writer.length));
  }

  /** `countAt` is the offset of the count in the group's old tuple, or `MISSING` for a new group. */
  #writeSums(
    old: Uint8Array,
    countAt: number,
    leaving: GroupKey | undefined,
    entering: GroupKey | undefined,
  ): void {
    const group = (entering ?? leaving) as GroupKey;
    const fields = this.definition.sum;
    const before = this.#longSums.size === 0 ? undefined : this.#longSums.get(textOf(group));
    let after: (Digits | undefined)[] | undefined;
    for (let i = 0, at = countAt; i < fields.length; i++) {
      const field = fields[i] as number;
      if (at !== MISSING) at = skip(old, at);
      sum.reset(before?.[i], old, at);
      if (leaving !== undefined) sum.add(leaving.bytes, leaving.positions[field] as number, -1);
      if (entering !== undefined) sum.add(entering.bytes, entering.positions[field] as number, 1);
      const long = sum.write(writer, this.#isDecimal[i] as boolean);
      if (long !== undefined) (after ??= [])[i] = long;
    }
    if (before !== undefined) this.#longSums.delete(textOf(group));
    if (after !== undefined) this.#longSums.set(textOf(group), after);
  }

  /** No tuple is a prefix of another, so the sizes need no comparison. */
  #isWritten(handle: number): boolean {
    const { arena } = this.#memory;
    const stored = arena.chunkOf(handle);
    const start = arena.startOf(handle);
    const { bytes, length } = writer;
    for (let at = 0; at < length; at++) if (stored[start + at] !== bytes[at]) return false;
    return true;
  }

  /** Copies the written tuple over the old one if it can, so that only the indexes on counts and sums change. */
  #overwrite(handle: number): boolean {
    const { arena } = this.#memory;
    if (this.#journal !== undefined || arena.sizeOf(handle) !== writer.length) return false;
    for (const index of this.#valueIndexes) index.remove(handle);
    arena.overwrite(handle, writer.bytes, 0);
    for (const index of this.#valueIndexes) index.add(handle);
    return true;
  }

  #exchange(from: number, to: number): void {
    const { space } = this;
    if (from !== 0) space.remove(from);
    if (to !== 0) space.restore(to);
    if (this.#journal !== undefined) this.#journal.push({ space, from, to });
    else if (from !== 0) this.#memory.arena.free(from);
  }
}

function textOf({ key }: GroupKey): string {
  return base64OfBytes(key.bytes.subarray(0, key.length));
}
