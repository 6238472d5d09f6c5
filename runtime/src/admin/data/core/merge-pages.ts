/**
 * Merges the pages that several replica sets have read from the same position into one page.
 *
 * A replica set's scan may stop early, at its time limit. The merged page ends where the slowest scan has stopped, because
 * that replica set may have more rows which come before the later ones of the others.
 */
import {
  compareKeys,
  joinRows,
  type RowSlice,
  rowOrderOf,
  sortKey,
} from '../../../crud/core/select/merge-rows.ts';
import type { SelectPlan } from '../../../crud/core/select/plan-select.ts';
import { placeOfEntry } from '../../../crud/core/select/scan-rows.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';

interface Scanned {
  /** Tuples in MessagePack, one after another. */
  readonly rows: Uint8Array;
  /** The position at which the scan stopped, or null if it reached its end. */
  readonly next: Uint8Array | null;
}

export function mergePages(plan: SelectPlan, pages: readonly Scanned[], limit: number): Scanned {
  const order = rowOrderOf(plan);
  type Keyed = { readonly key: ReturnType<typeof sortKey> };
  const compare = (a: Keyed, b: Keyed): number => compareKeys(order, a.key, b.key);
  const [stop] = pages
    .flatMap(({ next }) => (next === null ? [] : { next, key: sortKey(order, next, 0, 0) }))
    .toSorted(compare);
  const rows = pages
    .flatMap((page) => splitRows(page.rows))
    .map((row) => ({ ...row, key: sortKey(order, row.bytes, row.start) }))
    .filter((row) => stop === undefined || compare(row, stop) <= 0)
    .toSorted(compare);
  const last = rows[limit - 1];
  // Two replica sets can have rows with one key. They stay on one page, because the next begins after that key.
  const taken = rows.filter((row) => last === undefined || compare(row, last) <= 0);
  if (last === undefined || taken.length === rows.length)
    return { rows: joinRows(rows), next: stop?.next ?? null };
  const item = order.entry?.itemOf(last.bytes, last.start) ?? 0;
  return { rows: joinRows(taken), next: placeOfEntry(plan.order, { ...last, item }) };
}

export function splitRows(bytes: Uint8Array): readonly RowSlice[] {
  const rows: RowSlice[] = [];
  for (let start = 0, end = 0; start < bytes.length; start = end) {
    end = skip(bytes, start);
    rows.push({ bytes, start, end });
  }
  return rows;
}
