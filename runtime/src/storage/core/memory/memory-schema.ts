/** Changes spaces, indexes and sequences inside a transaction of the memory engine. */

import { errorNumber } from '../../../foundation/error-numbers.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { obeysLocks } from '../buckets/lock-spaces.ts';
import { bucketFieldIn } from '../buckets/sharding-metadata.ts';
import { findExtendedPart, refusalOfExtendedKey } from '../disk/extended-keys.ts';
import { requireKeptOrder } from '../disk/index-keys.ts';
import type { CreateOptions, ScanCursor, ScannedRows, SpaceOptions } from '../engine.ts';
import { admitsFormat, alteredFormat } from '../spaces/altered-format.ts';
import type { FieldFormat } from '../spaces/field-types.ts';
import { refuseInReadOnly } from '../spaces/read-only.ts';
import {
  advanced,
  type Integer,
  nextValue,
  type SequenceDefinition,
  type SequenceOptions,
  sequenceDefinition,
  sequenceValue,
} from '../spaces/sequences.ts';
import {
  type FieldOptions,
  type IndexDefinition,
  type IndexOptions,
  indexDefinition,
  type SpaceDefinition,
  sameAcknowledgement,
  sameFormat,
  sameIndex,
  spaceAcknowledgement,
  spaceEngine,
  spaceFormat,
  spaceReference,
  type TotalDefinition,
} from '../spaces/space-definition.ts';
import {
  sameTotal,
  type TotalOptions,
  totalDefinition,
  totalSpaceName,
} from '../spaces/total-definition.ts';
import { hasHeldWrites } from './buckets/held-rows.ts';
import type { Sequence } from './catalog.ts';
import { FormatCheck } from './format-check.ts';
import type { MemoryRows } from './memory-rows.ts';
import type { MemorySpace } from './memory-space.ts';
import { scanSpaces } from './scan.ts';
import type { KeptTotal } from './totals/kept-totals.ts';
import { SpaceTotals } from './totals/space-totals.ts';

export class MemorySchema {
  /** Whether a change was rejected because buckets are locked. */
  awaitsLocks = false;
  readonly #engine: MemoryRows;

  constructor(engine: MemoryRows) {
    this.#engine = engine;
  }

  /** Throws while any bucket is locked. */
  requireNoLocks(): void {
    const [bucketId] = this.#engine.buckets.locks.ids();
    if (bucketId === undefined) return;
    this.awaitsLocks = true;
    throw new ClusterError('BUCKET_MOVING', {
      message: `The change waits for bucket ${bucketId}, which is locked by a mutation that spans keys. Nothing was changed. If this lasts, see the issues of this replica set's leader.`,
      details: { locked: true },
    });
  }

