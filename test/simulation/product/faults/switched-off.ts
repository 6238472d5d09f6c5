/**
 * Lists the faults that the product does not survive yet. Seeds do not draw them, but a script or `--faults` can. Once a
 * fault is survived, delete its entry. To see a failure:
 *
 *     npm run simulate -- --scenario=product --seed=1 --script='SCRIPT'
 */

interface Unsurvived {
  readonly faults: readonly string[];
  readonly what: string;
  /** Shows the failure with one of the faults. The others have the same cause. */
  readonly script: string;
}

/** Damage to a running instance's file shows at its next start, so it counts with the damage at rest. */
function damage(...names: readonly string[]): readonly string[] {
  return names
    .flatMap((name) => [name.replace('*', 'leader'), name.replace('*', 'follower')])
    .flatMap((name) => [name, `${name}-at-rest`]);
}

export const unsurvived: readonly Unsurvived[] = [
  {
    faults: damage('flip-*-wal'),
    what: 'The instance stays in BootError, and nothing rebuilds its copy.',
    script: 'routers=1; flip-follower-wal-at-rest 1s #1',
  },
  {
    faults: damage('bad-sector-in-*-wal'),
    what: 'A read error ends the recovery, and nothing rebuilds the copy.',
    script: 'routers=1; bad-sector-in-follower-wal-at-rest 1s',
  },
  {
    faults: damage('flip-*-all-snapshots'),
    what: 'The instance stays in BootError, and nothing rebuilds its copy.',
    script: 'routers=1; write; idle 15s; flip-follower-all-snapshots-at-rest 1s',
  },
  {
    faults: damage('flip-*-promises'),
    what: 'The instance stays in BootError, and nothing rebuilds its copy.',
    script: 'routers=1; flip-follower-promises-at-rest 1s',
  },
  {
    faults: ['clock-hour-ahead', 'clock-hour-behind', 'clock-year-behind'],
    what: "The instance rejects the operator's token, so the conditions call it silent and its set leaderless.",
    script: 'routers=1; clock-hour-behind 28s',
  },
  {
    faults: ['clock-year-ahead'],
    what: 'Expiry deletes rows that are not due.',
    script: 'routers=1; clock-year-ahead 12s',
  },
];

export const switchedOff: Readonly<Record<string, string>> = Object.fromEntries(
  unsurvived.flatMap(({ faults, what }) => faults.map((name) => [name, what])),
);
