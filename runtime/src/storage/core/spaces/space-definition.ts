/**
 * Space and index definitions: the options that users write, their validation, and the stored form.
 *
 * A stored definition is self-contained (index parts copy their type and nullability from the format), so that a WAL
 * row means the same wherever it is applied.
 */

import { errorNumber } from '../../../foundation/error-numbers.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { type Collation, collations } from '../../../net/core/values/collations.ts';
import { exactPart } from '../../../net/core/values/remembered.ts';
import { storable, type Tuple, type Value } from '../../../net/core/values/values.ts';
import {
  type FieldFormat,
  type FieldType,
  fieldTypes,
  fieldValue,
  hasCollation,
  isIndexable,
} from './field-types.ts';
import {
  formatPartPath,
  hasPaths,
  isMultikeyPart,
  type PartPath,
  parsePartPath,
  partName,
  pathOf,
  splitPartName,
} from './index-paths.ts';

export interface IndexPart {
  /** The zero-based position of the field in the tuple. */
  readonly field: number;
  readonly type: FieldType;
  readonly isNullable: boolean;
  /** Without a collation, strings are ordered by their bytes. */
  readonly collation?: Collation;
  /** Omits rows from the index if they have nil in this part. */
  readonly excludeNull?: true;
  /**
   * The path from the field to the indexed value, such as `.city` or `[*].sku` (see `index-paths.ts`). `type` and
   * `isNullable` then describe that value and not the field.
   */
  readonly path?: string;
}

export interface IndexDefinition {
  /** The primary index has the id 0. */
  readonly id: number;
  readonly name: string;
  readonly unique: boolean;
  readonly parts: readonly IndexPart[];
  /** Absent for a tree index. A hash index is unique and unordered, and supports only full keys and full scans. */
  readonly type?: 'hash';
  /** The sequence that fills the first part of the primary key if a row has nil there. */
  readonly sequence?: string;
  /**
   * The bucket id, in the primary index of a sharded total. Rows of one key that were written with different bucket ids
   * form a group in each bucket, and this part orders those groups.
   */
  readonly tieBreaker?: IndexPart;
}

export const periods = ['hour', 'day', 'month', 'year'] as const;
export type Period = (typeof periods)[number];

export interface GroupPart {
  readonly field: number;
  readonly per?: Period;
  readonly zone?: string;
}

export interface TotalIndex {
  readonly name: string;
  /** These field numbers are those of the total, and not of its source. */
  readonly parts: readonly Pick<IndexPart, 'field' | 'collation' | 'excludeNull'>[];
}

/** See `total-definition.ts`. */
export interface TotalDefinition {
  readonly name: string;
  readonly by: readonly GroupPart[];
  readonly sum: readonly number[];
  /** The field with the bucket id, if the source is sharded. */
  readonly bucketField?: number;
  readonly indexes: readonly TotalIndex[];
}

/**
 * Sets when a write to a space is acknowledged to the client. By default, that happens once every in-sync member of the
 * replica set has the write.
 */
export interface SpaceAcknowledgement {
  /** Acknowledges a write as soon as it is in the leader's own WAL. */
  readonly ack?: 'local';
  /**
   * Adds a condition: the in-sync members that have the write must also be a majority of the replica set. So while too
   * few members are in sync, the write is not acknowledged.
   */
  readonly isSync?: true;
}

export interface SpaceDefinition extends SpaceAcknowledgement {
  readonly id: number;
  readonly name: string;
  readonly format: readonly FieldFormat[];
  readonly indexes: readonly IndexDefinition[];
  /** The storage engine. It is absent for a space that is kept in memory. */
  readonly engine?: 'disk';
  /** Set for a space that every storage has a copy of. See `reference-spaces.ts`. */
  readonly isReference?: true;
  /** The totals of the space, in the order of their names. It is absent if there are none. */
  readonly totals?: readonly TotalDefinition[];
  /** Set only in the definition under which a total is read (`totalSpace`), which is never stored. */
  readonly totalOf?: {
    readonly space: string;
    readonly total: string;
    /** Its `by` as text. The format alone does not tell days from months. */
    readonly groups: string;
  };
}

