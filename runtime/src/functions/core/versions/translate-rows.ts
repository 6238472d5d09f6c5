/**
 * Rewrites the rows in a function's result from the declarations of the code that ran to those of the caller.
 *
 * A row is any object that has all the declared fields of a space, so a copy or `{ ...row, extra }` is one too. Other
 * objects are left as they are. The source of `run` is only ever used as a reason to refuse a result.
 */
import type { InputDescription } from '../../../roles/core/describe-input.ts';
import { type FieldFormat, fitsField } from '../../../storage/core/spaces/field-types.ts';
import { valueOfNil } from '../../../storage/core/spaces/missing-values.ts';
import { encodeValue, isPlainObject } from '../function-values.ts';
import { fieldsStatedBy, resultType, typesInside } from './result-types.ts';
import { type RowNames, type SpaceRows, storedNamesOf } from './row-terms.ts';

type Row = Readonly<Record<string, unknown>>;

export interface CallerRows {
  readonly spaces: ReadonlyMap<string, SpaceRows>;
  readonly keys: ReadonlySet<string>;
  readonly output: InputDescription | null;
}

/** An object in a result. One that could be a row of several spaces is listed once for each. */
export interface FoundObject {
  readonly object: Row;
  /** It is undefined if the object is not a whole row. */
  readonly of: RowNames | undefined;
  /** The properties that the caller's `output` gives the object, if it lists them all. */
  readonly stated: ReadonlySet<string> | undefined;
}

type FoundRow = FoundObject & { readonly of: RowNames };

/** The stored fields that a row's declaration lacks, by stored name. It is null if they could not be read. */
export type OtherFields = Row | null;

/** Says that a result cannot be given to the caller because of this field. */
export class Untranslatable extends Error {
  readonly space: string;
  readonly field: string;

  constructor(space: string, field: string) {
    super(`returns "${field}" of space "${space}" in a form that the caller would misread`);
    this.space = space;
    this.field = field;
  }
}

/** Lists the objects in a decoded result, except those inside the fields of a row. `output` does not affect the order. */
export function findObjects(
  result: unknown,
  spaces: readonly RowNames[],
  output: InputDescription | null,
): FoundObject[] {
  const found: FoundObject[] = [];
  const widestFirst = spaces
    .map((of) => ({ of, names: [...storedNamesOf(of).keys()] }))
    .sort((one, other) => other.names.length - one.names.length);
  const visit = (value: unknown, types: readonly InputDescription[]): void => {
    if (Array.isArray(value)) {
      const inside = typesInside(types);
      for (const item of value) visit(item, inside);
    }
    if (!isPlainObject(value)) return;
    const all = widestFirst.filter(({ names }) =>
      names.every((name) => Object.hasOwn(value, name)),
    );
    const matches = all.filter(({ names }) => names.length === all[0]?.names.length);
    const stated = fieldsStatedBy(types);
    if (matches.length === 0) found.push({ object: value, of: undefined, stated });
    for (const { of } of matches) found.push({ object: value, of, stated });
    for (const [key, item] of Object.entries(value))
      if (typeof item === 'object' && !matches.some(({ names }) => names.includes(key)))
        visit(item, typesInside(types, key));
  };
  visit(result, [output === null ? { type: 'any' } : resultType(output, false)]);
  return found;
}

/** Returns the caller's declaration of a space, if its rows are not the same. */
export function changedFor(caller: CallerRows, own: RowNames): SpaceRows | undefined {
  const theirs = caller.spaces.get(own.space);
  return theirs?.fingerprint === own.fingerprint ? undefined : theirs;
}

/** Returns the result with the caller's rows. `others` has an item for each whole row in `objects`. */
export function translateRows(
  result: unknown,
  objects: readonly FoundObject[],
  others: readonly OtherFields[],
  caller: CallerRows,
): unknown {
  const translated = new Map<unknown, Row>();
  const rows = objects.filter(({ of }) => of !== undefined);
  const keys = unexplainedKeys(objects, caller);
  for (const [at, found] of rows.entries()) {
    const { object, of } = found;
    if (of === undefined) continue;
    const theirs = changedFor(caller, of);
    const row = theirs ? translateRow({ ...found, of }, others[at] ?? null, theirs, keys) : object;
    const earlier = translated.get(object);
    const unlike = earlier && firstDifference(earlier, row);
    if (unlike !== undefined) throw new Untranslatable(of.space, unlike);
    translated.set(object, row);
  }
  const rebuild = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(rebuild);
    if (!isPlainObject(value)) return value;
    const entries = Object.entries(translated.get(value) ?? value);
    return Object.fromEntries(entries.map(([key, item]) => [key, rebuild(item)]));
  };
  return rebuild(result);
}

/** Returns the keys that the caller's `run` writes, except those of its own fields and of the result's other objects. */
function unexplainedKeys(objects: readonly FoundObject[], caller: CallerRows): Set<string> {
  const keys = new Set(caller.keys);
  const fields = [...caller.spaces.values()].flatMap((rows) => [...namesOf(rows).stored.keys()]);
  const others = objects.flatMap(({ object, of }) => (of === undefined ? Object.keys(object) : []));
  for (const key of [...fields, ...others]) keys.delete(key);
  return keys;
}

