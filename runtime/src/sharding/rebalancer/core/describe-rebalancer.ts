/** Builds the status of a vshard group's rebalancer, and the issues (warnings for administrators) that it reports. */
import type { VshardGroup } from '../../../contract/cluster-config.ts';
import { type RaisedIssue, raise } from '../../../contract/issues/issue-codes.ts';
import type { PlannedMove, RebalancerView } from '../../../contract/sharding.ts';
import type { Capabilities } from '../../../contract/shared-capabilities.ts';
import type { Balance } from '../../../contract/vshard-options.ts';
import { type Miscount, type RebalanceDecision, tellBlockers } from './decide-rebalance.ts';
import type { Blocker } from './find-blockers.ts';
import { type RebalanceProgress, secondsLeft } from './rebalance-progress.ts';

/** The state that an instance keeps while it is a group's rebalancer. */
export interface RebalancerWork {
  readonly name: string;
  /**
   * The most recent decision, or undefined before the first. It stays unchanged while the rebalancer waits for the
   * reported bucket counts to add up.
   */
  readonly decision: RebalanceDecision | undefined;
  /** The version of the config on which the decision is based. */
  readonly configVersion: number;
  readonly progress: RebalanceProgress;
  /** While the rebalancer is paused or off, the replica sets that it has already told to stop sending buckets. */
  readonly atRest: readonly string[];
  readonly lastError: string | null;
  readonly miscount: KnownMiscount | undefined;
  /** Since when the decisions have had a blocker of each kind without interruption. */
  readonly blockedSinceMs: Readonly<Partial<Record<Blocker['kind'], number>>>;
  /** Since when every decision has found the load skewed. */
  readonly skewedSinceMs: number | undefined;
  /** When the config last changed, or a skew last started moves. The buckets that have moved since stay where they are. */
  readonly begunMs: number;
  /** When a decision last used the costs of the buckets. */
  readonly costedMs: number;
  /** True while the next decision waits for a leader to measure its buckets. */
  readonly isMeasuring: boolean;
  /** The moves that the sources have been told to make. */
  readonly moves: readonly PlannedMove[];
}

export interface KnownMiscount extends Miscount {
  readonly sinceMs: number;
  /** True if the reported bucket counts have been wrong for longer than `patienceMs`, so the error is not transient. */
  readonly isLasting: boolean;
  /** Describes the lost and duplicated buckets. It is empty until they have been identified. */
  readonly strays: string;
}

/** Rebalancing is reported as stuck after this long without progress. A transfer normally takes about a second. */
const STUCK_MS = 60_000;

/**
 * A blocker becomes an issue after this long. A shorter one is normal while the members of a new replica set catch up,
 * or while freed memory is compacted.
 */
const BLOCKED_MS = 5000;

const BLOCKER_ISSUES = [
  {
    kind: 'memory',
    code: 'buckets-do-not-fit',
    advice:
      'It continues once they fit: delete rows, raise the memory limit, add a replica set, or restore the previous count or weights.',
  },
  {
    kind: 'disk',
    code: 'buckets-do-not-fit',
    advice:
      'It continues once they fit: delete rows, enlarge the volumes, add a replica set, or restore the previous count or weights.',
  },
  {
    kind: 'copies',
    code: 'too-few-copies',
    advice:
      'It continues once the members are in sync: start the missing ones, or remove those that are permanently lost.',
  },
] as const;

export function noteBlockers(
  before: RebalancerWork['blockedSinceMs'],
  decision: RebalanceDecision | undefined,
  nowMs: number,
): RebalancerWork['blockedSinceMs'] {
  const { blockers = [] } = decision ?? {};
  return Object.fromEntries(blockers.map(({ kind }) => [kind, before[kind] ?? nowMs]));
}

export function noteSkew(
  sinceMs: number | undefined,
  decision: RebalanceDecision | undefined,
  nowMs: number,
): number | undefined {
  return decision?.isSkewed === true ? (sinceMs ?? nowMs) : undefined;
}

