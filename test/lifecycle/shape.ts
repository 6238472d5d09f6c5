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
  /** The numbers of the storage replica sets that have a second replica. */
  readonly replicated: readonly number[];
  readonly imageTag: number;
  readonly migrations: number;
  /** How many extra fields, each with an index, have been added to `account`, the space declared in the application. */
  readonly declared: number;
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

export const FIRST_SHAPE: Shape = {
  steps: 0,
  last: '',
  sets: 2,
  replicated: [],
  imageTag: 1,
  migrations: 0,
  declared: 0,
  setting: 0,
  destination: 1,
  isDestinationDown: false,
  isEtcdDown: false,
  isBusy: false,
  isStalled: false,
};

/** Whether the cluster has finished all work, and can do more. */
export function isCalm({ isEtcdDown, isBusy }: Shape): boolean {
  return !isEtcdDown && !isBusy;
}
