/** A transaction of the reference engine changes the data in place, and records how to undo each step. */

import { assert } from '../../foundation/assert.ts';
import { errorNumber } from '../../foundation/error-numbers.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import type {
  CreateOptions,
  OpenTransaction,
  RawRange,
  RawVisitor,
  SelectOptions,
  SpaceOptions,
  UpdateOperation,
} from '../../storage/core/engine.ts';
import type { RowMark, RowWriter } from '../../storage/core/row-writer.ts';
import type { Row } from '../../storage/core/rows.ts';
import { admitsFormat, alteredFormat } from '../../storage/core/spaces/altered-format.ts';
import {
  advanced,
  type Integer,
  nextValue,
  type SequenceDefinition,
  type SequenceOptions,
  sequenceDefinition,
  sequenceValue,
} from '../../storage/core/spaces/sequences.ts';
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
  storedTuple,
} from '../../storage/core/spaces/space-definition.ts';
import { SpaceIds } from '../../storage/core/spaces/space-ids.ts';
import { encodeKey, encodeTuple } from '../../storage/core/spaces/tuple-bytes.ts';
import type { Catalog, Sequence } from './reference-engine-catalog.ts';
import { ReferenceSpace } from './reference-space.ts';
import { checkUpdate, updated, upserted } from './update-operations.ts';

/** Lower IDs are reserved for Tarantool's system spaces. */
const FIRST_SPACE_ID = 512;

export class ReferenceTransaction implements OpenTransaction {
  readonly touched = new SpaceIds();
  readonly #catalog: Catalog;
  readonly #rows: RowWriter;
  readonly #mark: RowMark;
  readonly #undo: (() => void)[] = [];
  readonly #sequences: ReferenceSequences;
  readonly #writer = new MsgpackWriter();
  #ended = false;

  constructor(catalog: Catalog, rows: RowWriter) {
    this.#catalog = catalog;
    this.#rows = rows;
    this.#mark = rows.mark();
    this.#sequences = new ReferenceSequences(catalog, (row, undo) => this.#did(row, undo));
  }

  get ended(): boolean {
    return this.#ended;
  }

  commit(): number {
    this.#ended = true;
    return this.#rows.count - this.#mark.count;
  }