export interface AcknowledgementOptions {
  readonly ack?: 'local' | undefined;
  readonly isSync?: boolean | undefined;
}

export type SpaceEngine = 'memory' | 'disk';

export interface FieldOptions {
  readonly name: string;
  readonly type: FieldType;
  readonly isNullable?: boolean;
  /** The default collation of indexes on this field. It applies to strings. */
  readonly collation?: Collation;
}

export interface PartOptions {
  /** The name of a field. */
  readonly field: string;
  /**
   * The path to a value inside a `map`, `array` or `any` field, such as `city` or `[1].sku`. Array indexes start at 1.
   * `[*]` stands for every item of an array, and gives the row one index entry for each.
   */
  readonly path?: string;
  /** The type of the value at `path`, which requires it. */
  readonly type?: FieldType;
  readonly collation?: Collation;
  /**
   * Without `path`, this must match the field's `isNullable`. With `path`, it says whether the value may be nil or
   * missing. Default: as the field, but false for a path with `[*]`.
   */
  readonly isNullable?: boolean;
  readonly excludeNull?: boolean;
}

export interface IndexOptions {
  readonly name: string;
  /**
   * Whether the index rejects duplicate keys. In a sharded space, `true` requires the parts to include the sharding key,
   * and `per-replica-set` accepts that two replica sets can hold the same key. Default: true.
   */
  readonly unique?: boolean | 'per-replica-set';
  /** The indexed fields, each as a name or as an object with options. */
  readonly parts: readonly (string | PartOptions)[];
  /** A `hash` index must be unique, and supports only lookups by full key and full scans. Default: `tree`. */
  readonly type?: 'tree' | 'hash';
  /** The name of a sequence that generates keys. Only a primary index can have one. */
  readonly sequence?: string;
}

export function spaceFormat(
  space: string,
  fields: readonly FieldOptions[],
): readonly FieldFormat[] {
  const seen = new Set<string>();
  return fields.map((field, index) => {
    const path = `${space}.format[${index}]`;
    if (field.name === '') throw invalid(`${path}.name`, 'A field needs a name.');
    if (field.name === '__proto__') {
      const message = 'A field cannot be named "__proto__": rows as objects would lose it.';
      throw invalid(`${path}.name`, message);
    }
    if (seen.has(field.name)) {
      throw invalid(`${path}.name`, `Two fields of "${space}" are named "${field.name}".`);
    }
    if (!fieldTypes.includes(field.type)) {
      throw invalid(
        `${path}.type`,
        `The type must be one of ${fieldTypes.join(', ')}, not "${field.type}".`,
      );
    }
    seen.add(field.name);
    const { name, type, isNullable = false, collation } = field;
    checkCollation(`${path}.collation`, name, type, collation);
    const { missingValue }: Partial<FieldFormat> = field;
    const missing = isNullable && missingValue !== undefined && { missingValue };
    return { name, type, isNullable, ...stored(collation), ...missing };
  });
}

export function spaceAcknowledgement(
  space: string,
  { ack, isSync = false }: AcknowledgementOptions,
): SpaceAcknowledgement {
  const given: string | undefined = ack;
  if (given !== undefined && given !== 'local') {
    throw invalid(`${space}.ack`, `"ack" must be "local" or omitted, not "${given}".`);
  }
  if (ack === 'local' && isSync) {
    throw invalid(
      `${space}.isSync`,
      `"${space}" cannot set both "ack", which waits for the leader alone, and "isSync", which waits for a majority.`,
    );
  }
  if (isSync) return { isSync: true };
  return ack === undefined ? {} : { ack };
}

