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

export const unsurvived: readonly Unsurvived[] = [];

export const switchedOff: Readonly<Record<string, string>> = Object.fromEntries(
  unsurvived.flatMap(({ faults, what }) => faults.map((name) => [name, what])),
);
