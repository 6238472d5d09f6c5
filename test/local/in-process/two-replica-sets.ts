/** Starts two replica sets of one instance each in this process. Both store half of the buckets, and both route. */
import type { AnyRole } from '../../../runtime/src/roles/api/define-role.ts';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { OneInstance } from '../../../runtime/src/testing/one-instance.ts';

export const BUCKETS = 300;

export async function startTwoReplicaSets(
  application: readonly AnyRole[],
  enabled: readonly string[],
): Promise<readonly [OneInstance, OneInstance]> {
  const start = (): Promise<OneInstance> => OneInstance.unconfigured(application, {});
  const instances = [await start(), await start()] as const;
  const servers: Record<string, object> = {};
  const replicasets: Record<string, object> = {};
  const assignment: object[] = [];
  for (const [at, instance] of instances.entries()) {
    const alias = 'ab'.charAt(at);
    const { uuid } = await instance.status();
    const replicaset_uuid = `00000000-0000-4000-8000-00000000${alias}000`;
    const addresses = { uri: `127.0.0.1:${instance.port}`, http_uri: new URL(instance.url).host };
    servers[uuid] = { ...addresses, alias, replicaset_uuid };
    const roles = ['crud-storage', 'crud-router', ...enabled];
    replicasets[replicaset_uuid] = { alias, roles, weight: 1, failover_priority: [uuid] };
    const half = BUCKETS / 2;
    assignment.push({ replicaset_uuid, first: at * half + 1, last: (at + 1) * half });
  }
  const topology = { servers, replicasets, failover: { mode: 'disabled' } };
  const group = { bucket_count: BUCKETS, bootstrapped: true, assignment };
  bodyOf(await instances[1].patch({ topology, vshard_groups: { default: group } }));
  for (const instance of instances) await instance.comesTo('RolesConfigured');
  return instances;
}