  /** Throws if a change of this space could keep held writes from being applied. A new space has none. */
  requireUnlocked(space: MemorySpace): void {
    if (this.#engine.buckets.locks.count === 0) return;
    if (space.sharding === undefined || !obeysLocks(space.name)) return;
    const hasRows = (space.overlay?.count() ?? space.size) > 0;
    if (hasRows || hasHeldWrites(this.#engine, space.name)) this.requireNoLocks();
  }

  createSpace(name: string, options: SpaceOptions): SpaceDefinition {
    const { catalog } = this.#engine;
    const format = spaceFormat(name, options.format);
    const acknowledgement = spaceAcknowledgement(name, options);
    const engine = spaceEngine(name, options.engine);
    const reference = spaceReference(name, options);
    const existing = catalog.find(name)?.definition;
    if (existing !== undefined) {
      const same =
        options.ifNotExists === true &&
        existing.totalOf === undefined &&
        admitsFormat(existing.format, format) &&
        existing.engine === engine.engine &&
        existing.isReference === reference.isReference &&
        sameAcknowledgement(existing, acknowledgement);
      return same ? existing : refuseExisting(`Space "${name}"`);
    }
    const basics = { id: catalog.nextId, name, format, indexes: [], ...reference };
    const space = this.#engine.newSpace({ ...basics, ...acknowledgement, ...engine });
    catalog.add(space);
    this.#engine.changedSchema(
      { kind: 'create-space', definition: space.definition },
      { undo: () => catalog.revoke(space) },
    );
    return space.definition;
  }

  dropSpace(space: MemorySpace): void {
    const { catalog, capture, memory } = this.#engine;
    if (memory.isClusterReadOnly() && (space.overlay?.count() ?? space.size) > 0)
      refuseInReadOnly(space.name);
    this.requireUnlocked(space);
    capture.leaving(space);
    catalog.remove(space);
    this.#engine.changedSchema(
      { kind: 'drop-space', space: space.id },
      { undo: () => catalog.add(space), settle: () => this.#engine.discard(space) },
    );
  }

  /**
   * Changes the format of a space. If the format gains fields, all rows are checked against it first. A check that
   * `beginFormat` started earlier is finished instead of being repeated.
   */
  alterSpace(space: MemorySpace, fields: readonly FieldOptions[]): SpaceDefinition {
    const { name, format: before } = space.definition;
    const format = alteredFormat(space.definition, fields);
    if (sameFormat(before, format)) return space.definition;
    this.requireUnlocked(space);
    if (format.length > before.length) {
      const check = space.findFormat(format) ?? newFormatCheck(this.#engine, space, format);
      check.finish();
    }
    return this.#alter(space, { name, format });
  }

  renameSpace(space: MemorySpace, name: string): void {
    this.#requireFree(name);
    for (const total of space.definition.totals ?? [])
      this.#requireFree(totalSpaceName(name, total.name));
    this.requireUnlocked(space);
    this.#engine.capture.leaving(space);
    this.#alter(space, { name, format: space.definition.format });
    this.#engine.capture.arrived(space);
  }

  #requireFree(name: string): void {
    if (this.#engine.catalog.find(name) !== undefined) refuseExisting(`Space "${name}"`);
  }

  #alter(space: MemorySpace, change: Pick<SpaceDefinition, 'name' | 'format'>): SpaceDefinition {
    const { name, format } = space.definition;
    const { catalog } = this.#engine;
    catalog.alter(space, change);
    this.#engine.changedSchema(
      { kind: 'alter-space', space: space.id, ...change },
      { undo: () => catalog.alter(space, { name, format }) },
    );
    return space.definition;
  }

  /** Replaces the space with an empty one of the same definition. */
  truncate(space: MemorySpace): void {
    space.requireWritable();
    space.sharding?.requireNoMoves();
    this.requireUnlocked(space);
    const { catalog, capture } = this.#engine;
    capture.emptying(space);
    const empty = this.#engine.newSpace(space.definition, { before: space });
    catalog.add(empty);
    const undo = (): void => {
      catalog.add(space);
      empty.totals?.discard();
      for (const index of empty.indexes) index.dispose();
    };
    this.#engine.changedSchema(
      { kind: 'truncate', space: space.id },
      { undo, settle: () => this.#engine.discard(space) },
    );
  }

  createIndex(space: MemorySpace, options: IndexOptions & CreateOptions): IndexDefinition {
    const { indexes } = space.definition;
    const existing = indexes.find((index) => index.name === options.name);
    // The requested index will be compared with the existing index of the same name. Only the first index of a space
    // is treated as primary. So if the existing one is the primary index (id 0), the requested definition is computed
    // as if the space had no indexes yet.
    const before = existing?.id === 0 ? [] : indexes;
    const index = indexDefinition({ ...space.definition, indexes: before }, options);
    if (existing !== undefined) {
      const same = options.ifNotExists === true && sameIndex(existing, index);
      return same ? existing : refuseExisting(`Index "${space.name}.${options.name}"`);
    }
    requireSupported(this.#engine, space, index);
    requireSameSharding(space.definition, [...indexes, index]);
    this.requireUnlocked(space);
    if (index.sequence !== undefined) this.#engine.catalog.sequence(index.sequence);
    space.overlay?.cool();
    space.createIndex(index, true);
    this.#engine.changedSchema(
      {
        kind: 'create-index',
        space: space.id,
        index,
        ...(findExtendedPart(space.definition, index) && { hasExtendedKey: true }),
      },
      {
        undo: () => {
          space.dropIndex(index.id).dispose();
          space.overlay?.indexes.remove(index);
        },
      },
    );
    return index;
  }

  dropIndex(space: MemorySpace, name: string): void {
    const { definition } = space.indexByName(name);
    if (definition.id === 0) {
      throw new ClusterError('SCHEMA_CONFLICT', {
        message: `"${space.name}.${name}" is the primary index: drop the space instead.`,
      });
    }
    requireSameSharding(
      space.definition,
      space.definition.indexes.filter(({ id }) => id !== definition.id),
    );
    this.requireUnlocked(space);
    // A disk space evicts its cached rows before the index is detached. If they were evicted afterwards, the detached
    // index would still refer to them, and a rollback would restore an index with dangling entries.
    space.overlay?.cool();
    const index = space.dropIndex(definition.id);
    const undo = (): void => {
      space.overlay?.cool();
      space.restoreIndex(index);
    };
    this.#engine.changedSchema(
      { kind: 'drop-index', space: space.id, index: definition.id },
      { undo, settle: () => index.dispose() },
    );
  }

