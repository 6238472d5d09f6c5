/** Derives the `RowTerms` of a function from the declarations of the application's roles. */
import type { AnyFunction } from '../roles/api/define-function.ts';
import type { RoleDefinition } from '../roles/api/define-role.ts';
import type { DefinedSpace } from '../roles/api/spaces/defined-space.ts';
import { RowView } from '../roles/api/spaces/row-view.ts';
import { fingerprintOf } from '../roles/core/describe-input.ts';
import { ownVersionOf } from './core/versions/describe-function.ts';
import type { RowTerms, SpaceRows } from './core/versions/row-terms.ts';
import { sourceOf } from './core/versions/source/parse-callback.ts';
import { readRun } from './core/versions/source/read-run.ts';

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
  const { output } = ownVersionOf(definition);
  const rank = ({ functions = {} }: RoleDefinition): number =>
    Number(Object.values(functions).includes(definition));
  const spaces = [...roles]
    .sort((one, other) => rank(one) - rank(other))
    .flatMap(({ spaces: own = [] }) => own.map(describeSpaceRows));
  // The source is parsed only when another version asks for the terms.
  return {
    spaces,
    output,
    get keys() {
      return readRun(definition.run).keys;
    },
    get literals() {
      return readRun(definition.run).literals;
    },
  };
}

/** Returns the fingerprint that a call carries: that of its function, followed by that of its `RowTerms`. */
export function callFingerprintOf(definition: AnyFunction, { spaces }: RowTerms): string {
  const rows = fingerprintOf([
    spaces.map(({ fingerprint }) => fingerprint).sort(),
    sourceOf(definition.run),
  ]);
  return ownVersionOf(definition).fingerprint + rows;
}
