/**
 * Total definitions: the options that users write, their validation, and the space that a total is read as.
 *
 * A *total* is the `GROUP BY` of a space, its *source*. The stored form (`TotalDefinition`) has field numbers, but no names or types. Those
 * come from the source's current format.
 */
import { ClusterError } from '../../../foundation/errors.ts';
import { BUCKET_ID, bucketFieldIn } from '../buckets/sharding-metadata.ts';
import type { FieldFormat, FieldType } from './field-types.ts';
import {
  type GroupPart,
  type IndexDefinition,
  type IndexOptions,
  type IndexPart,
  indexDefinition,
  type Period,
  periods,
  type SpaceDefinition,
  type TotalDefinition,
  type TotalIndex,
} from './space-definition.ts';

/** The field of a total that has the number of rows in the group. */
export const COUNT_FIELD = 'count';
/** The index of a total on the fields of `by`. */
export const TOTAL_PRIMARY = 'primary';

export interface PeriodOptions {
  /** The name of a `datetime` field, or of a field with milliseconds since the Unix epoch. */
  readonly field: string;
  readonly per: Period;
  /** An IANA time zone, such as `Europe/Berlin`. Default: UTC. */
  readonly zone?: string | undefined;
}

export interface TotalOptions {
  readonly name: string;
  readonly by: readonly (string | PeriodOptions)[];
  readonly sum?: readonly string[] | undefined;
  /** Indexes on the fields of the total. They are never unique. */
  readonly indexes?: readonly IndexOptions[] | undefined;
}

const INTEGERS: readonly FieldType[] = ['unsigned', 'integer'];
const SUMMED: readonly FieldType[] = [...INTEGERS, 'decimal'];
const TIMED: readonly FieldType[] = [...INTEGERS, 'number', 'double', 'datetime'];
const UNGROUPED: readonly FieldType[] = ['scalar', 'array', 'map', 'any'];

/** Returns the name under which a total is read. */
export function totalSpaceName(space: string, total: string): string {
  return `${space}.${total}`;
}

/** Validates the options of a total, and returns its stored form. The space must already have its indexes. */
export function totalDefinition(space: SpaceDefinition, options: TotalOptions): TotalDefinition {
  const { name, by, sum = [], indexes = [] } = options;
  const path = `${space.name}.totals.${name}`;
  if (typeof name !== 'string' || !/^[^.]+$/.test(name))
    throw invalid(path, `A total of "${space.name}" needs a name without a dot.`);
  if (space.indexes.length === 0)
    throw invalid(path, `Space "${space.name}" needs a primary index before it can have a total.`);
  for (const [key, list] of Object.entries({ by, sum, indexes }))
    if (!Array.isArray(list)) throw invalid(`${path}.${key}`, `"${path}.${key}" must be an array.`);
  if (by.length === 0) throw invalid(`${path}.by`, `"${path}.by" needs at least one field.`);
  const bucketField = bucketFieldIn(space);
  const bare = {
    name,
    by: by.map((part, at) => groupPart(space, `${path}.by[${at}]`, part)),
    sum: sum.map((field, at) => summedField(space, `${path}.sum[${at}]`, field)),
    ...(bucketField !== undefined && { bucketField }),
    indexes: [],
  };
  const own = totalSpace(space, bare);
  const field = findRepeated(own.format);
  if (field !== undefined) {
    const message = `Total "${own.name}" would have two fields named "${field}". It has one for each item of "by" and "sum", and "${COUNT_FIELD}".`;
    throw invalid(path, message);
  }
  const index = findRepeated([...own.indexes, ...indexes]);
  if (index !== undefined)
    throw invalid(`${path}.indexes`, `Total "${own.name}" already has an index "${index}".`);
  return { ...bare, indexes: indexes.map((each) => totalIndex(own, `${path}.indexes`, each)) };
}

export function sameTotal(a: TotalDefinition, b: TotalDefinition): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/** Whether a space has the fields, types and sharding that a stored total needs. */
export function fitsTotal(space: SpaceDefinition, total: TotalDefinition): boolean {
  const typeOf = (field: number): FieldType => space.format[field]?.type ?? 'any';
  return (
    space.indexes.length > 0 &&
    total.bucketField === bucketFieldIn(space) &&
    total.by.every(({ field }) => !UNGROUPED.includes(typeOf(field))) &&
    total.sum.every((field) => SUMMED.includes(typeOf(field)))
  );
}

