/** The scripts that CI plays. Unlike a seed, a script keeps its meaning when a fault or a step is added. */
export const fixedScripts: readonly {
  readonly shows: string;
  readonly script: string;
  /** Events that must occur exactly this often. */
  readonly counts?: Readonly<Record<string, number>>;
}[] = [
  {
    shows: 'restores to a time between two config changes during an outage of the destination',
    script:
      'replicas=1; destination-down; sets:3; write; config; destination-up; restore:after-3; replicas:1=2; sets:2',
    counts: { 'exact restores': 1, 'refused restores': 0 },
  },
  {
    shows: 'is edited while it is read-only and hibernated, and reports a frozen replica set',
    script: 'replicas=1; read-only:sets; hibernate:migrate; freeze:2',
  },
  {
    shows: 'raises no lasting alarm for a rebooted router, which has no writes to lose',
    script: 'routers=1; reboot-all-nodes 1s',
    counts: { 'reboot-all-nodes': 1 },
  },
];