  rollback(): void {
    this.#ended = true;
    for (const undo of this.#undo.toReversed()) undo();
    this.#rows.rewind(this.#mark);
  }

  spaces(): readonly SpaceDefinition[] {
    return [...this.#catalog.byName.values()]
      .map((space) => space.definition)
      .toSorted((a, b) => a.id - b.id);
  }

  space(name: string): SpaceDefinition | undefined {
    return this.#catalog.byName.get(name)?.definition;
  }

  get(space: string, key: readonly unknown[], index?: string): Tuple | undefined {
    return this.#space(space).get(key, index);
  }

  select(space: string, key: readonly unknown[], options: SelectOptions = {}): readonly Tuple[] {
    return [...this.#space(space).select(key, options)];
  }

  count(space: string, key: readonly unknown[] = [], options: SelectOptions = {}): number {
    return this.select(space, key, options).length;
  }

  countWithin(): undefined {
    return undefined;
  }

  visit(name: string, { key, after, limit, ...range }: RawRange, visitor: RawVisitor): void {
    const space = this.#space(name);
    const behind = after === undefined ? undefined : (decode(after) as Tuple);
    const writer = new MsgpackWriter();
    let left = limit;
    for (const tuple of space.range(decode(key) as Tuple, range)(behind)) {
      if (left-- <= 0) return;
      writer.length = 0;
      encodeTuple(space.definition, tuple, writer);
      visitor(writer.bytes, 0, writer.length);
    }
  }

  min(space: string, key: readonly unknown[] = [], index?: string): Tuple | undefined {
    return this.#space(space).end(key, 'EQ', index);
  }

  max(space: string, key: readonly unknown[] = [], index?: string): Tuple | undefined {
    return this.#space(space).end(key, 'REQ', index);
  }

  insert(spaceName: string, values: readonly unknown[]): Tuple {
    const space = this.#space(spaceName);
    const tuple = this.#stored(space, values);
    return this.#exchange(space, undefined, tuple);
  }

  replace(spaceName: string, values: readonly unknown[]): Tuple {
    const space = this.#space(spaceName);
    const tuple = this.#stored(space, values);
    return this.#exchange(space, space.samePrimary(tuple), tuple);
  }

  update(
    spaceName: string,
    key: readonly unknown[],
    operations: readonly UpdateOperation[],
  ): Tuple | undefined {
    const space = this.#space(spaceName);
    const previous = space.get(key, undefined);
    if (previous === undefined) return undefined;
    const definition = space.definition;
    const next = storedTuple(definition, updated(definition, previous, operations));
    if (space.samePrimary(next) !== previous) {
      throw new ClusterError('TUPLE_INVALID', {
        field: definition.format[definition.indexes[0]?.parts[0]?.field ?? 0]?.name ?? '[0]',
        message: `An update of "${spaceName}" must not change the primary key.`,
        protocolNumber: errorNumber.CANT_UPDATE_PRIMARY_KEY,
      });
    }
    return this.#exchange(space, previous, next);
  }

  upsert(
    spaceName: string,
    values: readonly unknown[],
    operations: readonly UpdateOperation[],
  ): void {
    const space = this.#space(spaceName);
    const { definition } = space;
    checkUpdate(definition, operations);
    const tuple = this.#stored(space, values);
    const previous = space.samePrimary(tuple);
    if (previous === undefined) {
      this.#exchange(space, undefined, tuple);
      return;
    }
    const next = storedTuple(definition, upserted(definition, previous, operations));
    if (space.samePrimary(next) === previous) this.#exchange(space, previous, next);
  }

  delete(spaceName: string, key: readonly unknown[]): Tuple | undefined {
    const space = this.#space(spaceName);
    const previous = space.get(key, undefined);
    if (previous === undefined) return undefined;
    space.exchange(previous, undefined);
    const [primary] = space.definition.indexes;
    assert(primary !== undefined, 'a space with rows has a primary index');
    encodeKey(primary, space.primaryKey(previous), this.#writer);
    this.#rows.delete(space, this.#writer.bytes, 0, this.#writer.length);
    this.#writer.length = 0;
    this.#undo.push(() => space.exchange(undefined, previous));
    return previous;
  }

  truncate(spaceName: string): void {
    const space = this.#space(spaceName);
    this.#did({ kind: 'truncate', space: space.id }, space.truncate());
  }

  createSpace(name: string, options: SpaceOptions): SpaceDefinition {
    const format = spaceFormat(name, options.format);
    const acknowledgement = spaceAcknowledgement(name, options);
    const engine = spaceEngine(name, options.engine);
    const existing = this.space(name);
    if (existing !== undefined) {
      const same =
        options.ifNotExists === true &&
        admitsFormat(existing.format, format) &&
        existing.engine === engine.engine &&
        sameAcknowledgement(existing, acknowledgement);
      return same ? existing : refuseExisting(`Space "${name}"`);
    }
    const id = Math.max(FIRST_SPACE_ID - 1, ...this.#catalog.byId.keys()) + 1;
    const basics = { id, name, format, indexes: [] };
    const space = new ReferenceSpace({ ...basics, ...acknowledgement, ...engine });
    this.#catalog.add(space);
    this.touched.add(id);
    this.#did({ kind: 'create-space', definition: space.definition }, () =>
      this.#catalog.remove(space),
    );
    return space.definition;
  }

  alterSpace(name: string, fields: readonly FieldOptions[]): SpaceDefinition {
    const space = this.#space(name);
    const format = alteredFormat(space.definition, fields);
    space.check({ ...space.definition, format });
    if (!sameFormat(space.definition.format, format)) this.#alter(space, { name, format });
    return space.definition;
  }

  renameSpace(name: string, to: string): void {
    const space = this.#space(name);
    if (this.#catalog.byName.has(to)) refuseExisting(`Space "${to}"`);
    this.#alter(space, { name: to, format: space.definition.format });
  }

  dropSpace(name: string): void {
    const space = this.#space(name);
    this.#catalog.remove(space);
    this.#did({ kind: 'drop-space', space: space.id }, () => this.#catalog.add(space));
  }

  createIndex(spaceName: string, options: IndexOptions & CreateOptions): IndexDefinition {
    const space = this.#space(spaceName);
    const { indexes } = space.definition;
    const existing = indexes.find((index) => index.name === options.name);
    // `indexDefinition` builds a primary index only for a space that has no indexes. If the name is that of the primary
    // index, the space is passed without indexes, so that the result can be compared with the existing definition.
    const before = existing?.id === 0 ? [] : indexes;
    const index = indexDefinition({ ...space.definition, indexes: before }, options);
    if (index.sequence !== undefined) this.#sequences.get(index.sequence);
    if (existing !== undefined) {
      const same = options.ifNotExists === true && sameIndex(existing, index);
      return same ? existing : refuseExisting(`Index "${spaceName}.${options.name}"`);
    }
    space.createIndex(index);
    this.#did({ kind: 'create-index', space: space.id, index }, () => space.dropIndex(index.id));
    return index;
  }

  dropIndex(spaceName: string, indexName: string): void {
    const space = this.#space(spaceName);
    const index = space.definition.indexes.find(({ name }) => name === indexName);
    if (index === undefined) {
      throw new ClusterError('SCHEMA_MISSING', {
        message: `Space "${spaceName}" has no index "${indexName}".`,
      });
    }
    if (index.id === 0) {
      throw new ClusterError('SCHEMA_CONFLICT', {
        message: `"${spaceName}.${indexName}" is the primary index: drop the space instead.`,
      });
    }
    space.dropIndex(index.id);
    this.#did({ kind: 'drop-index', space: space.id, index: index.id }, () =>
      space.createIndex(index),
    );
  }

  createTotal(): never {
    assert(false, 'the reference engine has no totals: `findTotalDifferences` is their model');
  }

  dropTotal(): never {
    return this.createTotal();
  }

  sequences(): readonly SequenceDefinition[] {
    return this.#sequences.definitions();
  }

  createSequence(name: string, options: SequenceOptions & CreateOptions = {}): SequenceDefinition {
    return this.#sequences.create(name, options);
  }

  dropSequence(name: string): void {
    this.#sequences.drop(name);
  }

  nextOf(sequence: string): Integer {
    return this.#sequences.next(sequence);
  }

  passSequence(name: string, value: Integer): void {
    this.#sequences.follow(name, value);
  }

  setSequence(name: string, value?: Integer): void {
    this.#sequences.set(name, value);
  }

  /**
   * Returns the tuple to store. If the space has a sequence and the tuple has no primary key, the key is taken from the
   * sequence. If the tuple has its own key, the sequence is advanced to that key.
   */
  #stored(space: ReferenceSpace, values: readonly unknown[]): Tuple {
    const [primary] = space.definition.indexes;
    const field = primary?.parts[0]?.field;
    if (primary?.sequence === undefined || field === undefined) {
      return storedTuple(space.definition, values);
    }
    const given = values[field] ?? null;
    if (given === null) {
      return storedTuple(
        space.definition,
        values.with(field, this.#sequences.next(primary.sequence)),
      );
    }
    const tuple = storedTuple(space.definition, values);
    this.#sequences.follow(primary.sequence, tuple[field] as Integer);
    return tuple;
  }

  #space(name: string): ReferenceSpace {
    assert(!this.#ended, 'a transaction must not be used after it ends');
    const space = this.#catalog.byName.get(name);
    if (space === undefined) {
      throw new ClusterError('SCHEMA_MISSING', { message: `There is no space "${name}".` });
    }
    this.touched.add(space.id);
    return space;
  }

  #alter(space: ReferenceSpace, change: Pick<SpaceDefinition, 'name' | 'format'>): void {
    const { name, format } = space.definition;
    this.#catalog.alter(space, change);
    this.#did({ kind: 'alter-space', space: space.id, ...change }, () =>
      this.#catalog.alter(space, { name, format }),
    );
  }

  #exchange(space: ReferenceSpace, previous: Tuple | undefined, next: Tuple): Tuple {
    space.exchange(previous, next);
    encodeTuple(space.definition, next, this.#writer);
    this.#rows.replace(space, this.#writer.bytes, 0, this.#writer.length);
    this.#writer.length = 0;
    this.#undo.push(() => space.exchange(next, previous));
    return next;
  }

  #did(row: Row, undo: () => void): void {
    this.#rows.row(row);
    this.#undo.push(undo);
  }
}

/** Implements the sequence operations of a transaction. */
class ReferenceSequences {
  readonly #catalog: Catalog;
  readonly #did: (row: Row, undo: () => void) => void;

