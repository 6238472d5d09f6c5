/**
 * Validates the declaration of a space that is passed to `defineSpace`, and derives the definition that is stored. The
 * checks are needed at run time because Node runs TypeScript without checking types.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { didYouMean } from '../../../foundation/suggest.ts';
import { BUCKET_ID } from '../../../storage/core/buckets/sharding-metadata.ts';
import { fieldTypes, isIndexable } from '../../../storage/core/spaces/field-types.ts';
import { isOwnSpace } from '../../../storage/core/spaces/own-spaces.ts';
import {
  completeDefinition,
  type FieldOptions,
  type IndexOptions,
  type PartOptions,
} from '../../../storage/core/spaces/space-definition.ts';
import { pathPart } from './path-parts.ts';
import type {
  FieldSpec,
  FieldSpecs,
  IndexSpec,
  PrimaryKeySpec,
  SpaceDeclaration,
} from './space-declaration.ts';
import type { SpaceDefinition } from './space-definition.ts';

const SPACE_KEYS = [
  'name',
  'fields',
  'primaryKey',
  'shardingKey',
  'indexes',
  'totals',
  'engine',
  'ack',
  'isSync',
  'waitsForUpgrade',
];
const FIELD_KEYS = [
  'type',
  'isNullable',
  'collation',
  'isBigint',
  'of',
  'schema',
  'default',
  'storedAs',
  'isRetired',
];
const INDEX_KEYS = ['parts', 'unique', 'type'];
const PART_KEYS = ['field', 'collation', 'excludeNull'];
const PATH_PART_KEYS = [...PART_KEYS, 'path', 'type', 'isNullable'];

export function fieldSpec(spec: FieldSpecs[string]): FieldSpec {
  return typeof spec === 'string' ? { type: spec } : spec;
}

export function splitFields(all: FieldSpecs): { fields: FieldSpecs; retiredFields?: FieldSpecs } {
  const having = (isRetired: boolean): [string, FieldSpecs[string]][] =>
    Object.entries(all).filter(([, spec]) => (fieldSpec(spec).isRetired === true) === isRetired);
  const retired = having(true);
  if (retired.length === 0) return { fields: all };
  return { fields: Object.fromEntries(having(false)), retiredFields: Object.fromEntries(retired) };
}

type RenamedSpace = SpaceDefinition & {
  readonly storedIndexNames?: Readonly<Record<string, string>>;
};

/**
 * Returns the definition to store for a declaration. `bucket_id` is the first field, so that its position does not
 * depend on how many fields the space had when it was created.
 */
export function storedSpace(declaration: SpaceDeclaration): RenamedSpace {
  return explained(declaration, () => {
    const space = withStoredNames(derive(declaration), declaration.fields);
    completeDefinition(space);
    return space;
  });
}

/** Turns a mistake that `check` finds into a `TypeError` that says where it is. */
export function explained<T>({ name }: SpaceDeclaration, check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    const field = error.field?.replace(`${name}.totals.`, 'totals.');
    const place = field === undefined ? '' : `, ${field}`;
    throw new TypeError(`space "${name}"${place}: ${error.message}`, { cause: error });
  }
}

function derive(declaration: SpaceDeclaration): SpaceDefinition {
  requireOptions(undefined, declaration, SPACE_KEYS);
  const {
    fields,
    primaryKey,
    shardingKey: _key,
    indexes = {},
    totals: _totals,
    ...options
  } = declaration;
  if (typeof options.name !== 'string' || options.name === '' || isOwnSpace(options.name))
    throw mistake('name', 'A space needs a name that does not start with "_".');
  requireObject('fields', fields);
  const format = Object.entries(fields).map(([name, spec]) => storedField(name, fieldSpec(spec)));
  const shardingKey = checkedShardingKey(declaration, format);
  const context = { fields, format, shardingKey };
  const all = [
    storedIndex('primaryKey', { name: 'primary', unique: true }, primaryKey, context),
    ...Object.entries(indexes).map(([name, spec]) =>
      storedIndex(`indexes.${name}`, { name, unique: false }, spec, context),
    ),
  ];
  const taken = all.find(({ name }, at) => name === BUCKET_ID || (at > 0 && name === all[0]?.name));
  if (taken !== undefined) throw mistake('indexes', `The index name "${taken.name}" is taken.`);
  if (declaration.shardingKey === 'everywhere') {
    // Copies are compared by a hash of their rows in the order of the primary key.
    if (all[0]?.type === 'hash')
      throw mistake('primaryKey', 'That of a reference space must be a tree. Remove "type".');
    return { ...options, format, indexes: all, isReference: true };
  }
  if (shardingKey === undefined) return { ...options, format, indexes: all };
  return {
    ...options,
    format: [{ name: BUCKET_ID, type: 'unsigned' }, ...format],
    indexes: all.toSpliced(1, 0, { name: BUCKET_ID, unique: false, parts: [BUCKET_ID] }),
    shardingKey,
  };
}

