interface Keyed {
  readonly key: string | null;
}

/**
 * Lays out the `current` rows so that each of the `held` ones stays in its place. A held row that no longer exists is
 * kept as `isGone`, and new rows go to the end.
 */
export function steadyRows<Row extends Keyed>(
  held: readonly Row[],
  current: readonly Row[],
): { readonly row: Row; readonly isGone: boolean }[] {
  const byKey = new Map(current.map((row) => [row.key, row]));
  const heldKeys = new Set(held.map(({ key }) => key));
  return [
    ...held.map((row) => ({ row: byKey.get(row.key) ?? row, isGone: !byKey.has(row.key) })),
    ...current.filter(({ key }) => !heldKeys.has(key)).map((row) => ({ row, isGone: false })),
  ];
}
