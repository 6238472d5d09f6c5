/**
 * Returns `count` items from position `start` on, wrapping around at the end. If there are no more items than that, it
 * returns all of them in their own order.
 */
export function inTurn<T>(items: readonly T[], start: number, count: number): readonly T[] {
  if (items.length <= count) return items;
  const at = start % items.length;
  return [...items.slice(at), ...items.slice(0, at)].slice(0, count);
}
