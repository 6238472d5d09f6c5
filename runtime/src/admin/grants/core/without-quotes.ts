/**
 * Removes the texts that may quote rows or keys from what a caller with grants sees of the cluster's state.
 *
 * The error of a role, a migration or an index build can quote any row, and then travels through statuses, issues, events
 * and the operator's conditions. Nothing says which space it is from, so every caller with grants gets `HIDDEN` instead.
 * Issues and events keep their text only if they are listed here, so that a new kind starts out hidden.
 */
import type { ClusterEvent } from '../../../contract/admin/events.ts';
import type { OperatorStatus } from '../../../contract/admin/operator-status.ts';
import type { InstanceStatus, Issue } from '../../../contract/instance-status.ts';
import { hasCode, hasTopic } from '../../../contract/issues/issue-codes.ts';
import { type ClusterView, viewCluster } from '../../cluster/core/cluster-view.ts';
import type { InstanceReport } from '../../cluster/core/instance-report.ts';

export const HIDDEN = 'The details may quote rows, so logins with grants do not see them.';

/** Replaces a text, and keeps the absence of one. */
export function hidden<T extends string | null | undefined>(text: T): T | string {
  return typeof text === 'string' && text !== '' ? HIDDEN : text;
}

function isPlainIssue(issue: Issue): boolean {
  // Without a code, an issue could be a role's, which may choose any topic.
  if (issue.code === undefined) return false;
  return (
    hasTopic(
      issue,
      'backup-key',
      'backup-retention',
      'wal-archive-failing',
      'wal-archive-gap',
      'wal-archive-no-backup',
    ) ||
    hasTopic(issue, 'buckets-do-not-fit', 'capacity', 'disk-latency', 'memory', 'overload') ||
    hasTopic(issue, 'clock', 'config_behind', 'config_locked', 'identity', 'security', 'stalled') ||
    hasTopic(
      issue,
      'failover',
      'forced-promotion',
      'leader-unreachable',
      'state-provider',
      'superseded',
    ) ||
    hasTopic(issue, 'peer-not-in-sync', 'peer-silent', 'too-few-copies', 'unhealthy_replicasets') ||
    hasTopic(
      issue,
      'copies-differ',
      'damaged-file',
      'lost-rows',
      'snapshot-failed',
      'unsaved-rows',
    ) ||
    hasTopic(issue, 'disabled', 'jobs', 'steps', 'synchronous-spaces') ||
    hasCode(
      issue,
      'buckets-miscounted',
      'not-bootstrapped',
      'rebalancing-paused',
      'spaces-stranded',
    ) ||
    hasCode(issue, 'merge-conflicts', 'merge-wal-large', 'migration-unknown', 'reference-large') ||
    hasCode(issue, 'space-abandoned', 'space-changing', 'streams-paused') ||
    hasCode(issue, 'standby-key-missing', 'standby-unnoticed')
  );
}

export function issueWithoutQuotes<T extends Issue>(issue: T): T {
  if (isPlainIssue(issue)) return issue;
  const { code = 'unknown', details } = issue;
  return {
    ...issue,
    // A role may build its topic from a row as well.
    ...(hasCode(issue, 'role-reported') && { topic: 'role' }),
    message: `There is an issue of the kind "${code}". ${HIDDEN}`,
    ...(details?.cause !== undefined && { details: { ...details, cause: HIDDEN } }),
  };
}

export function statusWithoutQuotes(status: InstanceStatus): InstanceStatus {
  const { replicaSet: set, migration, repair, standby } = status;
  return {
    ...status,
    error: hidden(status.error),
    issues: status.issues.map(issueWithoutQuotes),
    replicaSet: set && {
      ...set,
      buckets: { ...set.buckets, moves: set.buckets.moves.map(withoutError) },
    },
    rebalancers: status.rebalancers.map(rebalancerWithoutQuotes),
    ...(migration && { migration: withoutError(migration) }),
    ...(repair && { repair: { ...repair, message: HIDDEN } }),
    ...(standby &&
      standby.state !== 'following' && {
        standby: { ...standby, message: HIDDEN, promotion: hidden(standby.promotion) },
      }),
  };
}

export function withoutError<T extends { readonly error?: string | null | undefined }>(item: T): T {
  return item.error == null ? item : { ...item, error: HIDDEN };
}

export function rebalancerWithoutQuotes<T extends { readonly lastError: string | null }>(
  view: T,
): T {
  return { ...view, lastError: hidden(view.lastError) };
}

export function reportWithoutQuotes(report: InstanceReport): InstanceReport {
  return { ...report, status: statusWithoutQuotes(report.status) };
}

export function viewWithoutQuotes({ topology, senders, own, reports }: ClusterView): ClusterView {
  return viewCluster({
    topology,
    senders,
    own: reportWithoutQuotes(own),
    reports: new Map([...reports].map(([uuid, report]) => [uuid, reportWithoutQuotes(report)])),
  });
}

/** A condition that reports trouble or progress passes on what the instances say. Its reason is one word, and stays. */
export function operatorWithoutQuotes({ rollout, ...status }: OperatorStatus): OperatorStatus {
  const conditions = status.conditions.map((one) => {
    const isCalm =
      one.status === (['Degraded', 'Progressing'].includes(one.type) ? 'False' : 'True');
    return isCalm ? one : { ...one, message: `${one.reason}. ${HIDDEN}` };
  });
  const rolledBack = rollout?.rolledBack && { rolledBack: { message: HIDDEN } };
  return { ...status, conditions, ...(rollout && { rollout: { ...rollout, ...rolledBack } }) };
}

const PLAIN_EVENT =
  /^((config|leader|rebalance|vshard)\..*|instance\.(down|restarted|joined|expelled|disabled|enabled)|role\.recovered|rollout\.(started|finished)|repair\.(aside-deleted|copies-.*|file.*|finished|promises|put-back))$/;
/**
 * The other details repeat the input of an action. `keyHash` must stay out too: a caller could learn a key's hash from
 * their own call, and then follow that key through other spaces.
 */
const PLAIN_ACTION_DETAILS = [
  ...['action', 'outcome', 'operation', 'via', 'calledBy'],
  ...['space', 'function', 'stream', 'count', 'since'],
];

export function eventWithoutQuotes(event: ClusterEvent): ClusterEvent {
  if (PLAIN_EVENT.test(event.kind)) return event;
  if (event.kind !== 'admin.action' && event.kind !== 'admin.read')
    return { ...event, message: HIDDEN, details: {} };
  const all = Object.entries(event.details);
  const kept = all.filter(([name]) => PLAIN_ACTION_DETAILS.includes(name));
  const note = kept.length < all.length && { withheld: HIDDEN };
  return { ...event, details: { ...Object.fromEntries(kept), ...note } };
}
