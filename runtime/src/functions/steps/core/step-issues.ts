/** Describes the intents and decisions that need a person. */
import type { FailoverConfig } from '../../../contract/cluster-config.ts';
import { hasCode, type RaisedIssue, raise } from '../../../contract/issues/issue-codes.ts';
import type { Decision, Hold } from '../../../storage/core/buckets/lock-spaces.ts';

export interface UnsettledIntent {
  readonly hold: Hold;
  /**
   * With `no-verdict`, the home has not answered, which ends when it has a leader again. With `not-applicable`, the mutation
   * has committed, but its writes no longer fit the rows, so a person must decide. So too with `orphaned` (see `losses.ts`).
   */
  readonly kind: 'no-verdict' | 'not-applicable' | 'orphaned';
  readonly reason: string;
  /** When settling first failed in this way, on the monotonic clock. */
  readonly sinceMs: number;
}

export interface OrphanedDecision {
  readonly decision: Decision;
  /** The buckets whose steps may be lost. */
  readonly lost: readonly number[];
}

export interface StepTroubles {
  readonly intents: readonly UnsettledIntent[];
  readonly decisions: readonly OrphanedDecision[];
  /** A role with steps that this leader runs. */
  readonly role: string | undefined;
  readonly failover: Pick<FailoverConfig, 'mode' | 'failover_timeout' | 'fencing_ttl'>;
  readonly nowMs: number;
}

/** A home may be silent for this long after its failover was due. */
const PATIENCE_MS = 30_000;
const NAMED_MAX = 20;
const OTHER_HALVES = 'Other mutations with steps may have lost a half without a trace.';
const SETTLE =
  'Run "tonearm intent list", compare the rows of both sides, and then apply or discard each intent.';

export function stepIssues({
  intents,
  decisions,
  role,
  failover,
  nowMs,
}: StepTroubles): readonly RaisedIssue[] {
  const dueMs = PATIENCE_MS + 1000 * Math.max(failover.failover_timeout, failover.fencing_ttl);
  const ofKind = (kind: UnsettledIntent['kind']) => intents.filter((one) => one.kind === kind);
  const waiting = ofKind('no-verdict').filter(({ sinceMs }) => nowMs - sinceMs >= dueMs);
  const [failed, orphaned] = [ofKind('not-applicable'), ofKind('orphaned')];
  const issues: RaisedIssue[] = [];
  if (waiting.length > 0) {
    const message = `Buckets stay locked, because the home of their mutation does not answer: ${listed(waiting.map(nameOf))}. Bring back the replica set that has the home bucket. "tonearm intent list" shows why it is silent.`;
    issues.push(raise('warning', 'intent-waiting', message));
  }
  if (failed.length > 0) {
    const message = `Buckets stay locked, because the writes of a committed mutation no longer fit their rows: ${listed(failed.map(nameOf))}. ${SETTLE}`;
    issues.push(raise('critical', 'intent-failed', message));
  }
  if (orphaned.length > 0) {
    const message = `Buckets stay locked, because lost writes leave it unknown whether their mutation has committed: ${listed(orphaned.map(nameOf))}. ${OTHER_HALVES} ${SETTLE}`;
    issues.push(raise('critical', 'intent-orphaned', message));
  }
  if (decisions.length > 0) {
    const names = decisions.map(
      ({ decision, lost }) =>
        `${decision.fn} in home bucket ${decision.bucketId} (steps in bucket ${lost.join(', ')})`,
    );
    const message = `Mutations have committed, but their steps may be among lost writes: ${listed(names)}. ${OTHER_HALVES} Run "tonearm intent list", correct the rows, and then forget each decision.`;
    issues.push(raise('critical', 'decision-orphaned', message));
  }
  if (role !== undefined && failover.mode === 'eventual') {
    const message = `Role "${role}" has steps, so mutations that call them fail in failover mode "eventual", where a failover could lose half of one. Switch to mode "stateful" or "raft", or deploy a version without steps.`;
    issues.push(raise('critical', 'steps-unsupported', message));
  }
  return issues;
}

export function reportsLostWrites(issue: RaisedIssue): boolean {
  return hasCode(issue, 'forced-promotion', 'in-sync-expelled', 'lost-tail');
}

/** A loss need not leave any orphan, so its own issue must warn too. */
export function withLostHalves(issue: RaisedIssue): RaisedIssue {
  const message = `${issue.message} Mutations with steps may have lost a half without a trace, and "tonearm intent list" shows those that have left one.`;
  return { ...issue, message };
}

function nameOf({ hold }: UnsettledIntent): string {
  return `bucket ${hold.bucketId} by ${hold.fn} (home bucket ${hold.homeBucket})`;
}

function listed(names: readonly string[]): string {
  const more = names.length > NAMED_MAX ? `, and ${names.length - NAMED_MAX} more` : '';
  return `${names.slice(0, NAMED_MAX).join(', ')}${more}`;
}