export function sameAcknowledgement(a: SpaceAcknowledgement, b: SpaceAcknowledgement): boolean {
  return a.ack === b.ack && a.isSync === b.isSync;
}

/** Validates the engine. The default, `memory`, is omitted from the stored definition. */
export function spaceEngine(
  space: string,
  engine: SpaceEngine | undefined,
): { readonly engine?: 'disk' } {
  const given: string = engine ?? 'memory';
  if (given === 'memory') return {};
  if (given === 'disk') return { engine: given };
  throw invalid(`${space}.engine`, `The engine must be memory or disk, not "${given}".`);
}

/** Validates `isReference`, and returns it as a stored definition has it. */
export function spaceReference(
  space: string,
  options: AcknowledgementOptions & {
    readonly format: readonly FieldOptions[];
    readonly engine?: SpaceEngine;
    readonly isReference?: boolean | undefined;
  },
): { readonly isReference?: true } {
  if (options.isReference !== true) return {};
  if (options.engine === 'disk')
    throw invalid(`${space}.engine`, 'A reference space is kept in memory. Remove "engine".');
  if (options.ack !== undefined)
    throw invalid(`${space}.ack`, 'A failover must not undo reference rows. Remove "ack".');
  if (options.format.some(({ name }) => name === 'bucket_id'))
    throw invalid(`${space}.format`, 'A reference space is not sharded. Remove "bucket_id".');
  return { isReference: true };
}

/** Returns the collation as a stored definition has it. The default, `binary`, is omitted. */
function stored(collation: Collation | undefined): { readonly collation?: Collation } {
  return collation === undefined || collation === 'binary' ? {} : { collation };
}

function checkCollation(
  path: string,
  field: string,
  type: FieldType,
  collation: Collation | undefined,
): void {
  if (collation === undefined) return;
  if (!collations.includes(collation)) {
    throw invalid(
      path,
      `The collation must be one of ${collations.join(', ')}, not "${collation}".`,
    );
  }
  if (!hasCollation(type)) {
    throw invalid(path, `Field "${field}" is of type ${type}, which has no collation.`);
  }
}

export function indexDefinition(space: SpaceDefinition, options: IndexOptions): IndexDefinition {
  const path = `${space.name}.${options.name}`;
  const { name, unique: asked = true, type = 'tree', sequence } = options;
  const unique = isUnique({ unique: asked });
  const primary = space.indexes.length === 0;
  if (primary && !unique) throw invalid(path, `The first index of "${space.name}" must be unique.`);
  if (options.parts.length === 0) throw invalid(path, `Index "${path}" needs at least one part.`);
  const parts = options.parts.map((part) => indexPart(space, path, part));
  refuseMissingValues(space, path, parts);
  const nullable = parts.find((part) => part.isNullable);
  if (primary && nullable !== undefined) {
    throw invalid(path, `The first index of "${space.name}" must have no nullable part.`);
  }
  checkType(path, { unique, type, parts });
  checkPaths(space, { name, type, parts });
  if (sequence !== undefined) checkSequence(path, primary, parts[0]);
  const id = Math.max(-1, ...space.indexes.map((index) => index.id)) + 1;
  return {
    id,
    name,
    unique,
    parts,
    ...(type === 'hash' ? { type } : {}),
    ...(sequence === undefined ? {} : { sequence }),
  };
}

/**
 * Validates the options of a new space and its indexes, and returns the definition that an engine would store, with 0
 * as a placeholder id. Throws the same errors as the engine would.
 */
export function completeDefinition(
  options: AcknowledgementOptions & {
    readonly name: string;
    readonly format: readonly FieldOptions[];
    readonly indexes: readonly IndexOptions[];
    readonly engine?: SpaceEngine;
    readonly isReference?: boolean | undefined;
  },
): SpaceDefinition {
  const { name } = options;
  const indexes: IndexDefinition[] = [];
  const space = {
    id: 0,
    name,
    format: spaceFormat(name, options.format),
    indexes,
    ...spaceAcknowledgement(name, options),
    ...spaceEngine(name, options.engine),
    ...spaceReference(name, options),
  };
  for (const index of options.indexes) indexes.push(indexDefinition(space, index));
  return space;
}

