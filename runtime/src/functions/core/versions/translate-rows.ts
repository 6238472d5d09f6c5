/** Rewrites one row from the declaration of the code that ran to that of the caller. */
import type { InputDescription } from '../../../roles/core/describe-input.ts';
import { type FieldFormat, fitsField } from '../../../storage/core/spaces/field-types.ts';
import { valueOfNil } from '../../../storage/core/spaces/missing-values.ts';
import { encodeValue } from '../function-values.ts';
import type { Candidate } from './result-objects.ts';
import { fieldsOf, type Literal, namesOf, type RowNames, type SpaceRows } from './row-terms.ts';

type Row = Readonly<Record<string, unknown>>;

export interface CallerRows {
  readonly spaces: ReadonlyMap<string, SpaceRows>;
  readonly keys: ReadonlySet<string>;
  readonly literals: readonly Literal[];
  readonly output: InputDescription | null;
}

export interface FoundRow extends Candidate {
  /** Whether `tx` has returned the object, or the one that it is a copy of. */
  readonly isProven: boolean;
  readonly others: OtherFields;
}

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

/** The result has the field's name inside a string, where no `output` can translate it. */
export class ListedField extends Untranslatable {}

/** Returns the caller's declaration of a space, if its rows are not the same. */
export function changedFor(caller: CallerRows, own: RowNames): SpaceRows | undefined {
  const theirs = caller.spaces.get(own.space);
  return theirs?.fingerprint === own.fingerprint ? undefined : theirs;
}

/** `keys` are those that the caller's `run` writes into objects that may be this one. */
export function translateRow(found: FoundRow, caller: CallerRows, keys: ReadonlySet<string>): Row {
  const { of } = found;
  const { object, stated } = found.found;
  const theirs = changedFor(caller, of);
  if (theirs === undefined) return object;
  const isWritten = (name: string): boolean =>
    keys.has(name) || caller.literals.some((literal) => mayKeep(literal, name, found));
  const row = callerFields(found, theirs);
  for (const [name, value] of Object.entries(object)) {
    if (row.has(name)) continue;
    if (!namesOf(of).stored.has(name) || stated?.has(name)) row.set(name, value);
    // The caller's version may keep this name in its result, as in `{ credit: row.balance }`.
    else if (!stated && isWritten(name)) throw new Untranslatable(of.space, name);
  }
  return Object.fromEntries(row);
}

/** Whether a literal in the caller's `run` may build this row with the storage's name of a field. */
function mayKeep(literal: Literal, name: string, { found }: FoundRow): boolean {
  const { keys, isOpen, isComputed, isReturned } = literal;
  if (!isReturned) return false;
  if (isOpen) return isComputed || keys.includes(name);
  return Object.keys(found.object).every((key) => keys.includes(key));
}

function callerFields(row: FoundRow, theirs: SpaceRows): Map<string, unknown> {
  const fields = new Map<string, unknown>();
  for (const [at, name] of fieldsOf(theirs).entries()) {
    if (row.found.stated?.has(name) === false) continue;
    const value = callerField(row, theirs, { name, at });
    if (value === undefined) throw new Untranslatable(row.of.space, name);
    fields.set(name, value);
  }
  return fields;
}

/** Returns the value of one of the caller's fields, or undefined if it is not known or does not fit. */
function callerField(
  { found: { object, stated }, of, others }: FoundRow,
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

/** Returns the first property in which two objects differ. */
export function firstDifference(one: Row, other: Row): string | undefined {
  const text = (row: Row, key: string): string =>
    Object.hasOwn(row, key) ? encodeValue(row[key], 'result', true).join() : '';
  return Object.keys({ ...one, ...other }).find((key) => text(one, key) !== text(other, key));
}
