/**
 * Validates the `totals` of a declaration, and derives from each a declaration of its own, so that code reads it like a
 * space. A total uses the declared names of its space's fields, and is stored with their stored names.
 */
import type { z } from 'zod';
import { DateTime } from '../../../net/core/values/datetime.ts';
import { BUCKET_ID } from '../../../storage/core/buckets/sharding-metadata.ts';
import { Periods } from '../../../storage/core/memory/totals/periods.ts';
import {
  completeDefinition,
  type FieldOptions,
  type IndexOptions,
  type SpaceDefinition as StoredDefinition,
} from '../../../storage/core/spaces/space-definition.ts';
import {
  COUNT_FIELD,
  groupFieldOf,
  type TotalOptions,
  totalDefinition,
  totalSpace,
} from '../../../storage/core/spaces/total-definition.ts';
import type { FieldSpec, FieldSpecs, SpaceDeclaration, TotalSpec } from './space-declaration.ts';
import type { SpaceDefinition } from './space-definition.ts';
import { rowValidator } from './space-validator.ts';
import {
  explained,
  fieldSpec,
  mistake,
  requireField,
  requireObject,
  requireOptions,
  storedIndex,
  withStoredNames,
} from './stored-space.ts';

const TOTAL_KEYS = ['by', 'sum', 'indexes'];
const PERIOD_KEYS = ['field', 'per', 'zone'];

/** What tells the declaration of a total from that of a space. */
export interface TotalOrigin {
  /** The name of the space whose rows it sums. */
  readonly totalOf: string;
  /** What the runtime creates the total from, and what it then is. Do not rely on it. */
  readonly stored: { readonly options: TotalOptions; readonly definition: StoredDefinition };
}

/** A time in milliseconds since 1970, or as an object. */
export type AnyTime = number | Date | DateTime;

interface DerivedTotal extends SpaceDefinition, TotalOrigin {
  startOf(field: string, time: AnyTime): number | DateTime;
  readonly fields: FieldSpecs;
  readonly validator: z.ZodType;
}

interface Source {
  readonly declaration: SpaceDeclaration;
  readonly stored: StoredDefinition;
  /** The same with the declared names of its fields, which errors must use. */
  readonly named: StoredDefinition;
}

/** Throws a `TypeError` that names the first mistake. */
export function declaredTotals(
  declaration: SpaceDeclaration,
  space: SpaceDefinition,
): Readonly<Record<string, DerivedTotal>> {
  return explained(declaration, () => {
    const { fields, totals } = declaration;
    if (typeof totals !== 'object' || Array.isArray(totals))
      throw mistake('totals', 'Give the totals by name, as in { monthly: { by: […], sum: […] } }.');
    requireObject('totals', totals);
    const stored = completeDefinition(space);
    const names = [BUCKET_ID, ...Object.keys(fields)];
    const format = stored.format.map((field, at) => ({ ...field, name: names[at] ?? '' }));
    const source = { declaration, stored, named: { ...stored, format } };
    return Object.fromEntries(
      Object.entries(totals).map(([name, spec]) => [name, declaredTotal(source, name, spec)]),
    );
  });
}

function declaredTotal(source: Source, name: string, spec: TotalSpec): DerivedTotal {
  const { declaration, named, stored } = source;
  const place = `totals.${name}`;
  const shardingKey = checkedGroups(source, place, spec);
  const { by, sum = [], indexes: given = {} } = spec;
  const own = totalSpace(named, totalDefinition(named, { name, by, sum }));
  const fields = fieldsOf(declaration.fields, own, spec);
  if (Array.isArray(given))
    throw mistake(`${place}.indexes`, "Give the indexes by name, as in { top: ['count'] }.");
  requireObject(`${place}.indexes`, given);
  const context = { fields, format: own.format, shardingKey };
  const indexes = Object.entries(given).map(([index, parts]) =>
    storedIndex(`${place}.indexes.${index}`, { name: index, unique: false }, parts, context),
  );
  const all = [...own.indexes.map((index) => optionsOf(index, own.format)), ...indexes];
  const space = withStoredNames(
    { name: own.name, format: own.format, indexes: all, shardingKey },
    fields,
  );
  const storedOf = (field: string): string => fields[field]?.storedAs ?? field;
  const options: TotalOptions = {
    name,
    by: by.map((part) =>
      typeof part === 'string' ? storedOf(part) : { ...part, field: storedOf(part.field) },
    ),
    sum: sum.map(storedOf),
    indexes: space.indexes.slice(own.indexes.length),
  };
  const definition = totalSpace(stored, totalDefinition(stored, options));
  const validator = rowValidator({ name: own.name, fields });
  const origin = { totalOf: stored.name, stored: { options, definition } };
  return { ...space, fields, validator, startOf: periodStarts(own, spec), ...origin };
}

