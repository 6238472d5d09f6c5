import { jsonOf } from '../inputs.ts';

type Parts = Record<string, unknown>;

/**
 * Returns a value that equals `next`, and has the objects of `previous` wherever those are unchanged, so that `memo` skips
 * their components. It compares values, and so also covers optimistic updates, reconnections and rows that have moved.
 */
export function reuseParts(previous: unknown, next: unknown): unknown {
  if (!isPlain(previous) || !isPlain(next) || Array.isArray(previous) !== Array.isArray(next))
    return next;
  const [keys, oldKeys] = [Object.keys(next), Object.keys(previous)];
  const parts = Array.isArray(next)
    ? reuseItems(Object.values(previous), next)
    : Object.fromEntries(keys.map((key) => [key, reuseParts(previous[key], next[key])]));
  const isSame =
    keys.length === oldKeys.length &&
    keys.every((key, at) => key === oldKeys[at] && Object.is((parts as Parts)[key], previous[key]));
  return isSame ? previous : parts;
}

function reuseItems(previous: readonly unknown[], next: readonly unknown[]): unknown[] {
  // Equal items are reused in their order, each once.
  const unused = new Map<string, unknown[]>();
  for (const item of [...previous].reverse()) {
    const json = jsonOf(item);
    const equal = unused.get(json) ?? [];
    equal.push(item);
    unused.set(json, equal);
  }
  return next.map((item, at) => reuseParts(unused.get(jsonOf(item))?.pop() ?? previous[at], item));
}

/** An optimistic update may add other objects, such as dates. */
function isPlain(value: unknown): value is Parts {
  return Array.isArray(value) || Object.getPrototypeOf(value ?? 0) === Object.prototype;
}