  /** A total rejects no write, so unlike an index, it need not wait for locks. */
  createTotal(space: MemorySpace, options: TotalOptions & CreateOptions): TotalDefinition {
    const definition = totalDefinition(space.definition, options);
    const name = totalSpaceName(space.name, definition.name);
    const existing = space.totals?.find(definition.name)?.definition;
    if (existing !== undefined) {
      const same = options.ifNotExists === true && sameTotal(existing, definition);
      return same ? existing : refuseExisting(`Total "${name}"`);
    }
    this.#requireFree(name);
    const total = SpaceTotals.of(this.#engine, space).create(definition, true);
    space.defineTotal(definition.name, definition);
    const undo = (): void => {
      detachTotal(space, total);
      this.#engine.discard(total.space);
    };
    this.#engine.changedSchema(
      { kind: 'create-total', space: space.id, total: definition },
      { undo },
    );
    return definition;
  }

  dropTotal(space: MemorySpace, name: string): void {
    const total = space.totals?.find(name);
    if (total === undefined) {
      throw new ClusterError('SCHEMA_MISSING', {
        message: `Space "${space.name}" has no total "${name}".`,
        details: { space: space.name, total: name },
      });
    }
    detachTotal(space, total);
    const undo = (): void => {
      SpaceTotals.of(this.#engine, space).restore(total);
      space.defineTotal(name, total.definition);
    };
    this.#engine.changedSchema(
      { kind: 'drop-total', space: space.id, total: name },
      { undo, settle: () => this.#engine.discard(total.space) },
    );
  }

  createSequence(name: string, options: SequenceOptions & CreateOptions): SequenceDefinition {
    const { sequences } = this.#engine.catalog;
    const definition = sequenceDefinition(name, options);
    const existing = sequences.get(name)?.definition;
    if (existing !== undefined) {
      const same = options.ifNotExists === true && isSameSequence(existing, definition);
      return same ? existing : refuseExisting(`Sequence "${name}"`);
    }
    sequences.set(name, { definition, last: undefined });
    this.#engine.changedSchema(
      { kind: 'create-sequence', definition },
      { undo: () => sequences.delete(name) },
    );
    return definition;
  }

