/**
 * Implements `getMany` and `page` for typed spaces. They use only other crud operations, so they work with storages of
 * every version.
 */
import { assert } from '../../foundation/assert.ts';
import { exactPart } from '../../net/core/values/remembered.ts';
import { parseConditions } from '../../storage/core/conditions.ts';
import { orderOf } from '../core/row-order.ts';
import type {
  Crud,
  CrudCondition,
  CrudRow,
  CrudRowOptions,
  CrudScanOptions,
  CrudSelectOptions,
} from './crud.ts';
import { listingOf, type Page, type PageOptions, readPageOptions, writeCursor } from './pages.ts';
import type { OrderOptions } from './transaction.ts';

/**
 * The number of `get` calls that `getMany` runs concurrently. It can be high, because concurrent calls are batched into
 * few network writes.
 */
const GETS_AT_ONCE = 256;

export async function getMany(
  crud: Pick<Crud, 'get'>,
  space: string,
  keys: readonly unknown[],
  options?: CrudRowOptions,
): Promise<(CrudRow | undefined)[]> {
  const rows: (CrudRow | undefined)[] = [];
  for (let from = 0; from < keys.length; from += GETS_AT_ONCE) {
    const some = keys.slice(from, from + GETS_AT_ONCE);
    rows.push(...(await Promise.all(some.map((key) => crud.get(space, key, options)))));
  }
  return rows;
}

export async function selectPage(
  crud: Pick<Crud, 'select' | 'explain'>,
  space: string,
  conditions: readonly CrudCondition[],
  { first, after, ...options }: CrudScanOptions & PageOptions & OrderOptions,
): Promise<Page<CrudRow>> {
  const isOrdered = (options.index ?? options.order) !== undefined;
  const scope = isOrdered ? [options.index, options.order] : undefined;
  const listing = listingOf(space, parseConditions(conditions), scope);
  const start = readPageOptions(listing, { first, after });
  // One extra row is requested, to learn whether there is a next page.
  const asked = { ...options, index: options.index ?? true, ...start, first: first + 1 };
  const found = await crud.select(space, conditions, asked as CrudSelectOptions);
  const rows = found.slice(0, first);
  const last = found.length > first ? found[first - 1] : undefined;
  if (last === undefined) return { rows, next: null };
  const used = orderOf(found);
  assert(used !== undefined, 'a select with the option "index" reports its index');
  const { index } = used;
  const order =
    used.sortFields ?? (await crud.explain(space, conditions, { ...options, index })).order;
  const sortFields = Object.fromEntries(
    order.map((field) => [field, exactPart(last, field, last[field])]),
  );
  // If the index has a path, the planner knows which values inside the fields are the position.
  const plan = Object.values(sortFields).some(isContainer)
    ? await crud.explain(space, conditions, { ...options, index, after: sortFields })
    : undefined;
  return { rows, next: writeCursor(listing, { index, after: plan?.after ?? sortFields }) };
}

function isContainer(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
}
