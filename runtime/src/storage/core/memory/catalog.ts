import { errorNumber } from '../../../foundation/error-numbers.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import type { Integer, SequenceDefinition } from '../spaces/sequences.ts';
import type { SpaceDefinition } from '../spaces/space-definition.ts';
import type { BucketTable } from './buckets/bucket-table.ts';
import type { MemorySpace } from './memory-space.ts';

/** The id of the first user space. Lower ids are reserved for Tarantool's system spaces. */
const FIRST_SPACE_ID = 512;

export interface Sequence {
  readonly definition: SequenceDefinition;
  /** The last value that the sequence returned, or undefined if it has returned none. */
  last: Integer | undefined;
}

/** Holds an engine's sequences, and its spaces by name and by id. */
export class Catalog {
  readonly sequences = new Map<string, Sequence>();
  /** The highest space id so far. Ids are not reused, so that a dropped space's rows cannot end up in another space. */
  #highestId = FIRST_SPACE_ID - 1;
  readonly #byName = new Map<string, MemorySpace>();
  readonly #byId = new Map<number, MemorySpace>();
  readonly #buckets: BucketTable;

  constructor(buckets: BucketTable) {
    this.#buckets = buckets;
  }

  get nextId(): number {
    return this.#highestId + 1;
  }

  add(space: MemorySpace): void {
    this.#highestId = Math.max(this.#highestId, space.id);
    this.#byName.set(space.name, space);
    this.#byId.set(space.id, space);
    this.#buckets.mirrorOf(space.name)?.follow(space.indexes.length === 0 ? [] : space.handles());
  }

  remove(space: MemorySpace): void {
    this.#byName.delete(space.name);
    this.#byId.delete(space.id);
    this.#buckets.mirrorOf(space.name)?.forget();
  }

  /** Changes the name or format of a space. */
  alter(space: MemorySpace, change: Pick<SpaceDefinition, 'name' | 'format'>): void {
    // During WAL replay, the old name may already belong to another space. That space must keep its entry.
    if (this.#byName.get(space.name) === space) this.#byName.delete(space.name);
    space.alter(change);
    this.#byName.set(space.name, space);
  }

  /** Rolls back the `add` of a new space. The space's id can be reused, because its creation never reached the WAL. */
  revoke(space: MemorySpace): void {
    this.remove(space);
    if (this.#highestId === space.id) this.#highestId -= 1;
  }

  /** Finds a space or a total. Only a name finds a total, and no list of spaces has one. */
  find(name: string): MemorySpace | undefined {
    return this.#byName.get(name) ?? this.#findTotal(name);
  }

  findId(id: number): MemorySpace | undefined {
    return this.#byId.get(id);
  }

  byName(name: string): MemorySpace {
    return this.find(name) ?? refuse(`"${name}"`, name);
  }

  byId(id: number): MemorySpace {
    return this.#byId.get(id) ?? refuse(`with id ${id}`, id);
  }

  sequence(name: string): Sequence {
    const sequence = this.sequences.get(name);
    if (sequence !== undefined) return sequence;
    throw new ClusterError('SCHEMA_MISSING', {
      message: `There is no sequence "${name}".`,
      details: { sequence: name },
      protocolNumber: errorNumber.NO_SUCH_SEQUENCE,
    });
  }

  /** Returns the spaces in no particular order, which is cheaper than `inOrder`. */
  all(): Iterable<MemorySpace> {
    return this.#byId.values();
  }

  /** Returns everything that takes memory: the spaces in no particular order, each followed by its totals. */
  withTotals(): readonly MemorySpace[] {
    const all: MemorySpace[] = [];
    for (const space of this.#byId.values()) {
      all.push(space);
      if (space.totals !== undefined) for (const total of space.totals.all) all.push(total.space);
    }
    return all;
  }

  inOrder(): readonly MemorySpace[] {
    return [...this.#byId.values()].toSorted((a, b) => a.id - b.id);
  }

  definitions(): readonly SpaceDefinition[] {
    return this.inOrder().map((space) => space.definition);
  }

  #findTotal(name: string): MemorySpace | undefined {
    const dot = name.lastIndexOf('.');
    if (dot < 0) return undefined;
    return this.#byName.get(name.slice(0, dot))?.totals?.find(name.slice(dot + 1))?.space;
  }
}

function refuse(which: string, space: string | number): never {
  throw new ClusterError('SCHEMA_MISSING', {
    message: `There is no space ${which}.`,
    details: { space },
    protocolNumber: errorNumber.NO_SUCH_SPACE,
  });
}