interface WantedIndex {
  readonly unique: boolean;
  /** The index type that the user asked for. It is not validated yet, so it may be any string. */
  readonly type: string;
  readonly parts: readonly IndexPart[];
}

function refuseMissingValues(
  { format }: SpaceDefinition,
  path: string,
  parts: readonly IndexPart[],
): void {
  const field = parts
    .map((part) => format[part.field])
    .find((each) => each?.missingValue !== undefined);
  if (field === undefined) return;
  throw invalid(
    path,
    `Field "${field.name}" was added with a default that older rows do not store, so it cannot be indexed. Rebuild the space with remakeSpace.`,
  );
}

function checkType(path: string, { unique, type, parts }: WantedIndex): void {
  if (type === 'tree') return;
  if (type !== 'hash') {
    throw invalid(path, `The index type must be tree or hash, not "${type}".`);
  }
  if (!unique) throw invalid(path, `Index "${path}" is a hash index, so it must be unique.`);
  if (parts.some((part) => part.isNullable)) {
    throw invalid(path, `Index "${path}" is a hash index, so it must have no nullable part.`);
  }
}

function checkSequence(path: string, primary: boolean, first: IndexPart | undefined): void {
  if (!primary)
    throw invalid(path, `Index "${path}" is not the primary index, so it cannot have a sequence.`);
  if (first?.type === 'unsigned' || first?.type === 'integer') return;
  throw invalid(path, `The first part of "${path}" must be unsigned or integer for a sequence.`);
}

function checkPaths(
  space: SpaceDefinition,
  { name, type, parts }: Omit<WantedIndex, 'unique'> & { readonly name: string },
): void {
  if (!hasPaths({ parts })) return;
  const path = `${space.name}.${name}`;
  const copy = 'Store the value in a field of its own.';
  if (space.indexes.length === 0)
    throw invalid(path, `Index "${path}" is the primary index, so it cannot have a path. ${copy}`);
  if (name === 'bucket_id')
    throw invalid(path, `Index "${path}" finds the rows of a bucket, so it cannot have a path.`);
  if (space.engine === 'disk')
    throw invalid(path, `Index "${path}" has a path, which a disk space cannot index. ${copy}`);
  const arrays = parts
    .filter(isMultikeyPart)
    .map((part) => partName(space.format, { ...part, path: arrayPathOf(part) }));
  if (type === 'hash' && arrays.length > 0)
    throw invalid(path, `Index "${path}" is a hash index, so it cannot have a part with [*].`);
  const other = arrays.find((array) => array !== arrays[0]);
  if (other !== undefined) {
    const both = `"${arrays[0]}" and "${other}"`;
    throw invalid(path, `Index "${path}" can have [*] on only one array, not on both ${both}.`);
  }
  const fixed = parts
    .map((part) => partName(space.format, part))
    .find((each) => each.startsWith(`${arrays[0]}[`) && !each.startsWith(`${arrays[0]}[*]`));
  if (arrays.length > 0 && fixed !== undefined)
    throw invalid(path, `Index "${path}" cannot have both "${arrays[0]}[*]" and "${fixed}".`);
}

function arrayPathOf(part: IndexPart): string {
  return formatPartPath({ steps: pathOf(part).steps, inItem: undefined });
}

