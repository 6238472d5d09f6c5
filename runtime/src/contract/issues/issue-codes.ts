/**
 * The catalogue of the issues that an instance raises. Programs decide by an issue's code and details, and its message
 * is for people.
 *
 * A released code keeps its meaning and its topic, because alerts and scripts depend on both. A reader must tolerate a
 * code that it does not know, which a newer instance may send. List a new code in docs/reference/issues.md.
 */
import type { Issue } from './issue.ts';

/** The codes of each topic. */
export const ISSUE_CODES = {
  'backup-key': ['backup-key-missing', 'backup-key-unused'],
  'backup-retention': ['retention-failed'],
  buckets: ['bucket-move-stuck'],
  'buckets-do-not-fit': ['buckets-do-not-fit'],
  capacity: ['capacity-low'],
  clock: ['clock-doubted', 'clocks-differ', 'clocks-tied', 'operator-clock-differs'],
  config_behind: ['config-behind'],
  config_locked: ['config-locked'],
  'copies-differ': ['copies-differ'],
  'damaged-file': ['damaged-file'],
  disabled: ['instance-disabled'],
  'disk-latency': ['disk-hung', 'disk-slow'],
  failover: [
    'failover-paused',
    'failover-suppressed',
    'fencing-ineffective',
    'leader-fenced',
    'leader-interim',
    'leader-missing',
    'local-acknowledgement',
    'lost-tail',
    'majority-missing',
    'no-coordinator',
    'peer-leases',
    'provider-shared',
    'provider-unreadable',
  ],
  'forced-promotion': ['forced-promotion', 'in-sync-expelled'],
  functions: ['function-budget'],
  identity: ['address-unproven', 'identity-shared'],
  jobs: ['job-role-missing', 'jobs-paused', 'jobs-stranded', 'schedule-held'],
  'join-failed': ['join-failed'],
  'leader-unfit': ['leader-unfit'],
  'leader-unreachable': ['leader-unreachable'],
  'lost-rows': ['lost-rows'],
  memory: ['memory-low'],
  merge: ['merge-conflicts', 'merge-failed', 'merge-wal-large'],
  migrations: ['migration-failed', 'migration-unfinished', 'migration-unknown'],
  overload: ['overload'],
  'peer-not-in-sync': ['peer-not-in-sync'],
  'peer-silent': ['peer-silent'],
  'peer-stopped': ['peer-stopped'],
  reference: ['reference-large', 'reference-stale'],
  repair: ['copy-damaged'],
  roles: ['role-late'],
  'rows-in-doubt': ['rows-in-doubt'],
  schema: [
    'schema-mismatch',
    'schema-risk',
    'space-abandoned',
    'space-changing',
    'space-differs',
    'space-newer',
  ],
  security: ['certificate-expiring', 'cookie-rotation', 'tls-files-invalid'],
  'snapshot-failed': ['snapshot-failed'],
  stalled: ['instance-stalled'],
  standby: ['standby-failed', 'standby-key-missing', 'standby-stale', 'standby-unnoticed'],
  'state-provider': ['provider-unhealthy'],
  steps: [
    'decision-orphaned',
    'intent-failed',
    'intent-orphaned',
    'intent-waiting',
    'steps-unsupported',
  ],
  streams: ['stream-failing', 'streams-paused'],
  'runtime-too-old': ['runtime-too-old'],
  superseded: ['superseded'],
  'synchronous-spaces': ['synchronous-unsafe', 'synchronous-waiting'],
  'too-few-copies': ['too-few-copies'],
  unhealthy_replicasets: ['replica-set-down'],
  'unsaved-rows': ['unsaved-rows'],
  vshard: [
    'buckets-miscounted',
    'not-bootstrapped',
    'rebalancing-paused',
    'rebalancing-stalled',
    'spaces-stranded',
  ],
  'wal-archive-failing': ['wal-archive-failing', 'wal-archive-key-missing'],
  'wal-archive-gap': ['wal-archive-gap'],
  'wal-archive-no-backup': ['wal-archive-no-backup'],
} as const;

/** The codes of the issues of roles. The application chooses their topics and wording, so neither means anything to us. */
export const ROLE_ISSUE_CODES = [
  'role-reported',
  'role-report-failed',
  'role-task-failed',
] as const;

export type IssueTopic = keyof typeof ISSUE_CODES;
type TopicCode = (typeof ISSUE_CODES)[IssueTopic][number];
export type IssueCode = TopicCode | (typeof ROLE_ISSUE_CODES)[number];

/** An issue as this version raises it. An `Issue` was read from a status, so its code may be unknown or absent. */
export interface RaisedIssue extends Issue {
  readonly code: IssueCode;
}

const TOPICS = Object.fromEntries(
  Object.entries(ISSUE_CODES).flatMap(([topic, codes]) => codes.map((code) => [code, topic])),
) as Readonly<Record<TopicCode, IssueTopic>>;

export function raise(
  level: Issue['level'],
  code: TopicCode,
  message: string,
  details?: Issue['details'],
): RaisedIssue {
  return { level, topic: TOPICS[code], message, code, ...(details && { details }) };
}

export function hasCode(issue: Issue, ...codes: readonly IssueCode[]): boolean {
  return codes.some((code) => code === issue.code);
}

/**
 * Whether the runtime, and not a role, has raised the issue under one of the topics. A guard that asks this also holds
 * for a code that a newer version adds to the topic.
 */
export function hasTopic(issue: Issue, ...topics: readonly IssueTopic[]): boolean {
  return topics.some((topic) => topic === issue.topic) && !hasCode(issue, ...ROLE_ISSUE_CODES);
}

export function toBaseIssue({ level, topic, message }: Issue): Issue {
  return { level, topic, message };
}
