/** Reports the issues and figures of mutations that span keys. An application without steps has neither. */
import type { RaisedIssue } from '../../contract/issues/issue-codes.ts';
import { type StepTroubles, stepIssues } from './core/step-issues.ts';
import { hasSteps } from './step-catalog.ts';
import type { StepCounters } from './step-host.ts';
import type { StepService } from './step-service.ts';

export interface StepFigures {
  readonly counters: Readonly<StepCounters>;
  /** The age of the oldest lock on this leader, or 0. */
  readonly oldestLockMs: number;
}

/** The instance must have joined a replica set. */
export function issuesOfSteps(
  { host, intents, deliveries }: StepService,
  failover: StepTroubles['failover'],
): readonly RaisedIssue[] {
  if (!host.storage().isWritable) return [];
  const roles = host.roles();
  const role = [...roles.definitions.values()].find(
    (one) => hasSteps([one]) && roles.isEnabled(one.name),
  );
  return stepIssues({
    intents: intents.unsettled(),
    decisions: deliveries.orphaned(),
    role: role?.name,
    failover,
    nowMs: host.clock.monotonicMs(),
  });
}

/** The instance must have joined a replica set. */
export function figuresOfSteps({ host, counters }: StepService): StepFigures | undefined {
  if (!host.storesBuckets()) return undefined;
  // A standby only has copies of its source's locks.
  const holds = host.storage().isWritable && !host.isStandby() ? host.locks().holds() : [];
  if (holds.length === 0 && !hasSteps(host.roles().definitions.values())) return undefined;
  const nowMs = host.clock.wallMs();
  return { counters, oldestLockMs: holds.reduce((ms, { time }) => Math.max(ms, nowMs - time), 0) };
}
