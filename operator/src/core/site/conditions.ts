/** The conditions `ReadOnly` and `Sealed`. Each is present only while the spec or the config asks for that state. */
import { type InstanceStatus, isReadOnly, sealOf } from '@tonearm/runtime/contract';
import { archiveCondition } from '../backup/archive-condition.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import type { Fact } from '../status/conditions.ts';
import { isSettled, readTopology } from '../topology.ts';
import { type Reason, type Verdict, wait } from '../verdict.ts';
import { wantsReadOnly, whyReadOnlyWaits } from './read-only.ts';

const UNKNOWN = {
  status: 'Unknown',
  reason: 'ConfigUnknown',
  message: 'No instance has reported the config of the cluster.',
} as const;

export function accessConditions(snapshot: ClusterSnapshot): readonly Fact[] {
  if (!wantsReadOnly(snapshot) && !isReadOnly(snapshot.config?.sections)) return [];
  const seal = sealOf(snapshot.config?.sections)?.name ?? snapshot.cluster.spec.seal;
  return [readOnly(snapshot), ...(seal === undefined ? [] : [sealed(snapshot, seal)])];
}

/** Keeps the Cluster from counting as up to date until it rejects writes and its seal is complete. */
export function awaitReadOnly(snapshot: ClusterSnapshot): readonly Verdict[] {
  if (!wantsReadOnly(snapshot) || whyReadOnlyWaits(snapshot) !== undefined) return [];
  const open = accessConditions(snapshot).find(({ status }) => status === 'False');
  return open === undefined ? [] : [wait(open.reason, open.message)];
}

function readOnly(snapshot: ClusterSnapshot): Fact {
  const type = 'ReadOnly';
  if (snapshot.config === undefined) return { type, ...UNKNOWN };
  const why = whyWritable(snapshot);
  if (why !== undefined) return { type, status: 'False', ...why };
  return { type, status: 'True', reason: 'ReadOnly', message: 'The cluster rejects writes.' };
}

function whyWritable(snapshot: ClusterSnapshot): Reason | undefined {
  const obstacle = whyReadOnlyWaits(snapshot);
  if (obstacle?.reason === 'ReadOnlyUnsupported') return obstacle;
  if (isReadOnly(snapshot.config?.sections) && isSettled(snapshot)) return undefined;
  const message = 'Not all instances are known to reject writes yet.';
  return obstacle ?? { reason: 'ChangingAccess', message };
}

function sealed(snapshot: ClusterSnapshot, seal: string): Fact {
  const type = 'Sealed';
  if (snapshot.config === undefined) return { type, ...UNKNOWN };
  const why = whyWritable(snapshot) ?? whyUnsealed(snapshot, seal);
  if (why !== undefined) return { type, status: 'False', ...why };
  const message = `The archive has the last write. Another cluster can take over with spec.bootstrap.restore.seal: ${seal}.`;
  return { type, status: 'True', reason: 'Sealed', message };
}

function whyUnsealed(snapshot: ClusterSnapshot, seal: string): Reason | undefined {
  const reason = 'Sealing';
  const [archived] = archiveCondition(snapshot);
  if (archived?.status !== 'True')
    return { reason, message: archived?.message ?? 'The WAL is not being archived.' };
  const statuses = snapshot.instances.flatMap((instance) => statusOf(instance) ?? []);
  // A leader reports no seal field if its replica set has no data, as is usual for routers.
  const hasSealed = ({ replicaSet, archive }: InstanceStatus, uuid: string): boolean =>
    replicaSet?.uuid === uuid &&
    replicaSet.writable &&
    (archive?.seal === undefined || archive.seal === seal);
  const open = Object.entries(readTopology(snapshot.config).replicasets).find(
    ([uuid]) => !statuses.some((status) => hasSealed(status, uuid)),
  );
  return (
    open && { reason, message: `Replica set ${open[1].alias} has not archived its last write yet.` }
  );
}
