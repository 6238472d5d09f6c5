/** Describes, as JSON, how one version of an application reads the rows in a function's result. */
import type { AnyFunction } from '../../../roles/api/define-function.ts';
import type { RoleDefinition } from '../../../roles/api/define-role.ts';
import type { DefinedSpace } from '../../../roles/api/defined-space.ts';
import { RowView } from '../../../roles/api/row-view.ts';
import { fingerprintOf, type InputDescription } from '../../../roles/core/describe-input.ts';
import type { FieldFormat } from '../../../storage/core/spaces/field-types.ts';
import { ownVersionOf } from './describe-function.ts';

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

const known = new WeakMap<DefinedSpace, SpaceRows>();

export function describeSpaceRows(space: DefinedSpace): SpaceRows {
  let rows = known.get(space);
  if (rows === undefined) {
    const view = RowView.of(space);
    const defaults = new Map(Object.entries(view.constantDefaults()));
    const names = view.fields.map(({ name, stored }) =>
      name === stored ? name : ([name, stored] as const),
    );
    const types = view.fields.map(({ format: { name, type, isNullable } }) => ({
      name,
      type,
      isNullable,
    }));
    rows = {
      space: space.name,
      fingerprint: fingerprintOf([space.name, names, types]),
      names,
      formats: types.map((type) => {
        const missingValue = defaults.get(type.name);
        return missingValue === undefined ? type : { ...type, missingValue };
      }),
      retired: view.retired.map(({ stored }) => stored),
    };
    known.set(space, rows);
  }
  return rows;
}

/** A function may open the spaces of any role. Those of its own role come last, and win if a name is repeated. */
export function describeRows(definition: AnyFunction, roles: Iterable<RoleDefinition>): RowTerms {
  const { keys = [], output } = ownVersionOf(definition);
  const rank = ({ functions = {} }: RoleDefinition): number =>
    Number(Object.values(functions).includes(definition));
  const spaces = [...roles]
    .sort((one, other) => rank(one) - rank(other))
    .flatMap(({ spaces: own = [] }) => own.map(describeSpaceRows));
  return { spaces, keys, output };
}

/** Returns the fingerprint that a call carries: that of its function, followed by that of its `RowTerms`. */
export function callFingerprintOf(definition: AnyFunction, { spaces, keys }: RowTerms): string {
  const rows = fingerprintOf([spaces.map(({ fingerprint }) => fingerprint).sort(), keys]);
  return ownVersionOf(definition).fingerprint + rows;
}

/** Returns the stored name of each field, by its declared name. */
export function storedNamesOf({ names }: RowNames): Map<string, string> {
  return new Map(names.map((each) => (typeof each === 'string' ? [each, each] : each)));
}
