export const stepNames = [
  ...(['load', 'snapshot', 'join', 'backup', 'restart', 'failover', 'update', 'index'] as const),
  ...(['replace', 'rebalance', 'read', 'restore'] as const),
] as const;
export type StepName = (typeof stepNames)[number];

export interface SizeOptions {
  /** The size of the rows, without their indexes. */
  readonly mib: number;
  readonly rowBytes: number;
  /** The memory limit of a storage pod, as a Kubernetes quantity. */
  readonly memory: string;
  readonly engine: 'memory' | 'disk';
  readonly steps: readonly StepName[];
}
