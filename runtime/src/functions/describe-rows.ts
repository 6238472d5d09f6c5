/** Derives the `RowTerms` of a function from the declarations of the application's roles. */
import type { AnyFunction } from '../roles/api/define-function.ts';
import type { RoleDefinition } from '../roles/api/define-role.ts';
import { totalsOf } from '../roles/api/spaces/define-space.ts';
import type { DefinedSpace } from '../roles/api/spaces/defined-space.ts';
import { RowView } from '../roles/api/spaces/row-view.ts';
import { fingerprintOf } from '../roles/core/describe-input.ts';
import { ownVersionOf } from './core/versions/describe-function.ts';
import { keysIn } from './core/versions/result-types.ts';
import type { RowTerms, SpaceRows } from './core/versions/row-terms.ts';
import { sourceOf } from './core/versions/source/parse-callback.ts';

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
  const all = [...roles];
  const spaces = all
    .toSorted((one, other) => rank(one) - rank(other))
    .flatMap(({ spaces: own = [] }) => own.flatMap((space) => [space, ...totalsOf(space)]))
    .map(describeSpaceRows);
  return { spaces, output, stepKeys: definition.kind === 'mutation' ? stepKeysOf(all) : undefined };
}

function stepKeysOf(roles: readonly RoleDefinition[]): RowTerms['stepKeys'] {
  const keys: Record<string, readonly string[]> = {};
  for (const { name: role, steps = {} } of roles)
    for (const [name, step] of Object.entries(steps)) {
      const { output } = ownVersionOf(step);
      if (output !== null) keys[`${role}.${name}`] = [...new Set(keysIn(output))];
    }
  return keys;
}

/** Returns the fingerprint that a call carries: that of its function, followed by that of its `RowTerms`. */
export function callFingerprintOf(definition: AnyFunction, { spaces }: RowTerms): string {
  const rows = fingerprintOf([
    spaces.map(({ fingerprint }) => fingerprint).sort(),
    sourceOf(definition.run),
  ]);
  return ownVersionOf(definition).fingerprint + rows;
}