function pathPart(
  index: string,
  format: FieldFormat,
  options: PartOptions & { readonly path: string },
): Omit<IndexPart, 'field'> {
  const parsed = checkedPath(index, format, options.path);
  const path = formatPartPath(parsed);
  const name = `${format.name}${path}`;
  const { type, collation, excludeNull = false } = options;
  if (type === undefined || !fieldTypes.includes(type) || !isIndexable(type)) {
    const types = fieldTypes.filter(isIndexable).join(', ');
    throw invalid(index, `The part "${name}" of "${index}" needs a "type", one of ${types}.`);
  }
  const isOptional = excludeNull || (parsed.inItem === undefined && format.isNullable);
  const isNullable = options.isNullable ?? isOptional;
  if (excludeNull && !isNullable)
    throw invalid(index, `"${name}" is never nil: "${index}" has nothing to exclude.`);
  checkCollation(index, name, type, collation);
  return { type, isNullable, ...stored(collation), ...(excludeNull ? { excludeNull } : {}), path };
}

function checkedPath(index: string, { name, type }: FieldFormat, text: string): PartPath {
  const parsed = parsePartPath(text);
  if (parsed === undefined) {
    throw invalid(
      index,
      `"${text}" is not a valid path in field "${name}". Write it like "city", "[1].sku" or "[*].sku": ` +
        'array indexes start at 1, and [*] may appear once.',
    );
  }
  const needed = typeof parsed.steps[0] === 'string' ? 'map' : 'array';
  if (type === needed || type === 'any') return parsed;
  throw invalid(
    index,
    `Field "${name}" is of type ${type}, but the path "${text}" needs ${needed}.`,
  );
}

/** Returns the options of a part, with a `field` such as `address.city` split into the field and the path. */
function partOptions({ format }: SpaceDefinition, part: string | PartOptions): PartOptions {
  const options = typeof part === 'string' ? { field: part } : part;
  if (options.path !== undefined || typeof options.field !== 'string') return options;
  const names = format.map(({ name }) => name);
  return { ...options, ...splitPartName(names, options.field) };
}

function indexPart(space: SpaceDefinition, path: string, part: string | PartOptions): IndexPart {
  const options = partOptions(space, part);
  const name = options.field;
  const field = space.format.findIndex((format) => format.name === name);
  const format = space.format[field];
  if (format === undefined) throw invalid(path, `Space "${space.name}" has no field "${name}".`);
  if (options.path === undefined) return { field, ...fieldPart(path, format, options) };
  return { field, ...pathPart(path, format, { ...options, path: options.path }) };
}

function fieldPart(
  path: string,
  format: FieldFormat,
  options: PartOptions,
): Omit<IndexPart, 'field'> {
  const { name, type, isNullable } = format;
  if (!isIndexable(type)) {
    throw invalid(path, `Field "${name}" is of type ${type}, which cannot be indexed.`);
  }
  if (options.type !== undefined && options.type !== type)
    throw invalid(
      path,
      `Field "${name}" is of type ${type}, so it must be ${type} in "${path}" too.`,
    );
  if (options.isNullable !== undefined && options.isNullable !== isNullable) {
    const what = isNullable ? 'nullable' : 'not nullable';
    throw invalid(
      path,
      `Field "${name}" is ${what} in the format, so it must be ${what} in "${path}" too.`,
    );
  }
  if (options.excludeNull === true && !isNullable) {
    throw invalid(path, `Field "${name}" is never nil: "${path}" has nothing to exclude.`);
  }
  checkCollation(path, name, type, options.collation);
  return {
    type,
    isNullable,
    ...stored(options.collation ?? format.collation),
    ...(options.excludeNull === true ? { excludeNull: true } : {}),
  };
}

/** Returns the parts that order an index: its own, then those of the primary key, so that no two rows are equal. */
export function orderParts(index: IndexDefinition, primary: IndexDefinition): readonly IndexPart[] {
  // A primary key field is not appended if the index already compares it. It is still appended if the index uses a
  // collation that the primary key does not. For example, a case-insensitive index finds 'a' and 'A' equal, although
  // they may be different primary keys.
  const isCompared = (part: IndexPart): boolean =>
    index.parts.some(
      ({ field, collation }) =>
        field === part.field && (collation === undefined || collation === part.collation),
    );
  const { parts, tieBreaker } = primary;
  const appended = tieBreaker === undefined ? parts : [...parts, tieBreaker];
  return [...index.parts, ...appended.filter((part) => !isCompared(part))];
}

