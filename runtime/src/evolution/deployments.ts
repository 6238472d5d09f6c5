/** Collects what every replica set runs and stores, which is what `tonearm check` compares new code with. */

import { askLeader, type Leaders } from '../failover/ask-leader.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { StoredJobs } from '../jobs/core/compare-jobs.ts';
import { EMPTY, type PeerMethods } from '../net/peer-method.ts';
import { PeerError } from '../net/peers.ts';
import type { RoleDefinition } from '../roles/api/define-role.ts';
import { readMemoryFigures } from '../schema/migrations/core/memory-fit.ts';
import { readSchemaState } from '../schema/spaces/core/schema-state.ts';
import type { BucketStorage } from '../sharding/buckets/bucket-storage.ts';
import { type Deployment, deploymentSchema } from './core/deployment.ts';
import { describeRole } from './describe-role.ts';

export const evolutionMethods = {
  describe: { name: 'evolution.describe', input: EMPTY, output: deploymentSchema },
} satisfies PeerMethods;

/** A leader reads all of its jobs to count them. */
const LIMIT_MS = 50_000;

export interface ClusterDeployments {
  readonly replicaSets: readonly {
    readonly name: string;
    readonly error: string | null;
    readonly deployment: Deployment | null;
  }[];
}

export interface OwnDeployment
  extends Pick<Deployment, 'builtIn' | 'asked' | 'isEventual' | 'hasTotals'> {
  readonly roles: Iterable<RoleDefinition>;
  readonly storage: BucketStorage & { roomForIndexes(): number };
  readonly hasExtendedKeys: boolean;
  readonly countJobs: () => Promise<readonly StoredJobs[]>;
}

export async function describeDeployment({
  roles,
  storage,
  countJobs,
  hasExtendedKeys,
  ...facts
}: OwnDeployment): Promise<Deployment> {
  const { state, memory, rows } = await storage.read((reader) => ({
    state: readSchemaState(reader),
    memory: readMemoryFigures(reader),
    rows: reader
      .spaces()
      .filter(({ engine, indexes }) => engine === 'disk' && indexes.length > 0)
      .map(({ name }) => [name, reader.count(name)] as const),
  }));
  const { sequences: _sequences, ...schema } = state;
  return {
    ...facts,
    hasOlderRuntime: false,
    roles: [...roles].map(describeRole),
    schema,
    memory,
    disk: {
      rows: Object.fromEntries(rows),
      roomBytes: storage.roomForIndexes(),
      hasRowLimit: false,
      hasExtendedKeys,
    },
    jobs: await countJobs(),
  };
}

export async function collectDeployments(leaders: Leaders): Promise<ClusterDeployments> {
  const patient = { ...leaders, timeoutMs: LIMIT_MS };
  const asked = Object.entries(leaders.topology().replicasets).map(
    async ([uuid, { alias: name }]) => {
      try {
        const deployment = await askLeader(patient, uuid, evolutionMethods.describe, {});
        return { name, error: null, deployment };
      } catch (error) {
        leaders.signal?.throwIfAborted();
        if (!(error instanceof PeerError) && !(error instanceof ClusterError)) throw error;
        return { name, error: error.message, deployment: null };
      }
    },
  );
  return { replicaSets: (await Promise.all(asked)).toSorted((a, b) => (a.name < b.name ? -1 : 1)) };
}
