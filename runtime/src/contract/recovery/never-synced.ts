/** Recognizes a member of a replica set that holds no data, for the restore and for the operator. */
import type { InstanceStateName, InstanceStatus } from '../instance-status.ts';

/** In these states an instance has finished reading its own files, so its WAL position says what it holds. */
const RECOVERED_STATES: readonly InstanceStateName[] = [
  'ConnectingFullmesh',
  'BoxConfigured',
  'ConfiguringRoles',
  'RolesConfigured',
  'OperationError',
];

/** Whether the instance has joined, but has never led and has never received anything from a leader. */
export function hasNeverSynced({
  state,
  replicaSet,
}: Pick<InstanceStatus, 'state' | 'replicaSet'>): boolean {
  return (
    RECOVERED_STATES.includes(state) && replicaSet?.position.sequence === 0 && !replicaSet.writable
  );
}