function translateRow(
  found: FoundRow,
  others: OtherFields,
  theirs: SpaceRows,
  keys: ReadonlySet<string>,
): Row {
  const { object, of, stated } = found;
  const row = new Map<string, unknown>();
  for (const [at, name] of [...namesOf(theirs).stored.keys()].entries()) {
    if (stated?.has(name) === false) continue;
    const value = callerField(found, others, theirs, { name, at });
    if (value === undefined) throw new Untranslatable(of.space, name);
    row.set(name, value);
  }
  for (const [name, value] of Object.entries(object)) {
    if (row.has(name)) continue;
    if (!namesOf(of).stored.has(name) || stated?.has(name)) row.set(name, value);
    // The caller's version may keep this name in its result, as in `{ credit: row.balance }`.
    else if (!stated && keys.has(name)) throw new Untranslatable(of.space, name);
  }
  return Object.fromEntries(row);
}

/** Returns the value of one of the caller's fields, or undefined if it is not known or does not fit. */
function callerField(
  { object, of, stated }: FoundRow,
  others: OtherFields,
  theirs: SpaceRows,
  { name, at }: { readonly name: string; readonly at: number },
): unknown {
  const own = namesOf(of);
  // The function has added a property of its own under this name. Only an `output` can say that it is meant.
  if (Object.hasOwn(object, name) && !own.stored.has(name)) return stated && object[name];
  const format = theirs.formats[at];
  if (format === undefined) return undefined;
  const ownName = own.declared.get(format.name);
  const value = ownName === undefined ? otherField(of, others, theirs, format) : object[ownName];
  // The caller's `output` is checked afterwards, and may give the field another type.
  return value !== undefined && (stated || fitsField(format, value)) ? value : undefined;
}

/** Returns the value of a field that only the caller declares, or undefined if it is not known. */
function otherField(
  own: RowNames,
  others: OtherFields,
  theirs: SpaceRows,
  format: FieldFormat,
): unknown {
  if (others === null) return undefined;
  if (Object.hasOwn(others, format.name)) return others[format.name];
  // The field is not stored yet. If the caller also lacks a stored one, a migration may be about to move its values.
  const { declared } = namesOf(theirs);
  const isAddition = [...namesOf(own).declared.keys()].every(
    (stored) => declared.has(stored) || theirs.retired.includes(stored),
  );
  const value = valueOfNil(format.missingValue);
  return isAddition && fitsField(format, value) ? value : undefined;
}

/**
 * Throws if an object that is not a whole row shows signs of depending on the declaration of a space. `rest` is the
 * result of `namesBesideRest` for the `run` that has returned it.
 */
export function requireIndependent(
  found: FoundObject,
  of: RowNames,
  caller: CallerRows,
  rest: ReadonlySet<string> | undefined,
): void {
  const theirs = changedFor(caller, of);
  if (theirs === undefined || found.of !== undefined) return;
  const [own, wanted] = [namesOf(of), namesOf(theirs)];
  const field =
    renamedIn(found, own, wanted, caller) ?? (rest && missingFromRest(found, own, wanted, rest));
  if (field !== undefined) throw new Untranslatable(of.space, field);
}

function renamedIn(
  { object, stated }: FoundObject,
  own: Names,
  wanted: Names,
  { keys }: CallerRows,
): string | undefined {
  return [...own.stored].find(([name, stored]) => {
    const isRenamed = (wanted.declared.get(stored) ?? name) !== name;
    const isReused = (wanted.stored.get(name) ?? stored) !== stored;
    return Object.hasOwn(object, name) && (isReused || (isRenamed && !(stated ?? keys).has(name)));
  })?.[0];
}

/** In `const { secret, ...rest } = row`, `rest` has all the fields that the pattern does not name. */
function missingFromRest(
  { object, stated }: FoundObject,
  own: Names,
  wanted: Names,
  words: ReadonlySet<string>,
): string | undefined {
  const has = (name: string): boolean => Object.hasOwn(object, name);
  const unnamed = [...own.stored.keys()].filter((name) => !words.has(name));
  if (unnamed.length === 0 || !unnamed.every(has)) return undefined;
  return [...wanted.stored].find(
    ([name, stored]) => !own.declared.has(stored) && stated?.has(name) !== false && !has(name),
  )?.[0];
}

interface Names {
  /** The stored name of each declared one, and the reverse. */
  readonly stored: ReadonlyMap<string, string>;
  readonly declared: ReadonlyMap<string, string>;
}

const knownNames = new WeakMap<RowNames, Names>();

function namesOf(rows: RowNames): Names {
  let names = knownNames.get(rows);
  if (names === undefined) {
    const stored = storedNamesOf(rows);
    names = { stored, declared: new Map(Array.from(stored, ([name, as]) => [as, name])) };
    knownNames.set(rows, names);
  }
  return names;
}

/** Returns the first property in which two objects differ. */
export function firstDifference(one: Row, other: Row): string | undefined {
  const text = (row: Row, key: string): string =>
    Object.hasOwn(row, key) ? encodeValue(row[key], 'result', true).join() : '';
  return Object.keys({ ...one, ...other }).find((key) => text(one, key) !== text(other, key));
}
