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

export interface RowTerms {
  readonly spaces: readonly SpaceRows[];
  /** The keys of the object literals in the source of `run`. */
  readonly keys: readonly string[];
  readonly output: InputDescription | null;
}

/** Returns the stored name of each field, by its declared name. */
export function storedNamesOf({ names }: RowNames): Map<string, string> {
  return new Map(names.map((each) => (typeof each === 'string' ? [each, each] : each)));
}
