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

export const unsurvived: readonly Unsurvived[] = [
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
