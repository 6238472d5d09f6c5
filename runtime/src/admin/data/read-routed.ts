/** Reads a page of a sharded space through crud. */
import type { CrudRouter } from '../../crud/router/crud-router.ts';
import { decodeAs, exactTuple } from '../../net/core/msgpack/decode-exact.ts';
import { skip } from '../../net/core/msgpack/skip.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import { parseConditions } from '../../storage/core/conditions.ts';
import type { Page, PageRequest } from './space-holders.ts';

interface Routed {
  readonly space: string;
  readonly group: string;
  readonly forceMapCall: boolean;
}

const SELECT_TIMEOUT_MS = 10_000;

export async function readRouted(
  { selects }: Pick<CrudRouter, 'selects'>,
  { space, ...routing }: Routed,
  request: PageRequest,
): Promise<Page> {
  const { after, limit, fullscan } = request;
  const conditions = parseConditions(request.conditions);
  const options = {
    ...routing,
    fullscan,
    timeoutMs: SELECT_TIMEOUT_MS,
    // Fetching one extra row shows whether there is another page.
    first: limit + 1,
    ...(after === undefined ? {} : { after: decodeAs(exactTuple, after) as Tuple }),
  };
  const plan = await selects.explain(space, conditions, options);
  const { rows } = await selects.select(space, conditions, options);
  let [last, end] = [0, 0];
  for (let count = 0; count < limit && end < rows.length; count++)
    [last, end] = [end, skip(rows, end)];
  const next = end < rows.length ? rows.subarray(last, end) : null;
  return { rows: rows.subarray(0, end), next, plan };
}