/** Whether the index contains the row, which it does not if the row has nil in an `excludeNull` part. */
export function isIndexed(index: IndexDefinition, tuple: Tuple): boolean {
  return index.parts.every(
    ({ field, excludeNull }) => excludeNull !== true || (tuple[field] ?? null) !== null,
  );
}

/** Returns the row in its stored form, or throws `TUPLE_INVALID`. Fields beyond the format can have any type. */
export function storedTuple(space: SpaceDefinition, values: readonly unknown[]): Tuple {
  const length = Math.max(values.length, requiredLength(space.format));
  const tuple: Value[] = [];
  for (let index = 0; index < length; index++) {
    const format = space.format[index];
    const value = format?.type === 'uuid' ? values[index] : exactPart(values, index, values[index]);
    tuple.push(format === undefined ? storable(value, `[${index}]`) : fieldValue(value, format));
  }
  return Object.freeze(tuple);
}

/**
 * Returns the number of fields up to and including the last required one. `storedTuple` checks at least this many
 * fields even if the tuple is shorter, so that its error can name the required field that is missing.
 */
function requiredLength(format: readonly FieldFormat[]): number {
  return format.findLastIndex((field) => !field.isNullable && field.type !== 'any') + 1;
}

/** Checks a full or partial key against the parts of its index, and returns it in its stored form. */
export function storedKey(
  space: SpaceDefinition,
  index: IndexDefinition,
  key: readonly unknown[],
): readonly Value[] {
  requireKeyLength(space, index, key);
  return key.map((_, position) => keyPartValue(space, index, key, position));
}

export function requireKeyLength(
  space: SpaceDefinition,
  index: IndexDefinition,
  key: readonly unknown[],
): void {
  if (key.length <= index.parts.length) return;
  throw new ClusterError('TUPLE_INVALID', {
    field: `${space.name}.${index.name}`,
    message:
      `A key of "${space.name}.${index.name}" has at most ${index.parts.length} parts, ` +
      `not ${key.length}.`,
    protocolNumber: errorNumber.KEY_PART_COUNT,
  });
}

/** Checks one part of a key, and returns it in its stored form. */
export function keyPartValue(
  space: SpaceDefinition,
  index: IndexDefinition,
  key: readonly unknown[],
  position: number,
): Value {
  const part = index.parts[position];
  const name = space.format[part?.field ?? 0]?.name ?? `[${position}]`;
  return fieldValue(exactPart(key, position, key[position]), {
    name: part?.path === undefined ? name : `${name}${part.path}`,
    type: part?.type ?? 'any',
    isNullable: part?.isNullable ?? true,
  });
}

export function sameFormat(a: readonly FieldFormat[], b: readonly FieldFormat[]): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/** Compares two index definitions, ignoring their ids, which the engine assigns. */
export function sameIndex(a: IndexDefinition, b: IndexDefinition): boolean {
  return textOfIndex(a) === textOfIndex(b);
}

/** Version 0.6.0 stored `per-replica-set` as it was passed to `createSpace`, instead of `true`. */
export function isUnique({ unique }: { readonly unique: boolean | 'per-replica-set' }): boolean {
  return unique === 'per-replica-set' || unique;
}

/** The texts are cached, because a disk space compares definitions for every row that it reads or writes. */
const indexTexts = new WeakMap<IndexDefinition, string>();

function textOfIndex(definition: IndexDefinition): string {
  let text = indexTexts.get(definition);
  if (text === undefined) {
    text = JSON.stringify({ ...definition, id: 0, unique: isUnique(definition) });
    indexTexts.set(definition, text);
  }
  return text;
}

function invalid(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
