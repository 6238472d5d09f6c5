/**
 * Keeps the schema of the cluster, on every instance: its section is `schema`, a map or a text of YAML. It is the
 * first role, so others find spaces and rows as their code wants them.
 *
 * Its functions are what clients of Tarantool's ddl module call over the binary port, as `ddl.get_schema`. What they
 * refuse is a second value there, no error.
 */

import { topologyOf, vshardGroupsOf } from '../config/core/read-sections.ts';
import type { ClusterConfig } from '../contract/cluster-config.ts';
import type { Json } from '../contract/json.ts';
import { ClusterError } from '../foundation/errors.ts';
import { ReturnedValues } from '../net/core/iproto/call-result.ts';
import { type AnyRole, defineRole } from '../roles/api/define-role.ts';
import { type ClusterSchema, SCHEMA_SECTION } from '../schema/ddl/cluster-schema.ts';
import { readSchemaSection, type SchemaService } from '../schema/ddl/schema-service.ts';
import type { MigrationService } from '../schema/migrations/migration-service.ts';

export const DDL_MANAGER = 'ddl-manager';

export interface DdlManagerOptions {
  /** Undefined before the instance has joined a replica set. */
  readonly schema: () => SchemaService | undefined;
  readonly migrations: () => MigrationService | undefined;
  readonly clusterSchema: ClusterSchema;
  readonly config: () => Pick<ClusterConfig, 'sections'> | undefined;
}

export function ddlManager(options: DdlManagerOptions): AnyRole {
  const { schema, migrations, clusterSchema, config } = options;
  return defineRole<Json | undefined>({
    name: DDL_MANAGER,
    section: SCHEMA_SECTION,
    permanent: true,
    async validateConfig(next, previous) {
      const service = schema();
      if (service === undefined) readSchemaSection(next);
      else await service.validate(next, previous);
    },
    async applyConfig({ signal }, section, { isLeader }) {
      if (!isLeader) {
        migrations()?.stop();
        return;
      }
      await migrations()?.prepare();
      await schema()?.apply(readSchemaSection(section));
      await migrations()?.apply(signal);
    },
    rpc: {
      get_schema: () => schema()?.describe(),
      check_schema: (_context, wanted: unknown) =>
        toldAsValue(async () => {
          await clusterSchema.check(wanted);
          return true;
        }),
      set_schema: (_context, wanted: unknown) =>
        toldAsValue(async () => {
          await clusterSchema.apply(wanted);
          return true;
        }),
      bucket_id: ({ instance }, space: unknown, key: unknown) =>
        toldAsValue(async () => {
          const own = topologyOf(config()).replicasets[instance.replicaSetUuid];
          const group = vshardGroupsOf(config())[own?.vshard_group ?? ''];
          return schema()?.bucketId(space, key, group?.bucket_count ?? 0);
        }),
    },
  });
}

async function toldAsValue(work: () => Promise<unknown>): Promise<unknown> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    return new ReturnedValues(null, error.message);
  }
}
