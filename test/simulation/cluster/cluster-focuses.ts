/**
 * Settings that restrict a simulation run to a few kinds of fault, to find bugs that appear only when several of those
 * faults happen in quick succession.
 */
export interface ClusterFocus {
  /** The name of the scenario. */
  readonly name: string;
  readonly faults: readonly string[];
  /** The TTL of the coordinator lock and of leases. Default: as in the `cluster` scenario. */
  readonly ttlSeconds?: number;
  /** The number of instances in each replica set. Default: random. */
  readonly sets?: readonly number[];
  /** The average time between faults. Default: random. */
  readonly everyMs?: number;
  /** The duration of the fault phase. Default: as in the `cluster` scenario. */
  readonly faultsMs?: number;
  /** The number of zones. The instances of each replica set are assigned to them round-robin. */
  readonly zones?: number;
  /** Additional settings for the failover section of the config. */
  readonly failover?: Readonly<Record<string, unknown>>;
  /** Whether the network is free of lost and slow messages. */
  readonly isCalm?: boolean;
  /** Whether leases are renewed by threads, which keep running while the event loop is blocked. */
  readonly hasThreads?: boolean;
  /** Whether leaders are elected with Raft, without a state provider. */
  readonly isRaft?: boolean;
}

export const suspendFocus: ClusterFocus = {
  name: 'cluster-suspend',
  faults: ['suspend', 'suspended-away'],
  // An instance does not notice a very brief suspension. The lease is made so short that it can expire during one.
  ttlSeconds: 0.2,
};

/** Blocks the event loops of instances, while worker threads keep renewing their leases. */
export const stallFocus: ClusterFocus = {
  name: 'cluster-stall',
  faults: [
    ...['stall', 'pause', 'suspend', 'kill', 'handover', 'isolate', 'cut-from-provider'],
    ...['provider-slow', 'replies-lost', 'lease-lost', 'provider-away', 'provider-away-for-some'],
  ],
  // A leader's renewal thread takes time to start. Faults are kept rare, so that most leaders last that long.
  ttlSeconds: 0.4,
  everyMs: 1500,
  faultsMs: 15_000,
  hasThreads: true,
};

const awayFocus: ClusterFocus = {
  name: 'cluster-provider-away',
  faults: [
    ...['provider-away', 'provider-away-for-some', 'leader-left-behind', 'isolate'],
    ...['kill', 'pod-lost', 'stop', 'pause', 'suspend', 'reboot', 'handover', 'cut-one-link'],
  ],
};

/** A replica set is cut off from the state provider, and the followers reach it again before the leader does. */
export const leftBehindFocus: ClusterFocus = {
  name: 'cluster-left-behind',
  faults: ['leader-left-behind'],
  sets: [3, 3],
  everyMs: 2000,
};

/** Only the leader is cut off from the state provider. */
export const cutFocus: ClusterFocus = {
  name: 'cluster-provider-cut',
  faults: ['long-cut-from-provider', 'handover'],
};

/** Leaders report that they are unhealthy, and no other fault occurs. */
export const unhealthyFocus: ClusterFocus = {
  name: 'cluster-unhealthy',
  faults: ['unhealthy'],
  ttlSeconds: 0.2,
  everyMs: 2000,
  faultsMs: 20_000,
  isCalm: true,
  sets: [3],
  failover: { immunity_timeout: 3 },
};

/** The coordinator must keep the leaders spread over zones, while faults keep changing the leaders. */
export const spreadFocus: ClusterFocus = {
  name: 'cluster-spread',
  faults: ['kill', 'pod-lost', 'stop', 'handover', 'pause', 'unhealthy'],
  ttlSeconds: 0.4,
  sets: [2, 2],
  zones: 2,
  failover: { immunity_timeout: 0.5, spread_leaders: 'zone' },
};

/** The second replica set loses all in-sync members, or appears to, and an administrator forces a promotion. */
export const forcedFocus: ClusterFocus = {
  name: 'cluster-forced',
  faults: ['forced-promotion'],
  ttlSeconds: 0.4,
  sets: [2, 3],
  everyMs: 4000,
  faultsMs: 20_000,
  isCalm: true,
};

/** Leaders are lost while automatic failover is paused. */
export const pausedFocus: ClusterFocus = {
  name: 'cluster-paused',
  faults: ['failover-paused', 'kill', 'pod-lost', 'handover'],
  ttlSeconds: 0.4,
  sets: [2, 3],
  faultsMs: 12_000,
  isCalm: true,
};

export const clusterFocuses: readonly ClusterFocus[] = [
  {
    name: 'cluster-forgets',
    faults: ['provider-forgets', 'provider-counts-again', 'provider-slow', 'reboot'],
  },
  {
    name: 'cluster-absence',
    faults: ['lease-lost', 'isolate', 'cut-from-provider', 'pod-lost'],
  },
  suspendFocus,
  stallFocus,
  awayFocus,
  leftBehindFocus,
  cutFocus,
  { name: 'cluster-provider-gone', faults: ['provider-away'], isCalm: true },
  ...[unhealthyFocus, spreadFocus, forcedFocus, pausedFocus],
  { name: 'cluster-seats', faults: ['reboot', 'kill', 'cut-from-peers', 'handover'] },
];

const RAFT_FAULTS = [
  'kill',
  'stop',
  'pause',
  'suspend',
  'cut-one-link',
  'cut-from-peers',
  'handover',
];

/** The scenarios in which instances elect their leaders with Raft, without a state provider. */
export const raftFocuses: readonly ClusterFocus[] = [
  { name: 'raft', faults: [...RAFT_FAULTS, 'reboot', 'all-killed'], isRaft: true },
  { name: 'raft-cuts', faults: ['cut-from-peers'], isRaft: true },
  { name: 'raft-calm', faults: ['kill', 'cut-from-peers', 'handover'], isRaft: true },
  {
    name: 'raft-reboots',
    faults: ['reboot', 'all-reboot', 'kill', 'cut-from-peers'],
    isRaft: true,
  },
  {
    name: 'raft-crossed',
    faults: ['terms-crossed'],
    sets: [3],
    everyMs: 5000,
    faultsMs: 16_000,
    isCalm: true,
    isRaft: true,
  },
  { name: 'raft-suspend', faults: ['suspend', 'suspended-away'], ttlSeconds: 0.4, isRaft: true },
];
