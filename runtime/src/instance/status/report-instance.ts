/** Builds the report that this instance returns for admin queries. */
import path from 'node:path';
import type { InstanceReport } from '../../admin/cluster/core/instance-report.ts';
import type { InstanceStatus } from '../../contract/instance-status.ts';
import type { Routers } from '../wiring/application/routers.ts';
import type { InstanceContext } from '../wiring/context.ts';
import type { ReplicaSetServices } from '../wiring/replica-set/replica-set-services.ts';

interface Needs {
  readonly routers: Routers;
  readonly replicaSet: ReplicaSetServices | undefined;
  status(): Promise<InstanceStatus>;
}

export async function reportInstance(
  context: InstanceContext,
  instance: Needs,
): Promise<InstanceReport> {
  const { settings } = context;
  const { machine } = context.platform;
  const { routes } = instance.routers.buckets;
  const storage = instance.replicaSet?.storage.figures();
  const status = await instance.status();
  const details = {
    appName: settings.appName,
    pid: machine.pid,
    uptimeSeconds: machine.stats().uptimeSeconds,
    nodeVersion: machine.nodeVersion,
    workdir: path.resolve(settings.workdir),
    httpHost: settings.httpHost,
    httpPort: settings.httpPort,
    walMode: settings.logMode,
    memtxMemory: settings.memoryBytes,
    allocatedBytes: storage?.memoryUsedBytes ?? 0,
    routes: routes.groups.map((group) => ({
      group,
      unknown: routes.of(group)?.unknownCount ?? 0,
      owners: Object.fromEntries(routes.of(group)?.owners() ?? []),
    })),
  };
  return { status, details };
}

/**
 * Removes the gossip member list from a report. The caller has its own list, and collecting one from every instance
 * would grow with the square of the cluster size.
 */
export function withoutMembership(report: InstanceReport): InstanceReport {
  return { ...report, status: { ...report.status, membership: [] } };
}
