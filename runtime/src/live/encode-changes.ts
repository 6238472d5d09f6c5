/** Encodes the changes of a result once for all watchers that had the same result before it. */
import { changesBetween, type ResultChanges } from './core/result-changes.ts';
import type { ResultUpdate } from './watch.ts';

/** The returned function returns undefined if the result must be sent whole. */
export function changesEncoder<Encoded>(
  encode: (changes: ResultChanges) => Encoded,
): (update: ResultUpdate) => Encoded | undefined {
  /** An entry lasts until no watcher has its previous result any more. */
  const known = new WeakMap<Uint8Array, WeakMap<Uint8Array, Encoded | undefined>>();
  return ({ previous, result }) => {
    if (previous === undefined) return undefined;
    const encoded = known.get(previous) ?? new WeakMap<Uint8Array, Encoded | undefined>();
    if (!encoded.has(result)) {
      const changes = changesBetween(previous, result);
      known.set(previous, encoded.set(result, changes && encode(changes)));
    }
    return encoded.get(result);
  };
}