  constructor(catalog: Catalog, did: (row: Row, undo: () => void) => void) {
    this.#catalog = catalog;
    this.#did = did;
  }

  definitions(): readonly SequenceDefinition[] {
    return [...this.#catalog.sequences.values()].map(({ definition }) => definition);
  }

  get(name: string): Sequence {
    const sequence = this.#catalog.sequences.get(name);
    if (sequence !== undefined) return sequence;
    throw new ClusterError('SCHEMA_MISSING', { message: `There is no sequence "${name}".` });
  }

  create(name: string, options: SequenceOptions & CreateOptions): SequenceDefinition {
    const { sequences } = this.#catalog;
    const definition = sequenceDefinition(name, options);
    const existing = sequences.get(name)?.definition;
    if (existing !== undefined) {
      const same = options.ifNotExists === true && isSame(existing, definition);
      return same ? existing : refuseExisting(`Sequence "${name}"`);
    }
    sequences.set(name, { definition, last: undefined });
    this.#did({ kind: 'create-sequence', definition }, () => sequences.delete(name));
    return definition;
  }

  drop(name: string): void {
    const sequence = this.get(name);
    const { sequences, byId } = this.#catalog;
    for (const { definition } of byId.values()) {
      if (definition.indexes[0]?.sequence !== name) continue;
      throw new ClusterError('SCHEMA_CONFLICT', {
        message: `Sequence "${name}" is used by the space "${definition.name}".`,
      });
    }
    sequences.delete(name);
    this.#did({ kind: 'drop-sequence', name }, () => sequences.set(name, sequence));
  }

  next(name: string): Integer {
    const { definition, last } = this.get(name);
    const value = nextValue(definition, last);
    if (value === undefined) {
      throw new ClusterError('TUPLE_INVALID', {
        field: name,
        message: `Sequence "${name}" has given its last value.`,
        protocolNumber: errorNumber.SEQUENCE_OVERFLOW,
      });
    }
    this.#set(name, value);
    return value;
  }

  set(name: string, value: Integer | undefined): void {
    this.get(name);
    this.#set(name, value === undefined ? undefined : sequenceValue(name, value));
  }

  /** Advances the sequence after a row was written with an explicit key. */
  follow(name: string, given: Integer): void {
    const { definition, last } = this.get(name);
    const value = advanced(definition, last, given);
    if (value !== last) this.#set(name, value);
  }

  #set(name: string, last: Integer | undefined): void {
    const before = this.get(name);
    const { sequences } = this.#catalog;
    sequences.set(name, { ...before, last });
    this.#did({ kind: 'set-sequence', name, value: last ?? null }, () =>
      sequences.set(name, before),
    );
  }
}

function isSame(a: SequenceDefinition, b: SequenceDefinition): boolean {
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
