/**
 * Describes a cluster's startup stage in words that a newcomer understands. These functions are pure.
 *
 * The reasons in the Cluster's status conditions change several times a second during a start, which is too often to
 * print. A stage changes only at a milestone that means something to the user.
 */
import { listAt, textAt, valueAt } from '../embedded/api/json.ts';

export interface ClusterStage {
  readonly kind: 'refused' | 'planned' | 'starting' | 'joined' | 'ready' | 'hibernated';
  readonly text: string;
}

export interface StageFacts {
  /** The Cluster object. */
  readonly cluster: unknown;
  readonly hasPods: boolean;
  /**
   * Whether the Cluster's status is left over from an earlier `tonearm up`. This is true until all the cluster's
   * instances have started again.
   */
  readonly isStale: boolean;
}

export function stageOf({ cluster, hasPods, isStale }: StageFacts): ClusterStage {
  if (isTrue(cluster, 'Hibernated') && valueAt(cluster, 'spec', 'hibernate') === true)
    return { kind: 'hibernated', text: conditionText(cluster, 'Hibernated', 'message') };
  if (isStale)
    return { kind: 'starting', text: 'restarting the instances with their existing data' };
  if (isServing(cluster)) {
    const served = isTrue(cluster, 'ReadOnly') ? 'reads, and rejects writes' : 'reads and writes';
    const except = hasLocks(cluster) ? ', but some buckets are locked' : '';
    return { kind: 'ready', text: `ready: it serves ${served}${except}` };
  }
  const refusal = refusalOf(cluster);
  if (refusal !== '') return { kind: 'refused', text: refusal };
  if (isTrue(cluster, 'Bootstrapped')) {
    return { kind: 'joined', text: 'the instances have joined and are choosing their leaders' };
  }
  if (!hasPods) return { kind: 'planned', text: 'the operator is reading the manifest' };
  return { kind: 'starting', text: 'starting the instances, each in its own process' };
}

/**
 * A cluster that its standby has replaced is never `Ready` again, but its data can still be read. One with locked
 * buckets must run, so that a person can unlock them.
 */
function isServing(cluster: unknown): boolean {
  const isSuperseded = conditionText(cluster, 'Ready', 'reason') === 'Superseded';
  return (isTrue(cluster, 'Ready') || isSuperseded || hasLocks(cluster)) && !isBroken(cluster);
}

function hasLocks(cluster: unknown): boolean {
  return conditionText(cluster, 'Ready', 'reason') === 'BucketsLocked';
}

/** Returns why the spec was rejected, or an empty string if it is valid. */
export function refusalOf(cluster: unknown): string {
  const isRefused = conditionText(cluster, 'SpecValid', 'status') === 'False';
  return isRefused ? conditionText(cluster, 'SpecValid', 'message') : '';
}

export function hasEarlierBackups(cluster: unknown): boolean {
  return conditionText(cluster, 'SpecValid', 'reason') === 'BackupsExist';
}

/** Returns the operator's message about why the cluster is degraded or not ready. */
export function obstacleOf(cluster: unknown): string {
  // The condition `Degraded` is preferred, because its message gives the cause, while `Ready` gives only the symptom.
  if (isTrue(cluster, 'Degraded')) return conditionText(cluster, 'Degraded', 'message');
  if (isTrue(cluster, 'Hibernated')) return '';
  return isTrue(cluster, 'Ready') ? '' : conditionText(cluster, 'Ready', 'message');
}

/** Returns the messages of all conditions that are not in their healthy state. */
export function openMattersOf(cluster: unknown): readonly string[] {
  const wanted = { Ready: 'True', UpToDate: 'True', SpecValid: 'True', Degraded: 'False' };
  const messages = Object.entries(wanted)
    .filter(([type, status]) => ![status, ''].includes(conditionText(cluster, type, 'status')))
    .map(([type]) => conditionText(cluster, type, 'message'));
  // `Degraded` lists several problems, and another condition may repeat one of them.
  const isRepeated = (message: string): boolean =>
    messages.some((other) => other !== message && other.includes(message));
  return [...new Set(messages)].filter((message) => !isRepeated(message));
}

/** Whether the cluster serves, and nothing is open but a change that the operator is making. */
export function isOnlyChanging(cluster: unknown): boolean {
  const holds = (type: string): boolean => isTrue(cluster, type);
  return ['Ready', 'SpecValid', 'Progressing'].every(holds) && !['Degraded', 'Stalled'].some(holds);
}

/** Returns the warning of an instance that `Degraded` quotes while it is false, or null. */
export function warningOf(cluster: unknown): string | null {
  const message = conditionText(cluster, 'Degraded', 'message');
  return !isTrue(cluster, 'Degraded') && /^Instance \S+: /.test(message) ? message : null;
}

/** Whether every pod is ready and its process started at or after `began`, an ISO 8601 time in whole seconds. */
export function allRunSince(pods: readonly unknown[], began: string): boolean {
  const containers = pods.map((pod) => listAt(pod, 'status', 'containerStatuses'));
  return containers.every(
    (statuses) =>
      statuses.length > 0 &&
      statuses.every(
        (status) =>
          valueAt(status, 'ready') === true &&
          textAt(status, 'state', 'running', 'startedAt') >= began,
      ),
  );
}

/** Whether an instance is in an error state, usually because a role has failed. */
export function isBroken(cluster: unknown): boolean {
  return conditionText(cluster, 'Degraded', 'reason') === 'InstanceBroken';
}

export function isBootstrapped(cluster: unknown): boolean {
  return isTrue(cluster, 'Bootstrapped');
}

function isTrue(cluster: unknown, type: string): boolean {
  return conditionText(cluster, type, 'status') === 'True';
}

function conditionText(
  cluster: unknown,
  type: string,
  field: 'status' | 'reason' | 'message',
): string {
  const conditions = listAt(cluster, 'status', 'conditions');
  return textAt(
    conditions.find((condition) => textAt(condition, 'type') === type),
    field,
  );
}