/**
 * Replaces the declared names in a definition with the stored ones. An index that is named after its first field takes
 * that field's stored name, so that renaming both changes nothing in the database.
 */
export function withStoredNames(space: SpaceDefinition, fields: FieldSpecs): RenamedSpace {
  const specs = new Map(Object.entries(fields).map(([name, spec]) => [name, fieldSpec(spec)]));
  for (const [name, spec] of specs) if (spec.isRetired === true) checkRetired(space, name, spec);
  if (![...specs.values()].some(({ storedAs }) => storedAs !== undefined)) return space;
  const storedOf = (name: string): string => specs.get(name)?.storedAs ?? name;
  const format = space.format.map((field) => ({ ...field, name: storedOf(field.name) }));
  for (const name of specs.keys()) {
    const twin = space.format.find(
      (each) => each.name !== name && storedOf(each.name) === storedOf(name),
    );
    if (twin !== undefined)
      throw mistake(
        `fields.${name}`,
        `It is stored as "${storedOf(name)}", and so is "${twin.name}".`,
      );
  }
  const names = space.indexes.map(({ name, parts }): [string, string] => {
    const first = fieldOfPart(parts[0] ?? '');
    const stored = first === name ? storedOf(name) : name;
    const shadowed = [...specs.keys()].find((each) => each !== stored && storedOf(each) === stored);
    if (shadowed === undefined || shadowed === first) return [name, stored];
    throw mistake(
      'indexes',
      `A condition on "${shadowed}", which is stored as "${stored}", would use the index "${name}". Give the index another name.`,
    );
  });
  const twice = names.find(([, stored], at) => names.findIndex(([, each]) => each === stored) < at);
  if (twice !== undefined)
    throw mistake(`indexes.${twice[0]}`, `Another index is stored as "${twice[1]}" too.`);
  const storedIndexNames = Object.fromEntries(names);
  const indexes = space.indexes.map((index) => ({
    ...index,
    name: storedIndexNames[index.name] ?? index.name,
    parts: index.parts.map((part) =>
      typeof part === 'string' ? storedOf(part) : { ...part, field: storedOf(part.field) },
    ),
  }));
  const key = space.shardingKey && { shardingKey: space.shardingKey.map(storedOf) };
  return { ...space, format, indexes, ...key, storedIndexNames };
}

function fieldOfPart(part: string | PartOptions): string {
  return typeof part === 'string' ? part : part.field;
}

function checkRetired(
  { indexes, shardingKey }: SpaceDefinition,
  name: string,
  spec: FieldSpec,
): void {
  const place = `fields.${name}`;
  const users = indexes.filter(({ parts }) => parts.some((part) => fieldOfPart(part) === name));
  if (shardingKey?.includes(name) === true || users.some((index) => index === indexes[0]))
    throw mistake(place, 'A field of the primary key or the sharding key cannot be retired.');
  const isConstant = spec.default !== undefined && typeof spec.default !== 'function';
  if (!isConstant && spec.isNullable !== true && spec.type !== 'any')
    throw mistake(
      place,
      'A retired field that is not nullable needs a constant default, which new rows get.',
    );
  const unique = users.find((index) => index.unique !== false);
  if (isConstant && spec.default !== null && unique !== undefined)
    throw mistake(
      place,
      `All new rows would have the same value in the unique index "${unique.name}". Drop that index first.`,
    );
}

function storedField(name: string, spec: FieldSpec): FieldOptions {
  const place = `fields.${name}`;
  if (name === BUCKET_ID) throw mistake(place, 'Tonearm adds this field. Remove it.');
  requireOptions(place, spec, FIELD_KEYS);
  const { type, isNullable, collation, of, schema } = spec;
  checkStoredAs(place, spec);
  if (of !== undefined && type !== 'array' && type !== 'map')
    throw mistake(place, 'Only an array or a map has "of". Use "schema" to narrow other types.');
  if (of !== undefined && schema !== undefined)
    throw mistake(place, 'Use either "of" or "schema".');
  const unknown = [type, ...(typeof of === 'string' ? [of] : [])].find(
    (each) => !fieldTypes.includes(each),
  );
  if (unknown !== undefined)
    throw mistake(place, `The types are ${fieldTypes.join(', ')}, not "${unknown}".`);
  return { name, type, ...(isNullable && { isNullable }), ...(collation && { collation }) };
}

function checkStoredAs(place: string, { storedAs }: FieldSpec): void {
  if (storedAs !== undefined && (typeof storedAs !== 'string' || storedAs === ''))
    throw mistake(place, '"storedAs" must be the name of the field in the database.');
}

