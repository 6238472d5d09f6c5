/** Predicts what a rollout of an application would do to a cluster, with the comparisons that its instances use. */

import { z } from 'zod';
import type { Capability } from '../contract/capabilities.ts';
import type { Clock } from '../foundation/clock.ts';
import type { Migration } from '../roles/api/define-migration.ts';
import type { AnyRole, RoleDefinition } from '../roles/api/define-role.ts';
import { checkDefinitions } from '../roles/check-definitions.ts';
import { isStoredIn, type StoredIndexes } from '../schema/indexes/core/new-indexes.ts';
import { orderMigrations } from '../schema/migrations/core/order-migrations.ts';
import { pendingMigrations } from '../schema/spaces/core/schema-state.ts';
import { ReleaseJudge } from '../schema/spaces/release-judge.ts';
import { browserFindings } from './core/browser-findings.ts';
import { type CheckReport, type Finding, reportOf } from './core/check-report.ts';
import {
  functionFindings,
  jobFindings,
  type RoleChange,
  roleChangeOf,
  roleFindings,
} from './core/code-findings.ts';
import { type Deployment, deploymentSchema } from './core/deployment.ts';
import { migrationFindings, spaceFindings } from './core/space-findings.ts';
import { stepFindings } from './core/step-findings.ts';
import { streamFindings } from './core/stream-findings.ts';
import { describeRole } from './describe-role.ts';

export interface Application {
  readonly roles: readonly AnyRole[];
  readonly migrations?: readonly Migration[];
}

interface ReplicaSet extends RoleChange {
  readonly name: string;
  readonly deployment: Deployment;
}

const clusterSchema = z.object({
  replicaSets: z.array(z.object({ name: z.string(), deployment: deploymentSchema })),
});

const NO_UUID = '00000000-0000-4000-8000-000000000000';

/**
 * `cluster` is the response of `GET /admin/application`. Throws a `TypeError` if the application is invalid.
 */
export async function checkApplication(
  cluster: unknown,
  application: Application,
  clock: Clock,
): Promise<CheckReport> {
  const definitions = application.roles as readonly RoleDefinition[];
  checkDefinitions(definitions);
  const migrations = orderMigrations(application.migrations ?? []);
  const roles = definitions.map(describeRole);
  const { replicaSets } = clusterSchema.parse(cluster);
  const sets = replicaSets.map(
    (set): ReplicaSet => ({ ...set, ...roleChangeOf(set.deployment, roles) }),
  );
  const ofSpaces: Finding[] = [];
  const indexes = sets.map(({ deployment }) => ({ ...deployment.schema, hasBuckets: false }));
  const code = { migrations, indexes };
  for (const set of sets) ofSpaces.push(...(await checkSpaces(set, code, clock)));
  const stored = sets.flatMap(({ deployment }) => deployment.jobs);
  return reportOf([
    ...sets.flatMap(roleFindings),
    ...ofSpaces,
    ...sets.flatMap(functionFindings),
    ...stepFindings(sets),
    ...sets.flatMap(browserFindings),
    ...jobFindings(sets, stored),
  ]);
}

async function checkSpaces(
  set: ReplicaSet,
  { migrations, indexes }: { migrations: readonly Migration[]; indexes: readonly StoredIndexes[] },
  clock: Clock,
): Promise<readonly Finding[]> {
  const { name, deployment, running, next } = set;
  const { memory, disk } = deployment;
  const state = { ...deployment.schema, sequences: [] };
  const lacks = (capability: Capability): boolean =>
    capability === 'extended-disk-keys' && disk.hasExtendedKeys !== true;
  const judge = new ReleaseJudge({
    migrations,
    capabilities: { has: (capability) => !lacks(capability), isKnownToLack: lacks },
    clock,
    instance: { uuid: NO_UUID, name, replicaSetUuid: NO_UUID },
  });
  const known = migrations.map((each) => each.name);
  const pending = pendingMigrations(state, known);
  const rehearsal = await judge.rehearse(state, pending);
  const declared = next.flatMap(({ spaces }) => spaces);
  const refusals = new Map<string, string | undefined>();
  for (const { shape } of declared) refusals.set(shape.name, await judge.refusalOf(state, [shape]));
  for (const shape of rehearsal?.spaces ?? [])
    refusals.set(shape.name, refusals.get(shape.name) ?? judge.whyTooEarly(state, [shape]));
  const plan = {
    ...{ replicaSet: name, state, memory, known, pending, rehearsal, refusals, next: declared },
    disk,
    hasTotals: deployment.hasTotals === true,
    running: running.flatMap(({ spaces }) => spaces),
  };
  const rejected = (rehearsal?.unenforced ?? []).filter(
    (index) => !indexes.some((stored) => isStoredIn(stored, index)),
  );
  return [
    ...spaceFindings(plan),
    ...migrationFindings(plan, rejected),
    ...streamFindings(set, plan),
  ];
}
