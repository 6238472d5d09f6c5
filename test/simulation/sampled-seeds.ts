/**
 * Lists how many fixed seeds each scenario runs, and which events must occur across those runs. `npm run soak` runs all
 * the seeds. `npm run test:local` runs the first few, and continues until every event in `least` has occurred.
 */
import { MODE_CHANGES } from './cluster/modes-scenario.ts';

export interface SampledSeeds {
  readonly scenario: string;
  /** The property that the scenario demonstrates. */
  readonly shows: string;
  readonly seeds: number;
  /** The minimum count of each event, which proves that the faults had an effect. */
  readonly least?: Readonly<Record<string, number>>;
}

const CLUSTER = 'clusters under faults of few kinds are well';
const RAFT =
  'sets that elect their leaders never have two, lose nothing acknowledged, and become whole again';
const VOTES = { done: 250, leaderships: 40, votes: 90, histories: 80 };

/** The seeds of each scenario. `sweep.ts` fails if fewer than 300 of all these runs use synchronous spaces. */
export const sampledSeeds: readonly SampledSeeds[] = [
  {
    scenario: 'cluster',
    shows:
      'clusters never have two writable leaders, lose nothing acknowledged, are linearizable, and become whole again',
    seeds: 230,
    least: {
      done: 11_500,
      unknown: 230,
      reads: 2850,
      leaderships: 535,
      overtaken: 27,
      histories: 1150,
    },
  },
  {
    scenario: 'product',
    shows: 'real instances under the real operator pass every check under dense faults',
    seeds: 50,
    least: {
      'acknowledged writes': 15_000,
      'unknown writes': 200,
      'checked operations': 5000,
      'samples with an alarm': 50,
    },
  },
  {
    scenario: 'product-edits',
    shows: 'any edits end in the last spec or in Stalled, and keep the data',
    seeds: 5,
  },
  {
    scenario: 'product-noise',
    shows: 'short stalls, lost polls and slow starts raise no alarm',
    seeds: 20,
    least: { 'updates with a doubt': 20 },
  },
  { scenario: 'cluster-forgets', shows: CLUSTER, seeds: 15 },
  { scenario: 'cluster-absence', shows: CLUSTER, seeds: 15 },
  { scenario: 'cluster-suspend', shows: CLUSTER, seeds: 15 },
  { scenario: 'cluster-stall', shows: CLUSTER, seeds: 10, least: { stall: 10, leaderships: 30 } },
  { scenario: 'cluster-provider-away', shows: CLUSTER, seeds: 15 },
  { scenario: 'cluster-left-behind', shows: CLUSTER, seeds: 10 },
  { scenario: 'cluster-provider-cut', shows: CLUSTER, seeds: 15 },
  { scenario: 'cluster-provider-gone', shows: CLUSTER, seeds: 10 },
  {
    scenario: 'cluster-unhealthy',
    shows: CLUSTER,
    seeds: 10,
    least: { 'moved: leader-unhealthy': 5 },
  },
  { scenario: 'cluster-spread', shows: CLUSTER, seeds: 10, least: { 'moved: spread-leaders': 2 } },
  {
    scenario: 'cluster-forced',
    shows: CLUSTER,
    seeds: 10,
    least: { forced: 2, 'rows given up': 50, 'force refused': 50 },
  },
  { scenario: 'cluster-paused', shows: CLUSTER, seeds: 10 },
  { scenario: 'cluster-seats', shows: CLUSTER, seeds: 15 },
  { scenario: 'raft', shows: RAFT, seeds: 20, least: VOTES },
  { scenario: 'raft-cuts', shows: RAFT, seeds: 10 },
  { scenario: 'raft-calm', shows: RAFT, seeds: 10 },
  { scenario: 'raft-reboots', shows: RAFT, seeds: 10 },
  { scenario: 'raft-crossed', shows: RAFT, seeds: 5 },
  { scenario: 'raft-suspend', shows: RAFT, seeds: 10 },
  {
    scenario: 'buckets',
    shows: 'buckets that move have one owner, and nobody sees them in part, twice, or as they were',
    seeds: 12,
    least: {
      done: 1000,
      moved: 60,
      'the destination owns it': 60,
      'the transfer of its rows did not finish': 5,
      'its ownership was not transferred': 5,
    },
  },
  {
    scenario: 'buckets-copy',
    shows: 'a bucket that is written during its copy arrives with exactly its rows',
    seeds: 12,
    least: { moved: 30, 'copied while writable': 20, 'keys sent again': 40 },
  },
  {
    scenario: 'backup-copy',
    shows: 'a restore is exact while buckets are written during their copy',
    seeds: 12,
    least: { 'restores during a move': 30, 'copied while writable': 30, 'keys sent again': 3 },
  },
  {
    scenario: 'backup',
    shows: 'a restore to any time is exact or refused, and gives every bucket one owner',
    seeds: 40,
    least: {
      restores: 500,
      'restores with the added set': 300,
      'restores during a move': 200,
      'restores refused': 100,
      'failed requests': 80,
      'backups complete': 12,
    },
  },
  {
    scenario: 'eventual',
    shows: 'a set led by gossip agrees on one leader in the end, and loses nothing without a fault',
    seeds: 16,
    least: { done: 8000, leaderships: 50, 'two lead': 1, 'rows lost': 50 },
  },
  {
    scenario: 'merge',
    shows: 'every write of two masters is applied once or listed, whatever interrupts the merge',
    seeds: 20,
    least: {
      done: 8000,
      'conflicts: written': 300,
      'leaders killed in a merge': 3,
      'partitions in a merge': 5,
      reseeds: 3,
    },
  },
  {
    scenario: 'disabled',
    shows:
      'a set that is led as the config says loses nothing acknowledged, whatever the config names when',
    seeds: 24,
    least: {
      done: 8000,
      leaderships: 50,
      'changes of the priority': 30,
      kill: 10,
      'leaders disabled': 20,
    },
  },
  {
    scenario: 'modes',
    shows: 'a change between any two failover modes loses nothing acknowledged',
    seeds: 100,
    least: Object.fromEntries(MODE_CHANGES.map((change) => [change, 20])),
  },
  {
    scenario: 'membership',
    shows:
      'gossip thinks no worse of who runs, buries who does not, and agrees on the truth in the end',
    seeds: 6,
    least: { killed: 20, suspect: 300, dead: 150, left: 20, alive: 800 },
  },
  {
    scenario: 'replication',
    shows: 'a replica set loses no acknowledged row, and becomes one again',
    seeds: 44,
    least: {
      acknowledged: 3000,
      unknown: 5,
      terms: 20,
      cutRows: 1,
      snapshots: 100,
      joins: 5,
      trims: 50,
      ended: 10,
      late: 100,
    },
  },
  {
    scenario: 'replication-acks',
    shows:
      'it loses no synchronous row with a minority for good, and no local one that a later leader had',
    seeds: 14,
    least: { acknowledged: 2000, local: 800, lost: 1, terms: 20, cutRows: 1 },
  },
  {
    scenario: 'replication-disk',
    shows: 'it loses no acknowledged row of a disk space either',
    seeds: 20,
    least: { cuts: 1, joins: 3, ended: 5 },
  },
  {
    scenario: 'config',
    shows: 'changes of the config never commit different ones, leave no lock, and converge',
    seeds: 100,
    least: { committed: 100, kill: 100 },
  },
];