/** Returns the options that create the same total in a space whose fields have the same names. */
export function totalOptions(source: SpaceDefinition, total: TotalDefinition): TotalOptions {
  const nameOf = (field: number): string => fieldOf(source, field).name;
  const own = totalSpace(source, total);
  return {
    name: total.name,
    by: groupsOf(source, total),
    sum: total.sum.map(nameOf),
    indexes: total.indexes.map(({ name, parts }) => ({
      name,
      parts: parts.map((part) => ({ ...part, field: fieldOf(own, part.field).name })),
    })),
  };
}

/**
 * Returns the definition under which a total is read. Its fields are those of `by`, then `count`, the sums, and the
 * bucket id of a sharded source. It has the id of its source, because whatever has read it depends on the source's writes.
 */
export function totalSpace(source: SpaceDefinition, total: TotalDefinition): SpaceDefinition {
  const { by, sum, bucketField } = total;
  const format: FieldFormat[] = [
    ...by.map((part) => groupFormat(fieldOf(source, part.field), part)),
    { name: COUNT_FIELD, type: 'unsigned', isNullable: false },
    ...sum.map((field) => sumFormat(fieldOf(source, field))),
  ];
  const partOf = (part: TotalIndex['parts'][number]): IndexPart => {
    const { type, isNullable } = format[part.field] as FieldFormat;
    return { ...part, type, isNullable };
  };
  const primary = {
    id: 0,
    name: TOTAL_PRIMARY,
    unique: true,
    parts: by.map((_, field) => partOf({ field })),
  };
  let tieBreaker: IndexPart | undefined;
  const others = [...total.indexes];
  if (bucketField !== undefined) {
    let field = by.findIndex((part) => part.field === bucketField && part.per === undefined);
    if (field < 0) {
      field = format.push({ ...groupFormat(fieldOf(source, bucketField)), name: BUCKET_ID }) - 1;
      tieBreaker = partOf({ field });
    }
    others.unshift({ name: BUCKET_ID, parts: [{ field }] });
  }
  const indexes: IndexDefinition[] = [
    { ...primary, ...(tieBreaker && { tieBreaker }) },
    ...others.map(({ name, parts }, at) => ({
      id: at + 1,
      name,
      unique: false,
      parts: parts.map(partOf),
    })),
  ];
  return {
    id: source.id,
    name: totalSpaceName(source.name, total.name),
    format,
    indexes,
    totalOf: { space: source.name, total: total.name, groups: showGroups(groupsOf(source, total)) },
  };
}

/** Returns each of the spaces, followed by the definitions under which its totals are read. */
export function withTotals(spaces: readonly SpaceDefinition[]): readonly SpaceDefinition[] {
  return spaces.flatMap((space) => [
    space,
    ...(space.totals ?? []).map((total) => totalSpace(space, total)),
  ]);
}

export function groupFieldOf(part: string | PeriodOptions): string {
  return typeof part === 'string' ? part : part.field;
}

/** Returns a text such as `(customer, month of at in Europe/Berlin)`. */
export function showGroups(by: TotalOptions['by']): string {
  const parts = by.map((part) =>
    typeof part === 'string' ? part : `${part.per} of ${part.field} in ${part.zone ?? 'UTC'}`,
  );
  return `(${parts.join(', ')})`;
}

function groupsOf(source: SpaceDefinition, { by }: TotalDefinition): TotalOptions['by'] {
  return by.map(({ field, per, zone }) => {
    const { name } = fieldOf(source, field);
    return per === undefined ? name : { field: name, per, zone };
  });
}

/** Throws unless the totals of a space can keep their groups when it gets this format. */
export function requireKeptTotals(space: SpaceDefinition, format: readonly FieldFormat[]): void {
  for (const total of space.totals ?? []) {
    const field = findRetypedField(total, space.format, format);
    if (field === undefined) continue;
    throw invalid(
      `${space.name}.format[${field}]`,
      `Field "${fieldOf(space, field).name}" of "${space.name}" is in the total "${total.name}", so it cannot become ${format[field]?.type}: drop that total first.`,
    );
  }
}

/** Finds a field of a total that gets another type, other than `integer` for `unsigned`. */
export function findRetypedField(
  { by, sum }: TotalDefinition,
  before: readonly FieldFormat[],
  after: readonly FieldFormat[],
): number | undefined {
  return [...by.map(({ field }) => field), ...sum].find(
    (field) => !keepsGroups(before[field], after[field]),
  );
}