function periodStarts(
  { name, format }: StoredDefinition,
  spec: TotalSpec,
): DerivedTotal['startOf'] {
  const known = new Map<string, Periods>();
  return (field, time) => {
    const at = spec.by.findIndex((part) => typeof part !== 'string' && part.field === field);
    const part = spec.by[at];
    if (typeof part !== 'object')
      throw new TypeError(`The total "${name}" has no "per" for a field "${field}".`);
    const ms = Number(time instanceof DateTime ? time.toDate() : time);
    if (!Number.isFinite(ms))
      throw new TypeError('startOf needs a Date, a DateTime or milliseconds since 1970.');
    const periods = known.get(field) ?? new Periods(part.per, part.zone);
    known.set(field, periods);
    const start = periods.startOf(ms);
    return format[at]?.type === 'datetime' ? DateTime.fromDate(new Date(start)) : start;
  };
}

/** Checks `by` and `sum` as far as the engine cannot, and returns the sharding key. */
function checkedGroups(source: Source, place: string, spec: TotalSpec): readonly string[] {
  const { fields, shardingKey } = source.declaration;
  if (typeof shardingKey === 'string')
    throw mistake(
      place,
      `Only a sharded space can have totals, and this one has shardingKey: '${shardingKey}'.`,
    );
  checkShape(place, spec);
  const { by, sum = [] } = spec;
  for (const part of by) checkField(source, `${place}.by`, groupFieldOf(part));
  if (sum.includes(COUNT_FIELD) && !Object.hasOwn(fields, COUNT_FIELD))
    throw mistake(`${place}.sum`, `Every total has "${COUNT_FIELD}". Remove it from "sum".`);
  for (const name of sum) checkField(source, `${place}.sum`, name);
  const first = by.slice(0, shardingKey.length);
  const lacking = shardingKey.find((name) => !first.includes(name));
  if (lacking === undefined) return shardingKey;
  throw mistake(
    `${place}.by`,
    `It must start with "${shardingKey.join('", "')}", the sharding key, because each group is stored with its rows. To add up the groups of all keys, use a queryAll.`,
  );
}

function checkShape(place: string, spec: TotalSpec): void {
  requireOptions(place, spec, TOTAL_KEYS);
  const { by, sum = [] } = spec;
  for (const [key, list] of Object.entries({ by, sum }))
    if (!Array.isArray(list)) throw mistake(`${place}.${key}`, 'It must be a list of fields.');
  for (const part of by) {
    if (typeof part === 'string') continue;
    requireObject(`${place}.by`, part);
    if ('timeZone' in part)
      throw mistake(`${place}.by`, 'There is no option "timeZone"; did you mean "zone"?');
    requireOptions(`${place}.by`, part, PERIOD_KEYS);
  }
}

function checkField({ declaration, named }: Source, place: string, name: string): void {
  const declared = named.format.filter((field) => field.name !== BUCKET_ID);
  requireField(place, name, declared);
  if (fieldSpec(declaration.fields[name] ?? 'any').isRetired === true)
    throw mistake(place, `"${name}" is retired. Remove it from the total, or retire it later.`);
}

/** A field's `schema` describes the values in rows, and so neither the start of a period nor a sum. */
function fieldsOf(
  source: FieldSpecs,
  { format }: StoredDefinition,
  { by }: TotalSpec,
): Readonly<Record<string, FieldSpec>> {
  const entries = format.flatMap(({ name, type, isNullable }) => {
    if (name === BUCKET_ID) return [];
    const { isBigint, storedAs, schema } = fieldSpec(
      name === COUNT_FIELD ? type : (source[name] ?? type),
    );
    const spec: FieldSpec = {
      type,
      ...(isNullable && { isNullable }),
      ...(isBigint && { isBigint }),
      ...(storedAs !== undefined && { storedAs }),
      ...(schema !== undefined && by.includes(name) && { schema }),
    };
    return [[name, spec] as const];
  });
  return Object.fromEntries(entries);
}

function optionsOf(
  { name, unique, parts }: StoredDefinition['indexes'][number],
  format: readonly FieldOptions[],
): IndexOptions {
  return { name, unique, parts: parts.map(({ field }) => format[field]?.name ?? '') };
}
