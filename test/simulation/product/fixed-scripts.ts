import type { Situation } from './situations.ts';

/** The scripts that the tests play. Unlike a seed, a script keeps its meaning when a fault or a step is added. */
export const fixedScripts: readonly {
  readonly shows: string;
  readonly script: string;
  /** It picks the targets of the faults. Default: 1. */
  readonly seed?: number;
  /** Events that must occur exactly this often. */
  readonly counts?: Readonly<Record<string, number>>;
  readonly reaches?: readonly Situation[];
  /** Whether only a soak plays it. */
  readonly isVariant?: boolean;
}[] = [
  {
    shows:
      'serves nothing stale at a deposed leader, moves receipts with their buckets, and restores every row',
    script:
      'sets=1 routers=2; partition-leader 6s @commit; sets:2 +0s; pause-leader 4s @sent; restore:after-1',
    reaches: [
      'a deposed leader is asked for a key that its successor has changed',
      'a leader is lost at the commit point of a transfer',
      'a repeat is answered from its receipt after a failover',
      'a repeat is answered from its receipt after a move',
      'a restore is compared row by row',
    ],
  },
  {
    shows: 'replaces a leader that can send but not receive, while that lasts',
    script: 'sets=1 routers=1; deafen-leader 17s @commit',
    counts: { 'deafen-leader': 1 },
  },
  {
    shows: 'prints the command that chooses between two members with different rows',
    script: 'sets=1 routers=1; alter-leader-row 1s',
    // This seed alters a row that lasts. A job or an intent would be deleted before the members are compared.
    seed: 3,
    counts: { 'alter-leader-row': 1, 'printed commands': 1 },
  },
  {
    shows: 'serves no damaged row of a disk space, and recovers past a bad sector in a snapshot',
    script: 'routers=1; flip-leader-disk-row 1s; bad-sector-in-follower-snapshot-at-rest 1s',
    counts: { 'flip-leader-disk-row': 1, 'bad-sector-in-follower-snapshot-at-rest': 1 },
  },
  {
    shows: 'restores to a time between two config changes during an outage of the destination',
    script:
      'replicas=1; destination-down; sets:3; write; config; destination-up; restore:after-3; replicas:1=2; sets:2',
    counts: { 'exact restores': 1, 'refused restores': 0 },
  },
  {
    shows:
      'restores one key after its bucket has moved and a field was renamed, while its leader dies',
    script: 'sets=1 routers=1; restore-key',
    counts: { 'restored keys': 2 },
  },
  {
    shows: 'restores small files from their copies, and a lost config from a peer',
    script:
      'sets=1 routers=2; empty-leader-small-files-at-rest 1s +1s; remove-router-configs-at-rest 1s',
    counts: { 'empty-leader-small-files-at-rest': 1, 'remove-router-configs-at-rest': 1 },
  },
  {
    shows: 'is edited while it is read-only and hibernated, and reports a frozen replica set',
    script: 'replicas=1; read-only:sets; hibernate:migrate; freeze:2',
  },
  {
    shows:
      'loses nothing to reboots, an older volume or a power cut of everything, and needs no person',
    script:
      'sets=1 routers=1; reboot-all-nodes 1s; rewind-leader-volume-while-alone 8s; power-cut-all-nodes 1s',
    counts: {
      'reboot-all-nodes': 1,
      'rewind-leader-volume-while-alone': 1,
      'power-cut-all-nodes': 1,
      'printed commands': 0,
    },
  },
  {
    shows: 'deletes nothing by a wrong clock, and finds etcd without DNS',
    script:
      'sets=1 routers=1; clock-year-ahead 12s +13s; dns-down-for-restarted-follower 32s +26s; switchover 1s',
    counts: { 'clock-year-ahead': 1, 'dns-down-for-restarted-follower': 1 },
  },
  {
    shows: 'reports no lost rows when the only in-sync router is replaced',
    script:
      'sets=2 replicas=1 routers=2 nodes=3; isolate-router 7.9s #335 +0.3s; crash-router 1.5s #172 +2.2s; delete-router 1.1s #456',
    seed: 25,
    isVariant: true,
  },
  {
    shows: 'ends a backup whose replica set stays without a leader',
    script:
      'mode=stateful sets=2 replicas=2 routers=1 nodes=4; lose-last-in-sync-node 0.8s #906 +0.4s; config +0.3s; backup:keep-1 +0.7s; switchover 1.9s #372',
    seed: 200,
    isVariant: true,
  },
  {
    shows: 'is not Ready while one router is on a stopped node and the other cannot join',
    script:
      'mode=stateful sets=2 replicas=2 routers=2 nodes=4; reboot-follower-node 33.1s #410 +0.1s; delete-router 1.3s #586',
    seed: 5396009,
    isVariant: true,
  },
  {
    shows: 'archives during a tie between clocks, and says so after their correction',
    script: 'sets=1; reboot-into-clock-tie-hour-behind 4s',
    reaches: ['a tie between clocks raises its issue', 'the archive grows during a tie'],
  },
  {
    shows:
      "goes on with a Raft set's third member when its leader's volume is lost during a rebuild",
    script:
      'mode=raft sets=1 replicas=3 nodes=5; ruin-follower-copy 1s +0s; mid-repair-lose-leader-volume 1s same @copy',
    seed: 2,
    counts: { 'printed commands': 2 },
    isVariant: true,
  },
  {
    shows: "archives a restored router's WAL again after the loss of etcd",
    script: 'sets=2 replicas=2; restore:latest; lose-etcd 2.1s #714',
    seed: 54,
  },
  {
    shows: 'places skewed buckets by size while a sender loses its leader',
    script: 'sets=2 replicas=2 skew=disk; sets:3 +0s; crash-leader 5s #7 @sending',
    reaches: ['a bucket of a skewed cluster moves during a fault'],
  },
];
