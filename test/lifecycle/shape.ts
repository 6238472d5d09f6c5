/**
 * The cluster state that the test's steps have requested so far. It is computed from the steps alone, so a plan can be
 * generated without a running cluster.
 */
export interface Shape {
  /** How many steps have been played. */
  readonly steps: number;
  /** The name of the last step. */
  readonly last: string;
  readonly sets: number;
  readonly routers: number;
  /** The name of the storages' template. Default: `storage`. */
  readonly template?: string;
  /** The last value of each field of the simulator's step `edit`. */
  readonly edited?: Readonly<Record<string, string>>;
  /** The members with which a storage replica set starts. */
  readonly replicas: number;
  /** The numbers of the storage replica sets that have one more member. */
  readonly replicated: readonly number[];
  /** The numbers of the storage replica sets that had one more member when their removal was requested. */
  readonly removedReplicated?: readonly number[];
  /** The memory limit of the storages. */
  readonly limitMib: number;
  /**
   * How much the cluster stores. `full` takes about three quarters of the memory of two replica sets with the small limit.
   * `overfull` takes all of it, and so needs a third set or the large limit.
   */
  readonly data: 'little' | 'full' | 'overfull';
  /** The number of the last step that changed the amount of data or the memory limit. Older data may not fit. */
  readonly resizedStep: number;
  /** Whether the newest backup may be older than that step. */
  readonly isBackupOutdated: boolean;
  /** `spec.failover`. Default: mode `stateful` with long leases. */
  readonly failover?: object;
  /** The time between two uploads of the WAL, and between two sweeps for expired rows. */
  readonly intervalSeconds: number;
  readonly imageTag: number;
  readonly migrations: number;
  /** How many extra fields, each with an index, have been added to `account`, the space declared in the application. */
  readonly declared: number;
  /** How many releases have renamed a field and a job. */
  readonly evolved: number;
  /** The current value of the test's own section in `spec.config`, which the step `setting` changes. */
  readonly setting: number;
  /** The number of the backup directory in use. */
  readonly destination: number;
  readonly isDestinationDown: boolean;
  readonly isEtcdDown: boolean;
  /** Whether the next step starts without waiting for the cluster to finish the work of the last one. */
  readonly isBusy: boolean;
  /**
   * Whether a cluster change or a kill happened during the current etcd outage. If so, the cluster may be unavailable
   * until etcd is back.
   */
  readonly isStalled: boolean;
}

/** These limits give 57 and 83 MiB of `memtx_memory`. */
export const LIMITS_MIB = { small: 256, large: 288 } as const;

export const FIRST_SHAPE: Shape = {
  steps: 0,
  last: '',
  sets: 2,
  routers: 1,
  replicas: 1,
  intervalSeconds: 1,
  replicated: [],
  limitMib: LIMITS_MIB.small,
  data: 'little',
  resizedStep: 0,
  isBackupOutdated: false,
  imageTag: 1,
  migrations: 0,
  declared: 0,
  evolved: 0,
  setting: 0,
  destination: 1,
  isDestinationDown: false,
  isEtcdDown: false,
  isBusy: false,
  isStalled: false,
};

export function firstShape(isFull: boolean): Shape {
  return isFull ? { ...FIRST_SHAPE, data: 'full' } : FIRST_SHAPE;
}

export function isSmallest({ sets, limitMib }: Shape): boolean {
  return sets === FIRST_SHAPE.sets && limitMib === LIMITS_MIB.small;
}

export function fits(shape: Shape): boolean {
  return shape.data !== 'overfull' || !isSmallest(shape);
}

/** Whether the cluster has finished all work, and can do more. */
export function isCalm({ isEtcdDown, isBusy }: Shape): boolean {
  return !isEtcdDown && !isBusy;
}