/** Whether a field of a total can change in this way while the total exists. */
export function keepsGroups(
  before: FieldFormat | undefined,
  after: FieldFormat | undefined,
): boolean {
  const kindOf = (format: FieldFormat | undefined): FieldType | undefined =>
    format?.type === 'unsigned' ? 'integer' : format?.type;
  return kindOf(before) === kindOf(after);
}

/** Rejects a write or a schema change whose target is a total. */
export function refuseTotalWrite({ name, totalOf }: SpaceDefinition): void {
  if (totalOf === undefined) return;
  throw new ClusterError('NOT_SUPPORTED', {
    field: 'space',
    message: `"${name}" is a total, which cannot be changed. It follows the rows of "${totalOf.space}", so change those.`,
  });
}

function fieldOf({ format }: SpaceDefinition, field: number): FieldFormat {
  return format[field] as FieldFormat;
}

/** Groups compare strings exactly, so the collation is left out. In a named zone, the period of 0 may start before 0. */
function groupFormat(field: FieldFormat, part?: GroupPart): FieldFormat {
  const type = field.type === 'unsigned' && part?.per !== undefined ? 'integer' : field.type;
  const isNullable = field.isNullable && field.missingValue === undefined;
  return { name: field.name, type, isNullable };
}

/** A sum of integers is a `number`, because beyond 64 bits it is a decimal. */
function sumFormat({ name, type }: FieldFormat): FieldFormat {
  return { name, type: type === 'decimal' ? type : 'number', isNullable: false };
}

function numberOf(space: SpaceDefinition, path: string, name: unknown): number {
  const field = space.format.findIndex((each) => each.name === name);
  if (field >= 0) return field;
  throw invalid(
    path,
    `Space "${space.name}" has no field "${String(name)}", which "${path}" names.`,
  );
}

function groupPart(space: SpaceDefinition, path: string, part: string | PeriodOptions): GroupPart {
  const isPeriod = typeof part === 'object' && (part as unknown) !== null;
  const field = numberOf(space, path, isPeriod ? part.field : part);
  const { name, type } = fieldOf(space, field);
  if (UNGROUPED.includes(type))
    throw invalid(path, `Field "${name}" is of type ${type}, by which a total cannot group.`);
  if (!isPeriod) return { field };
  const { per, zone = 'UTC' } = part;
  if (!periods.includes(per))
    throw invalid(`${path}.per`, `"per" must be one of ${periods.join(', ')}, not "${per}".`);
  if (!TIMED.includes(type)) {
    const message = `Field "${name}" is of type ${type}, but "per" needs a datetime or milliseconds.`;
    throw invalid(path, message);
  }
  if (zone === 'UTC') return { field, per };
  if (!isZone(zone))
    throw invalid(`${path}.zone`, `"${zone}" is not a time zone. Name one like "Europe/Berlin".`);
  return { field, per, zone };
}

function isZone(timeZone: unknown): boolean {
  if (typeof timeZone !== 'string') return false;
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone !== '';
  } catch {
    return false;
  }
}

function summedField(space: SpaceDefinition, path: string, name: string): number {
  const field = numberOf(space, path, name);
  const { type } = fieldOf(space, field);
  if (SUMMED.includes(type)) return field;
  const mayBeDouble = ['number', 'double', 'scalar', 'any'].includes(type);
  const reason = mayBeDouble ? 'can hold doubles, whose sums drift' : 'cannot be summed';
  throw invalid(
    path,
    `Field "${name}" is of type ${type}, which ${reason}. Sum an integer or a decimal.`,
  );
}

function totalIndex(own: SpaceDefinition, indexesPath: string, options: IndexOptions): TotalIndex {
  const { name, unique = false, type = 'tree', sequence } = options;
  if (unique !== false || type !== 'tree' || sequence !== undefined) {
    const message = `Index "${name}" of the total "${own.name}" must be a tree that is not unique, because a total never rejects a write.`;
    throw invalid(`${indexesPath}.${name}`, message);
  }
  if (name === BUCKET_ID)
    throw invalid(`${indexesPath}.${name}`, `The index name "${name}" is reserved for sharding.`);
  const { parts } = indexDefinition(own, { ...options, unique });
  return {
    name,
    parts: parts.map(({ field, collation, excludeNull }) => ({
      field,
      ...(collation && { collation }),
      ...(excludeNull && { excludeNull }),
    })),
  };
}

function findRepeated(named: readonly { readonly name: string }[]): string | undefined {
  const names = named.map(({ name }) => name);
  return names.find((name, at) => names.indexOf(name) !== at);
}

function invalid(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
