/** Operations that span a space: `count`, `len`, `min`, `max` and `truncate`. */

import { ClusterError } from '../../foundation/errors.ts';
import { MsgpackWriter } from '../../net/core/msgpack/encode.ts';
import { skip } from '../../net/core/msgpack/skip.ts';
import type { Condition } from '../../storage/core/conditions.ts';
import { copyFields } from '../../storage/core/memory/tuples/copy-fields.ts';
import { refuseOwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import { type IndexDefinition, orderParts } from '../../storage/core/spaces/space-definition.ts';
import { type CrudOptions, TIMEOUT_MS_DEFAULT } from '../core/call-options.ts';
import { hashesOf } from '../core/common-space.ts';
import { type CrudSpace, primaryOf } from '../core/crud-space.ts';
import { fieldNumbers, withHelpers } from '../core/fields.ts';
import { compareKeys, type RowOrder, rowOrderOf, sortKey } from '../core/select/merge-rows.ts';
import { planSelect } from '../core/select/plan-select.ts';
import { keyHashOf } from '../core/sharding-key.ts';
import type {
  BorderRequest,
  CountRequest,
  CountResult,
  RowsResult,
  StorageAnswer,
} from '../core/storage-messages.ts';
import { type CrudRows, rowsOf } from './crud-rows.ts';
import { refuseLongCount, refuseLongScan, scanRequest } from './scan-requests.ts';
import { type MakeRequest, type SpaceRequests } from './space-requests.ts';
import { DEFAULT_GROUP, patienceFor, type StorageCalls } from './storage-calls.ts';

export type Border = 'min' | 'max';

export class SpaceOperations {
  readonly #requests: SpaceRequests;
  readonly #calls: StorageCalls;

  constructor(requests: SpaceRequests, calls: StorageCalls) {
    this.#requests = requests;
    this.#calls = calls;
  }

  async count(
    name: string,
    conditions: readonly Condition[],
    options: CrudOptions,
  ): Promise<number> {
    const { group = DEFAULT_GROUP, mode = 'read' } = options;
    let asksAll = false;
    const make: MakeRequest<number> = (space) => {
      const plan = planSelect(space, { ...options, conditions }, this.#calls.bucketCount(group));
      const scan = scanRequest(space, plan, options);
      return async (timeoutMs) => {
        const terms = { mode, timeoutMs, options };
        const request: CountRequest = { ...scan, patienceMs: patienceFor(terms) };
        const call = { fn: 'count', request, ...terms };
        if (plan.bucketIds !== undefined && !asksAll) {
          const some = await this.#calls.ofOwners<CountResult>(group, plan.bucketIds, call);
          // A bucket has moved, and asking all replica sets does not depend on knowing where.
          asksAll = some?.kind === 'refused' && some.code === 'BUCKET_MOVING';
          if (asksAll) this.#calls.doubt(group);
          if (some !== undefined) return total(name, some);
        }
        if (plan.bucketId === undefined) return total(name, await this.#calls.ofAll(group, call));
        const order = { keyHash: keyHashOf(space, plan.shardingKey) };
        const answer = await this.#calls.ofBucket<CountResult>(plan.bucketId, { ...call, order });
        return total(
          name,
          answer.kind === 'done' ? { ...answer, result: [answer.result] } : answer,
        );
      };
    };
    return (await this.#requests.scan(name, options, make)).result;
  }

  async length(name: string, options: CrudOptions): Promise<number> {
    const { group = DEFAULT_GROUP, mode = 'read' } = options;
    const counts = await this.#requests.repeat(options, (timeoutMs) => {
      const call = { fn: 'length', mode, request: { space: name }, timeoutMs, options };
      return this.#calls.ofAll<number | null>(group, call);
    });
    return counts.reduce<number>((sum, count) => sum + (count ?? missing(name)), 0);
  }

  async truncate(name: string, options: CrudOptions): Promise<void> {
    refuseOwnSpace(name);
    const { group = DEFAULT_GROUP, timeoutMs = TIMEOUT_MS_DEFAULT } = options;
    const call = { fn: 'truncate', request: { space: name }, timeoutMs };
    const done = await this.#calls.writeAll(group, call);
    if (done.includes(false)) missing(name);
  }

  /** Returns the first or last row in the order of an index, by default the primary index. */
  async border(
    border: Border,
    name: string,
    indexId: string | number | undefined,
    options: CrudOptions,
  ): Promise<CrudRows> {
    const { group = DEFAULT_GROUP, mode = 'read' } = options;
    const make: MakeRequest<readonly RowsResult[]> = (space) => {
      const index = findIndex(space, indexId);
      const request: BorderRequest = {
        space: name,
        ...hashesOf(space, index.name),
        index: index.name,
        border,
        fields: borderFields(space, index, options) ?? null,
      };
      const call = { fn: 'border', mode, request, options };
      return (timeoutMs) => this.#calls.ofAll(group, { ...call, timeoutMs });
    };
    const { space, result } = await this.#requests.scan(name, options, make);
    const index = findIndex(space, indexId);
    const given = borderFields(space, index, options);
    const iterator = border === 'max' ? 'REQ' : 'EQ';
    const order = orderParts(index, primaryOf(space));
    const range = { index, iterator, key: [], filters: [], order, fields: given } as const;
    const row = outermost(result, rowOrderOf(range));
    const fields = fieldNumbers(space.definition, options.fields);
    return rowsOf(space, fields === undefined ? row : firstFields(row, fields.length), fields);
  }
}

function total(name: string, answer: StorageAnswer<readonly CountResult[]>): StorageAnswer<number> {
  if (answer.kind !== 'done') return answer;
  const { result } = answer;
  if (result.some(({ isCut }) => isCut)) throw refuseLongScan(name);
  if (result.some(({ isLate }) => isLate)) throw refuseLongCount(name);
  return { kind: 'done', result: result.reduce((sum, { count }) => sum + count, 0) };
}

function missing(name: string): never {
  throw new ClusterError('SCHEMA_MISSING', {
    message: `Space "${name}" doesn't exist on the storages.`,
    details: { space: name },
  });
}

function findIndex(space: CrudSpace, id: string | number | undefined): IndexDefinition {
  const { name, indexes } = space.definition;
  const index =
    id === undefined
      ? primaryOf(space)
      : indexes.find((each) => (typeof id === 'number' ? each.id : each.name) === id);
  if (index === undefined) {
    throw new ClusterError('REQUEST_INVALID', {
      field: 'index',
      message: `Index ${JSON.stringify(id)} of space "${name}" doesn't exist.`,
    });
  }
  if (index.type !== 'hash') return index;
  throw new ClusterError('REQUEST_INVALID', {
    field: 'index',
    message: `Index "${index.name}" of space "${name}" is a hash index, which has no order.`,
  });
}

function borderFields(
  space: CrudSpace,
  index: IndexDefinition,
  { fields }: CrudOptions,
): readonly number[] | undefined {
  const helpers = orderParts(index, primaryOf(space));
  return withHelpers(fieldNumbers(space.definition, fields), helpers);
}

/** Picks the first row in `order` from results that each contain at most one row. */
function outermost(results: readonly RowsResult[], order: RowOrder): Uint8Array {
  const found = results
    .filter(({ rows }) => rows.length > 0)
    .map(({ rows }) => ({ rows, key: sortKey(order, rows, 0) }))
    .toSorted((a, b) => compareKeys(order, a.key, b.key));
  return found[0]?.rows ?? new Uint8Array();
}

function firstFields(row: Uint8Array, count: number): Uint8Array {
  if (row.length === 0) return row;
  const writer = new MsgpackWriter();
  const fields = Array.from({ length: count }, (_, field) => field);
  copyFields(writer, fields, { bytes: row, start: 0, end: skip(row, 0) });
  return writer.take();
}
