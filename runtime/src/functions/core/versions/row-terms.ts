/** How one version of an application reads the rows in a function's result, as JSON. */
import type { InputDescription } from '../../../roles/core/describe-input.ts';
import type { FieldFormat } from '../../../storage/core/spaces/field-types.ts';

/** What it takes to recognize the rows of a declaration. Receipts store it, so it is short. */
export interface RowNames {
  readonly space: string;
  /** Two declarations with the same fingerprint have the same rows. */
  readonly fingerprint: string;
  /** A renamed field has its declared and its stored name. */
  readonly names: readonly (string | readonly [name: string, stored: string])[];
}

export interface SpaceRows extends RowNames {
  /** The format of each of `names`. Its `missingValue` is the field's constant default. */
  readonly formats: readonly FieldFormat[];
  /** The stored names of the retired fields. */
  readonly retired: readonly string[];
}

/** An object literal in the source of `run`, or an assignment to a property. */
export interface Literal {
  readonly keys: readonly string[];
  /** Whether it adds its keys to those of another object. */
  readonly isOpen: boolean;
  /** Whether it also has a key that only a run can tell. */
  readonly isComputed: boolean;
  /** Whether the source shows that it becomes part of the result. */
  readonly isReturned: boolean;
}

export interface RowTerms {
  readonly spaces: readonly SpaceRows[];
  /** The keys of the object literals in the source of `run`. */
  readonly keys: readonly string[];
  /** Version 0.4.0 neither sends nor reads them. */
  readonly literals?: readonly Literal[];
  readonly output: InputDescription | null;
}

interface Names {
  readonly fields: readonly string[];
  /** The stored name of each declared one, and the reverse. */
  readonly stored: ReadonlyMap<string, string>;
  readonly declared: ReadonlyMap<string, string>;
}

const knownNames = new WeakMap<RowNames, Names>();

export function namesOf(rows: RowNames): Names {
  let names = knownNames.get(rows);
  if (names === undefined) {
    const stored = new Map(
      rows.names.map((each) => (typeof each === 'string' ? [each, each] : each)),
    );
    const declared = new Map(Array.from(stored, ([name, as]) => [as, name]));
    names = { fields: [...stored.keys()], stored, declared };
    knownNames.set(rows, names);
  }
  return names;
}

export function fieldsOf(rows: RowNames): readonly string[] {
  return namesOf(rows).fields;
}

interface ChangedName {
  readonly name: string;
  /** The other version's name for the field. */
  readonly as: string;
  /** Whether the other version uses `name` for another field. */
  readonly isReused: boolean;
}

/** Returns the names in `own` whose fields `theirs` renames, or which it gives to other fields. */
export function changedNames(own: RowNames, theirs: RowNames): ChangedName[] {
  const wanted = namesOf(theirs);
  return [...namesOf(own).stored].flatMap(([name, stored]) => {
    const as = wanted.declared.get(stored) ?? name;
    const isReused = (wanted.stored.get(name) ?? stored) !== stored;
    return isReused || as !== name ? [{ name, as, isReused }] : [];
  });
}