function issuesOfBlockers(work: RebalancerWork, nowMs: number): readonly RaisedIssue[] {
  return BLOCKER_ISSUES.flatMap(({ kind, code, advice }) => {
    if (nowMs - (work.blockedSinceMs[kind] ?? nowMs) < BLOCKED_MS) return [];
    const why = tellBlockers(work.decision?.blockers.filter((one) => one.kind === kind) ?? []);
    const message = `Rebalancing of group "${work.name}" cannot finish: ${why}. ${advice}`;
    return [raise('warning', code, message, { group: work.name })];
  });
}

export function pauseOf(group: VshardGroup): 'paused' | 'off' | undefined {
  if (group.rebalancer_mode === 'off') return 'off';
  return group.rebalancer_paused === true ? 'paused' : undefined;
}

/** Returns what a group evens out. Beside an instance of 0.6.0, which may become a leader at any time, that is the counts. */
export function balanceOf(
  group: VshardGroup,
  capabilities: Pick<Capabilities, 'isKnownToLack'>,
): Balance {
  if (capabilities.isKnownToLack('bucket-costs')) return 'buckets';
  return group.rebalancer_balance ?? 'size';
}

export function describeWork(work: RebalancerWork, group: VshardGroup): RebalancerView {
  const { name, decision, progress, lastError, configVersion } = work;
  const { moved, bytes, left } = progress;
  return {
    group: name,
    moved,
    bytes,
    left,
    lastError,
    configVersion,
    ...describeState(work, group),
    secondsLeft: secondsLeft(progress),
    plan: [...work.moves],
    ...(decision?.cause && { cause: decision.cause }),
    ...(decision?.byCosts && { byCosts: decision.byCosts }),
  };
}

function describeState(
  { decision, miscount, isMeasuring }: RebalancerWork,
  group: VshardGroup,
): Pick<RebalancerView, 'state' | 'reason'> {
  const pause = pauseOf(group);
  if (pause === 'paused') return { state: pause, reason: 'rebalancer_paused is true' };
  if (pause === 'off') return { state: pause, reason: 'rebalancer_mode is "off"' };
  // A wrong bucket count takes priority in the status, even though the existing buckets are still being balanced.
  if (miscount !== undefined && (miscount.isLasting || decision === undefined)) {
    const reason = `counts ${miscount.counted} buckets instead of ${group.bucket_count}`;
    return { state: 'waiting', reason };
  }
  if (decision !== undefined) return { state: decision.state, reason: decision.reason };
  if (isMeasuring) return { state: 'waiting', reason: 'waits for the buckets to be measured' };
  return { state: 'moving', reason: 'buckets are moving' };
}

export function issuesOfWork(
  work: RebalancerWork,
  group: VshardGroup,
  nowMs: number,
): readonly RaisedIssue[] {
  const { name, decision, progress, lastError, miscount } = work;
  const blocked = issuesOfBlockers(work, nowMs);
  const isExplained = blocked.length > 0 && decision?.state === 'waiting';
  const issues = [...blocked];
  if (miscount?.isLasting === true) {
    const message = `The replica sets of group "${name}" have ${miscount.counted} buckets instead of ${group.bucket_count}. ${miscount.strays}`;
    issues.push(raise('critical', 'buckets-miscounted', message.trim(), { group: name }));
  }
  if (pauseOf(group) === 'paused') {
    const message = `The buckets of group "${name}" are not kept balanced: "tonearm rebalance resume" ends the pause.`;
    issues.push(raise('warning', 'rebalancing-paused', message, { group: name }));
  } else if (!isExplained && progress.left > 0 && nowMs - progress.changedMs >= STUCK_MS) {
    const cause = (lastError ?? decision?.reason ?? '').replace(/\.$/, '');
    const message = `${progress.left} buckets of group "${name}" need to move, but none has moved for ${Math.floor((nowMs - progress.changedMs) / 1000)} seconds: ${cause}.`;
    issues.push(raise('warning', 'rebalancing-stalled', message, { group: name, cause }));
  }
  return issues;
}
