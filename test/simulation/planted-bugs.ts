/**
 * Lists all planted bugs, which are deliberate defects that test the simulation's checkers. The checkers can be trusted
 * only if they find each bug within `SEEDS_FOR_A_BUG` seeds.
 */
import {
  type ParticipantRules,
  SAFE_RULES,
} from '../../runtime/src/config/core/two-phase/participant-state.ts';
import { backupBugs } from './backup/backup-bugs.ts';
import { backupScenario } from './backup/backup-scenario.ts';
import { bucketBugs } from './buckets/bucket-bugs.ts';
import { bucketsScenario } from './buckets/buckets-scenario.ts';
import { clusterBugs } from './cluster/bugs/cluster-bugs.ts';
import { forcedBugs } from './cluster/bugs/cluster-forced-bugs.ts';
import { moveBugs } from './cluster/bugs/cluster-move-bugs.ts';
import { raftBugs } from './cluster/bugs/raft-bugs.ts';
import { clusterScenario } from './cluster/cluster-scenario.ts';
import { MODE_NOT_REPORTED, modesScenario } from './cluster/modes-scenario.ts';
import { configScenario } from './config/config-scenario.ts';
import type { EventualBug } from './eventual/eventual-bugs.ts';
import { eventualScenario } from './eventual/eventual-scenario.ts';
import { mergeScenario } from './eventual/merge-scenario.ts';
import { type MembershipBug } from './membership/membership-bugs.ts';
import { membershipScenario } from './membership/membership-scenario.ts';
import { productBugs } from './product/planted-bugs.ts';
import { replicationScenario } from './replication/replication.ts';
import type { ReplicationBug } from './replication/replication-bugs.ts';
import type { Scenario } from './scenario.ts';

export interface PlantedBug {
  readonly name: string;
  /** The rule that the bug breaks. */
  readonly rule?: string;
  readonly scenario: Scenario;
  /** The first seed to try. To keep the search short, it is just below a seed that is known to reveal the bug. */
  readonly from: number;
  /** The violation that a checker must report. Any other violation indicates a different bug. */
  readonly finding: RegExp;
}

/** Every planted bug must be found within this many seeds, starting from any seed. */
export const SEEDS_FOR_A_BUG = 600;

const configBugs: readonly [string, Partial<ParticipantRules>][] = [
  ['commit before the decision is stored', { storeBeforeInstall: false }],
  ['unlock because no decision was found', { keepLockWhileUndecided: false }],
  ['late prepare accepted after an abort', { refuseLatePrepare: false }],
];

const replicationFindings: Readonly<Record<ReplicationBug, readonly [from: number, RegExp]>> = {
  'acknowledged-before-the-log': [1, /misses acknowledged rows/],
  'segment-reused': [1, /did not start: .*The log is damaged: log/],
  'snapshot-before-its-end': [100, /at which it ends/],
  'join-misses-rows': [1, /different rows|misses acknowledged rows/],
  'term-continued': [4, /different rows|misses acknowledged rows/],
  'lower-term-rows': [303, /which no leader of \d+ gave|misses acknowledged rows/],
  'position-before-the-promise': [1, /before its promise of \d+ was durable/],
  'acknowledged-by-a-minority': [6, /misses acknowledged rows/],
  'cut-rows-not-kept': [1, /is lost, and not in lost/],
};
const ofAcks: readonly string[] = ['acknowledged-by-a-minority', 'cut-rows-not-kept'];

const eventualFindings: Readonly<Record<EventualBug, readonly [from: number, RegExp]>> = {
  'one-slot': [6, /has two leaders|two logs differ/],
  'no-freeze': [5, /without a fault rows .* were lost/],
  'rows-dropped': [5, /are in no log and not lost/],
  'never-yields': [15, /later: 0 are writable/],
};

const membershipFindings: Readonly<Record<MembershipBug, RegExp>> = {
  'no-refutation': /all faults have ended: .* thinks of/,
  'old-incarnation': /(which runs and is reached, for|thinks of .*:) (suspect|dead|left)/,
  'no-helpers': /which runs and is reached, for suspect/,
  'keeps-addresses': /(which runs and is reached, for|thinks of .*:) suspect/,
};

export const plantedBugs: readonly PlantedBug[] = [
  ...configBugs.map(([name, rules]) => ({
    name: `config: ${name}`,
    scenario: configScenario({ ...SAFE_RULES, ...rules }),
    from: 1,
    finding: /./,
  })),
  {
    name: 'replication: acknowledged before the removal of a laggard is stored',
    scenario: replicationScenario({
      required: (inSync, held) => (held.length > 0 ? held : inSync),
    }),
    from: 20,
    finding: /misses acknowledged rows/,
  },
  ...Object.entries(replicationFindings).map(([bug, [from, finding]]) => ({
    name: `replication: ${bug}`,
    from,
    finding,
    scenario: replicationScenario({ bug: bug as ReplicationBug, acks: ofAcks.includes(bug) }),
  })),
  ...Object.entries(eventualFindings).map(([bug, [from, finding]]) => ({
    name: `eventual: ${bug}`,
    from,
    finding,
    scenario: eventualScenario(bug as EventualBug),
  })),
  {
    name: 'merge: a lost row overwrites a newer one',
    scenario: mergeScenario('lost'),
    from: 1,
    finding: /does not have write/,
  },
  {
    name: 'modes: the first leader does not wait for the other members',
    scenario: modesScenario(MODE_NOT_REPORTED),
    from: 1,
    finding: /rows .* were lost/,
  },
  ...Object.entries(membershipFindings).map(([bug, finding]) => ({
    name: `membership: ${bug}`,
    from: 1,
    finding,
    scenario: membershipScenario(bug as MembershipBug),
  })),
  ...bucketBugs.map((bug) => ({
    name: `buckets: ${bug.name}`,
    rule: bug.rule,
    from: bug.from,
    finding: bug.finding,
    scenario: bucketsScenario(bug, bug.copiesWritable),
  })),
  ...backupBugs.map((bug) => ({
    name: `backup: ${bug.name}`,
    rule: bug.rule,
    from: bug.from,
    finding: bug.finding,
    scenario: backupScenario(bug),
  })),
  ...[...clusterBugs, ...moveBugs, ...forcedBugs, ...raftBugs].map((bug) => ({
    name: `cluster: ${bug.name}`,
    rule: bug.rule,
    scenario: clusterScenario({ bug, ...(bug.focus && { focus: bug.focus }) }),
    from: bug.from,
    finding: bug.finding,
  })),
  ...productBugs,
];
