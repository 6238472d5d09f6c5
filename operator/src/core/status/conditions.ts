/** Builds Kubernetes status conditions. A condition keeps its `lastTransitionTime` while its status is unchanged. */
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import type { Condition, ConditionType } from '../../api/v1alpha1/conditions.ts';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import type { ReasonName } from '../alarms/reasons.ts';
import { namespaceOf } from '../resources/names.ts';
import { completeCommands } from './commands.ts';

export interface Fact {
  readonly type: ConditionType;
  readonly status: Condition['status'];
  readonly reason: ReasonName;
  readonly message: string;
  /** Gives the condition a new `lastTransitionTime` even if its status is unchanged. */
  readonly isRestarted?: boolean;
}

export interface ConditionContext {
  readonly before: readonly Condition[] | undefined;
  /** The object that gets the conditions. */
  readonly owner: Cluster | ReplicaSet;
  readonly nowMs: number;
}

/** This is the limit of the CRD. */
export const MESSAGE_LENGTH_MAX = 4096;

/** Cuts out the middle of a long message, because its advice is at the end. */
export function shorten(message: string, length = MESSAGE_LENGTH_MAX): string {
  if (message.length <= length) return message;
  const half = Math.floor((length - ' ... '.length) / 2);
  return `${message.slice(0, half)} ... ${message.slice(-half)}`;
}

export function buildConditions(facts: readonly Fact[], context: ConditionContext): Condition[] {
  const { owner } = context;
  const cluster = owner.kind === 'Cluster' ? owner.metadata.name : owner.spec.clusterName;
  return facts.map((fact) => {
    const before = context.before?.find(({ type }) => type === fact.type);
    const lastTransitionTime =
      before?.status === fact.status && fact.isRestarted !== true
        ? before.lastTransitionTime
        : timeOf(context.nowMs);
    return {
      type: fact.type,
      status: fact.status,
      reason: fact.reason,
      message: shorten(completeCommands(fact.message, namespaceOf(owner), cluster)),
      lastTransitionTime,
      observedGeneration: owner.metadata.generation ?? 0,
    };
  });
}

export function conditionOf(
  { status }: Cluster | ReplicaSet,
  wanted: ConditionType,
): Condition | undefined {
  return status?.conditions?.find(({ type }) => type === wanted);
}

/** Whether the message has this name, and not merely a longer one that begins with it. */
export function mentions({ message }: Condition, name: string): boolean {
  return message
    .split(name)
    .slice(1)
    .some((rest) => !/^[\w-]/.test(rest));
}

/** Reads back a condition that the operator has written. */
export function factOf({ type, status, reason, message }: Condition): Fact {
  return { type: type as ConditionType, status, reason: reason as ReasonName, message };
}

/** Formats a time as a Kubernetes timestamp, which has no fractional seconds. */
export function timeOf(nowMs: number): string {
  return new Date(nowMs).toISOString().replace(/\.\d+Z$/, 'Z');
}
