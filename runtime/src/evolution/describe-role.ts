/** Describes a role's declarations as JSON, which another version of the application can compare with its own. */

import { describeFunction } from '../functions/core/versions/describe-function.ts';
import { guardFingerprint } from '../functions/storage/access-guards.ts';
import { describeJob } from '../jobs/core/compare-jobs.ts';
import type { RoleDefinition } from '../roles/api/define-role.ts';
import type { AnyStream } from '../roles/api/define-stream.ts';
import { exposuresOf } from '../roles/api/exposures.ts';
import type { DeclaredSpace } from '../roles/api/spaces/define-space.ts';
import { RowView } from '../roles/api/spaces/row-view.ts';
import { dependenciesOf } from '../roles/role-functions.ts';
import { wantedShape } from '../schema/spaces/wanted-shape.ts';
import type {
  DeclarationDescription,
  RoleDescription,
  StreamDescription,
} from './core/deployment.ts';

export function describeRole(role: RoleDefinition): RoleDescription {
  const { name, permanent = false, spaces = [], functions = {}, jobs = [], streams = [] } = role;
  return {
    name,
    dependencies: dependenciesOf(role),
    isPermanent: permanent,
    spaces: spaces.map(describeDeclaration),
    functions: Object.fromEntries(
      Object.entries(functions).map(([each, fn]) => [each, describeFunction(fn)]),
    ),
    steps: Object.fromEntries(
      Object.entries(role.steps ?? {}).map(([each, fn]) => [each, describeFunction(fn)]),
    ),
    exposed: describeExposed(role),
    jobs: jobs.map(describeJob),
    streams: streams.map(describeStream),
  };
}

function describeExposed({
  name: role,
  functions = {},
}: RoleDefinition): RoleDescription['exposed'] {
  const entries = Object.entries(functions).flatMap(([name, fn]) => {
    const guards = exposuresOf(fn, `${role}.${name}`).map(
      (exposure) => [exposure.api, guardFingerprint(exposure) ?? null] as const,
    );
    if (guards.length === 0) return [];
    const exposed = {
      guards: Object.fromEntries(guards),
      mayReturnRows: true,
    };
    return [[name, exposed] as const];
  });
  return Object.fromEntries(entries);
}

function describeStream({ name, spaces, run, upgrade, whenFull }: AnyStream): StreamDescription {
  return {
    name,
    spaces: spaces.map((space) => space.name).sort(),
    isStrict: run !== undefined && upgrade === undefined,
    whenFull: whenFull ?? 'reject',
  };
}

function describeDeclaration(space: DeclaredSpace): DeclarationDescription {
  const { fields, retired } = RowView.of(space);
  const names = Object.fromEntries<string | null>([
    ...fields.map(({ stored, name }) => [stored, name] as const),
    ...retired.map(({ stored }) => [stored, null] as const),
  ]);
  return { name: space.name, shape: wantedShape(space), names };
}