  dropSequence(name: string): void {
    const { catalog } = this.#engine;
    const sequence = catalog.sequence(name);
    const user = catalog
      .definitions()
      .find(({ indexes }) => indexes.some((index) => index.sequence === name));
    if (user !== undefined) {
      throw new ClusterError('SCHEMA_CONFLICT', {
        message: `Sequence "${name}" is used by the primary index of "${user.name}": drop that space first.`,
      });
    }
    catalog.sequences.delete(name);
    this.#engine.changedSchema(
      { kind: 'drop-sequence', name },
      { undo: () => catalog.sequences.set(name, sequence) },
    );
  }

  nextOf(name: string): Integer {
    const sequence = this.#engine.catalog.sequence(name);
    const next = nextValue(sequence.definition, sequence.last);
    if (next === undefined) {
      throw new ClusterError('TUPLE_INVALID', {
        field: name,
        message: `Sequence "${name}" has reached its last value and does not cycle.`,
        protocolNumber: errorNumber.SEQUENCE_OVERFLOW,
      });
    }
    this.#set(name, sequence, next);
    return next;
  }

  setSequence(name: string, value: Integer | undefined): void {
    const sequence = this.#engine.catalog.sequence(name);
    this.#set(name, sequence, value === undefined ? undefined : sequenceValue(name, value));
  }

  /**
   * Advances a sequence past a key that a row supplied explicitly, so that the sequence will not generate that key.
   * `isMoving` marks the row of a bucket that is being transferred, which a read-only cluster still accepts.
   */
  passSequence(name: string, given: Integer, isMoving = false): void {
    const sequence = this.#engine.catalog.sequence(name);
    const next = advanced(sequence.definition, sequence.last, given);
    if (next !== sequence.last) this.#set(name, sequence, next, isMoving);
  }

  #set(name: string, sequence: Sequence, value: Integer | undefined, isMoving = false): void {
    if (!isMoving && this.#engine.memory.isClusterReadOnly()) refuseInReadOnly(name);
    const before = sequence.last;
    sequence.last = value;
    this.#engine.changedRow(
      { kind: 'set-sequence', name, value: value ?? null },
      {
        undo: () => {
          sequence.last = before;
        },
      },
    );
  }
}

/**
 * Creates a check of a space's rows against a new format. Rows that are written later are checked only if the check is
 * registered with `MemorySpace.beginFormat`.
 */
export function newFormatCheck(
  engine: MemoryRows,
  space: MemorySpace,
  format: readonly FieldFormat[],
): FormatCheck {
  const scan = (from: ScanCursor, maxBytes: number): ScannedRows =>
    scanSpaces(engine, from, maxBytes);
  return new FormatCheck({ arena: engine.memory.arena, scan }, { ...space.definition, format });
}

/** Rejects an index that the space's engine cannot build, on this instance or on another. */
export function requireSupported(
  { capabilities }: MemoryRows,
  space: MemorySpace,
  index: IndexDefinition,
): void {
  if (space.overlay === undefined) return;
  requireKeptOrder(space.definition, index);
  const refusal = refusalOfExtendedKey(space.definition, index, capabilities);
  if (refusal !== undefined) throw refusal;
}

function detachTotal(space: MemorySpace, total: KeptTotal<MemorySpace>): void {
  space.totals?.detach(total);
  space.defineTotal(total.definition.name, undefined);
}

/** The groups of a total carry their buckets, so a space with totals cannot start or stop being sharded. */
function requireSameSharding(space: SpaceDefinition, indexes: readonly IndexDefinition[]): void {
  const [total] = space.totals ?? [];
  if (total === undefined || bucketFieldIn({ ...space, indexes }) === total.bucketField) return;
  throw new ClusterError('SCHEMA_CONFLICT', {
    message: `This index decides whether "${space.name}" is sharded, on which its total "${total.name}" depends: drop that total first.`,
  });
}

function isSameSequence(a: SequenceDefinition, b: SequenceDefinition): boolean {
  return (
    a.start === b.start &&
    a.min === b.min &&
    a.max === b.max &&
    a.step === b.step &&
    a.cycle === b.cycle
  );
}

function refuseExisting(what: string): never {
  throw new ClusterError('SCHEMA_CONFLICT', {
    message: `${what} exists already. Either its definition differs, or "ifNotExists" is not set.`,
  });
}
