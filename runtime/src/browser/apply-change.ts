import type { ResultChange } from '../contract/browser-protocol.ts';

/** Returns the result that a change makes of the previous one. It modifies neither, and shares their parts. */
export function applyChange(previous: unknown, change: ResultChange): unknown {
  if ('items' in change) {
    const old = previous as readonly unknown[];
    return change.items.flatMap((item) =>
      'length' in item ? old.slice(...item) : [applyChange(old[item.from as number], item)],
    );
  }
  if ('value' in change) return change.value;
  const old = previous as Readonly<Record<string, unknown>>;
  const { fields, keys = Object.keys(old) } = change;
  return Object.fromEntries(
    keys.map((key) => [
      key,
      Object.hasOwn(fields, key) ? applyChange(old[key], fields[key] as ResultChange) : old[key],
    ]),
  );
}