function checkedShardingKey(
  { shardingKey }: SpaceDeclaration,
  format: readonly FieldOptions[],
): readonly string[] | undefined {
  if (shardingKey === 'none' || shardingKey === 'everywhere') return undefined;
  if (!Array.isArray(shardingKey) || shardingKey.length === 0)
    throw mistake(
      'shardingKey',
      `List the fields that decide where a row is stored, or use 'none'. For a small space that every storage has a copy of, use 'everywhere'.`,
    );
  for (const [at, name] of shardingKey.entries()) {
    const { type, isNullable } = requireField('shardingKey', name, format);
    if (shardingKey.indexOf(name) !== at)
      throw mistake('shardingKey', `"${name}" is listed twice.`);
    if (isNullable === true || !isIndexable(type))
      throw mistake('shardingKey', `"${name}" must be a scalar field that is not nullable.`);
  }
  return shardingKey;
}

interface IndexContext {
  readonly fields: FieldSpecs;
  readonly format: readonly FieldOptions[];
  readonly shardingKey: readonly string[] | undefined;
}

export function storedIndex(
  place: string,
  defaults: { readonly name: string; readonly unique: boolean },
  spec: IndexSpec | PrimaryKeySpec,
  { fields, format, shardingKey = [] }: IndexContext,
): IndexOptions {
  const isPrimary = place === 'primaryKey';
  requireObject(place, spec);
  const given = 'length' in spec ? { parts: spec } : spec;
  requireOptions(place, given, isPrimary ? [...INDEX_KEYS, 'name'] : INDEX_KEYS);
  const { unique, ...index } = { ...defaults, ...given };
  if (![true, false, 'per-replica-set'].includes(unique))
    throw mistake(place, `"unique" is true, false or 'per-replica-set'.`);
  if (!Array.isArray(index.parts)) throw mistake(place, '"parts" must be a list of fields.');
  const parts = index.parts.map((part): PartOptions => {
    const options = typeof part === 'string' ? { field: part } : part;
    requireOptions(place, options, PATH_PART_KEYS);
    const nested = pathPart(place, options, fields);
    if (nested !== undefined) return nested;
    const { collation = 'binary' } = requireField(place, options.field, format);
    requireOptions(place, options, PART_KEYS);
    return { collation, ...options };
  });
  requireUnambiguous(place, index.name, parts, format);
  const loose = parts.find(
    ({ field, collation }) => collation !== 'binary' && shardingKey.includes(field),
  );
  if (loose !== undefined && (isPrimary || unique === true)) {
    const reason = `Rows are placed by the bytes of "${loose.field}", so values that its collation treats as equal can be on different replica sets.`;
    throw mistake(place, `${reason} ${isPrimary ? 'Remove the collation.' : OPT_IN}`);
  }
  const lacking = shardingKey.find((name) => !parts.some(({ field }) => field === name));
  if (lacking !== undefined && unique === true) {
    const reason = `Uniqueness cannot be enforced across replica sets, because the parts lack "${lacking}" of the sharding key.`;
    throw mistake(
      place,
      `${reason} Add it, or keep the value in a space that is sharded by it, as docs/guides/unique-values.md shows. ${OPT_IN}`,
    );
  }
  const resolved = parts.map((part, at) => (part.path === undefined ? index.parts[at] : part));
  return { ...index, parts: resolved as IndexOptions['parts'], unique };
}

/**
 * Rejects an index that is named after one field but starts with another, such as an index `email` on `[tenant,
 * email]`. In a query condition, an index name takes precedence over a field name. The condition `['=', 'email', x]`
 * would therefore silently compare `tenant` with `x`.
 */
function requireUnambiguous(
  place: string,
  name: string,
  parts: readonly PartOptions[],
  format: readonly FieldOptions[],
): void {
  // The primary index is exempt. The remedy is to rename the index, and that is impossible for the primary index of an
  // existing space.
  if (place === 'primaryKey') return;
  const fields = parts.map(({ field }) => field);
  const [first = name] = fields;
  if (first === name || !format.some((field) => field.name === name)) return;
  throw mistake(
    place,
    `A condition on the field "${name}" would use this index, and compare "${first}" instead. Give the index another name, such as "${fields.join('_')}".`,
  );
}

const OPT_IN = `To accept duplicates on different replica sets, which block bucket moves, write { parts: […], unique: 'per-replica-set' }.`;

export function requireField(
  place: string,
  name: string,
  format: readonly FieldOptions[],
): FieldOptions {
  const field = format.find((each) => each.name === name);
  if (field !== undefined) return field;
  const names = format.map((each) => each.name);
  throw mistake(place, `There is no field "${name}"${didYouMean(name, names)}`);
}

export function requireObject(place: string | undefined, given: unknown): asserts given is object {
  if (typeof given !== 'object' || given === null) throw mistake(place, 'It is missing.');
}

export function requireOptions(
  place: string | undefined,
  given: unknown,
  known: readonly string[],
): void {
  requireObject(place, given);
  const key = Object.keys(given).find((each) => !known.includes(each));
  if (key !== undefined)
    throw mistake(place, `There is no option "${key}"${didYouMean(key, known)}`);
}

export function mistake(field: string | undefined, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { ...(field && { field }), message });
}
