/**
 * The role that applies the cluster's schema and runs migrations. Its config section is `schema`, which is a map or a
 * YAML string. It runs on every instance and starts first, so the schema and the data are up to date by the time that
 * the other roles start.
 *
 * Its `rpc` functions implement Tarantool's ddl module, such as `ddl.get_schema`, for clients of the binary protocol.
 * As in that module, a rejected request returns `nil` and a message instead of raising an error.
 */

import { topologyOf, vshardGroupsOf } from '../config/core/read-sections.ts';
import type { ClusterConfig } from '../contract/cluster-config.ts';
import type { Json } from '../contract/json.ts';
import type { CrudSpace } from '../crud/core/crud-space.ts';
import { ClusterError } from '../foundation/errors.ts';
import { ReturnedValues } from '../net/core/iproto/call-result.ts';
import { type AnyRole, defineRole } from '../roles/api/define-role.ts';
import { keyWarner } from '../roles/unknown-keys.ts';
import { type ClusterSchema, SCHEMA_SECTION } from '../schema/ddl/cluster-schema.ts';
import {
  bucketOfGivenKey,
  readSchemaSection,
  type SchemaService,
} from '../schema/ddl/schema-service.ts';
import type { MigrationService } from '../schema/migrations/migration-service.ts';
import type { DeclaredSpaces } from '../schema/spaces/declared-spaces.ts';
import type { SchemaPeers } from '../schema/spaces/schema-peers.ts';

export const DDL_MANAGER = 'ddl-manager';

export interface DdlManagerOptions {
  /** Returns undefined until the instance has joined a replica set. */
  readonly schema: () => SchemaService | undefined;
  readonly migrations: () => MigrationService | undefined;
  readonly peers?: () => Pick<SchemaPeers, 'inherit'> | undefined;
  readonly declared?: () => Pick<DeclaredSpaces, 'prepare'> | undefined;
  /** Returns why a follower cannot take over with its migrations. The role then fails, which stops a rollout. */
  readonly refusal?: () => string | undefined;
  readonly markDeclared?: () => Promise<void>;
  readonly clusterSchema: ClusterSchema;
  readonly config: () => Pick<ClusterConfig, 'sections'> | undefined;
  /**
   * Fetches the sharded spaces from the storages of a group. With `cached`, it reuses an earlier result if there is
   * one.
   */
  readonly shardedSpaces: (group: string, cached: boolean) => Promise<readonly CrudSpace[]>;
}

interface RemoteSpace extends CrudSpace {
  readonly bucketCount: number;
}

export function ddlManager(options: DdlManagerOptions): AnyRole {
  const { schema, migrations, clusterSchema, config } = options;
  let warn: ReturnType<typeof keyWarner> | undefined;
  return defineRole<Json | undefined>({
    name: DDL_MANAGER,
    section: SCHEMA_SECTION,
    permanent: true,
    async validateConfig(next, previous) {
      const service = schema();
      if (service === undefined) readSchemaSection(next);
      else await service.validate(next, previous);
    },
    async applyConfig({ signal, logger }, section, { isLeader }) {
      if (!isLeader) {
        follow(options);
        return;
      }
      await options.peers?.()?.inherit();
      await migrations()?.prepare();
      const wanted = readSchemaSection(section);
      warn ??= keyWarner(logger);
      warn(wanted.spaces.flatMap(({ warnings }) => warnings));
      await schema()?.apply(wanted);
      await options.declared?.()?.prepare();
      await migrations()?.apply(signal);
      await options.markDeclared?.();
    },
    rpc: {
      get_schema: async () => schema()?.describe(await remoteSpaces(options, false)),
      check_schema: (_context, wanted: unknown) =>
        errorAsValue(async () => {
          await clusterSchema.check(wanted);
          return true;
        }),
      set_schema: (_context, wanted: unknown) =>
        errorAsValue(async () => {
          await clusterSchema.apply(wanted);
          return true;
        }),
      bucket_id: ({ instance }, space: unknown, key: unknown) =>
        errorAsValue(async () => {
          const named = ({ definition }: CrudSpace): boolean => definition.name === space;
          const remote =
            (await remoteSpaces(options, true)).find(named) ??
            (await remoteSpaces(options, false)).find(named);
          if (remote !== undefined) return bucketOfGivenKey(remote, key, remote.bucketCount);
          const own = topologyOf(config()).replicasets[instance.replicaSetUuid];
          const group = vshardGroupsOf(config())[own?.vshard_group ?? ''];
          return schema()?.bucketId(space, key, group?.bucket_count ?? 0);
        }),
    },
  });
}

function follow({ migrations, refusal }: DdlManagerOptions): void {
  migrations()?.stop();
  const message = refusal?.();
  if (message !== undefined) throw new ClusterError('SCHEMA_CONFLICT', { message });
}

/**
 * Fetches the definitions of the sharded spaces from the storages. Clients request the schema from a router, which does
 * not store those spaces itself. If the storages do not respond, the last known definitions are returned.
 */
async function remoteSpaces(
  { config, shardedSpaces }: DdlManagerOptions,
  cached: boolean,
): Promise<readonly RemoteSpace[]> {
  const groups = Object.entries(vshardGroupsOf(config())).filter(([, group]) => group.bootstrapped);
  const found = groups.map(async ([name, { bucket_count: bucketCount }]) => {
    const spaces = await shardedSpaces(name, cached).catch((error: unknown) => {
      if (cached) throw error;
      return shardedSpaces(name, true);
    });
    return spaces.map((space) => ({ ...space, bucketCount }));
  });
  return (await Promise.all(found)).flat();
}

async function errorAsValue(work: () => Promise<unknown>): Promise<unknown> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return new ReturnedValues(null, error.message);
  }
}
