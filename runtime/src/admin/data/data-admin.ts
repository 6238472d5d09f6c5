/** Lists the spaces of the cluster and reads pages of their rows, from any instance. */

import type { SpaceOverview, SpacesOverview } from '../../contract/admin/spaces.ts';
import type { CrudRouter } from '../../crud/router/crud-router.ts';
import { askLeader, type Leaders } from '../../failover/ask-leader.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { decodeAs, exactTuple } from '../../net/core/msgpack/decode-exact.ts';
import { skip } from '../../net/core/msgpack/skip.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import { PeerError } from '../../net/peers.ts';
import type { DeclaredSpace } from '../../roles/api/spaces/define-space.ts';
import { RowView } from '../../roles/api/spaces/row-view.ts';
import { parseConditions } from '../../storage/core/conditions.ts';
import { partName } from '../../storage/core/spaces/index-paths.ts';
import { isOwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import type { FoundRows, LocalSpace } from '../peer-methods.ts';
import { adminMethods } from '../peer-methods.ts';
import { noSuchSpace } from './local-data.ts';

interface Options {
  readonly leaders: Leaders;
  readonly crud: Pick<CrudRouter, 'selects' | 'info' | 'keyOf'>;
  readonly hasCrud: (roles: readonly string[]) => boolean;
  readonly declared: (space: string) => DeclaredSpace | undefined;
}

interface Source {
  readonly space: string;
  readonly group: string;
  /** The replica set to read from. If it is omitted, the rows of all replica sets in the vshard group are read. */
  readonly replicaSet?: string | undefined;
}

interface PageRequest extends Source {
  /** The conditions, in crud's format. */
  readonly conditions: unknown;
  readonly after: Uint8Array | undefined;
  readonly limit: number;
  readonly fullscan: boolean;
}

const SELECT_TIMEOUT_MS = 10_000;

export class DataAdmin {
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  async spaces(): Promise<SpacesOverview> {
    const { leaders, hasCrud, declared } = this.#options;
    const sets = Object.entries(leaders.topology().replicasets).toSorted(([, a], [, b]) =>
      a.alias.localeCompare(b.alias, 'en', { numeric: true }),
    );
    const answers = await Promise.all(
      sets.map(async ([uuid, set]) => ({ uuid, set, found: await this.#spacesOrError(uuid) })),
    );
    const spaces = new Map<string, SpaceOverview>();
    for (const { uuid, set, found } of answers) {
      for (const local of typeof found === 'string' ? [] : found) {
        const group = local.shardingKey === null ? null : set.vshard_group;
        const key = JSON.stringify([local.definition.name, group]);
        const space = spaces.get(key) ?? describe(local, group, declared(local.definition.name));
        space.isRouted &&= hasCrud(set.roles);
        addSizes(space, local, { uuid, name: set.alias });
        spaces.set(key, space);
      }
    }
    return {
      spaces: [...spaces.values()].toSorted((a, b) => a.name.localeCompare(b.name, 'en')),
      missing: answers.flatMap(({ set, found }) =>
        typeof found === 'string' ? [{ name: set.alias, error: found }] : [],
      ),
    };
  }

  async definition({ space, group, replicaSet }: Source): Promise<SpaceDefinition> {
    if (isOwnSpace(space)) throw noSuchSpace(space);
    if (replicaSet === undefined)
      return (await this.#options.crud.info.space(space, { group })).definition;
    const found = (await this.#spacesOf(replicaSet)).find((one) => one.definition.name === space);
    if (found === undefined) throw noSuchSpace(space);
    return found.definition;
  }

  /** Returns the one sharding key to which the conditions limit a page, if any. */
  keyOf(request: Source & { readonly conditions: unknown }): readonly unknown[] | undefined {
    return this.#options.crud.keyOf(request, { conditions: request.conditions });
  }

  async rows(request: PageRequest): Promise<FoundRows> {
    const { leaders, crud } = this.#options;
    const { space, group, replicaSet, after, limit, fullscan } = request;
    if (replicaSet !== undefined) {
      const scan = { space, conditions: request.conditions, after: after ?? null, limit };
      return askLeader(leaders, replicaSet, adminMethods.rows, scan);
    }
    const conditions = parseConditions(request.conditions);
    const options = {
      group,
      fullscan,
      timeoutMs: SELECT_TIMEOUT_MS,
      // Fetching one extra row shows whether there is another page.
      first: limit + 1,
      ...(after === undefined ? {} : { after: decodeAs(exactTuple, after) as Tuple }),
    };
    const plan = await crud.selects.explain(space, conditions, options);
    const { rows } = await crud.selects.select(space, conditions, options);
    let [last, end] = [0, 0];
    for (let count = 0; count < limit && end < rows.length; count++)
      [last, end] = [end, skip(rows, end)];
    const next = end < rows.length ? rows.subarray(last, end) : null;
    return { rows: rows.subarray(0, end), next, plan };
  }

  async #spacesOf(uuid: string): Promise<readonly LocalSpace[]> {
    return askLeader(this.#options.leaders, uuid, adminMethods.spaces, {});
  }

  async #spacesOrError(uuid: string): Promise<readonly LocalSpace[] | string> {
    try {
      return await this.#spacesOf(uuid);
    } catch (error) {
      if (error instanceof PeerError || error instanceof ClusterError) return error.message;
      throw error;
    }
  }
}

function describe(
  { definition, shardingKey }: LocalSpace,
  group: string | null,
  declared: DeclaredSpace | undefined,
): SpaceOverview {
  const fields = declared === undefined ? [] : RowView.of(declared).fields;
  const renamed = fields.flatMap(({ name, stored }) =>
    name === stored ? [] : [[stored, name] as const],
  );
  const { name, format, indexes, engine = 'memory', totalOf } = definition;
  return {
    name,
    engine,
    ...(totalOf && { totalOf: totalOf.space }),
    group,
    shardingKey: shardingKey && [...shardingKey],
    isRouted: group !== null,
    fields: format.map(({ name, type, isNullable }) => ({ name, type, isNullable })),
    indexes: indexes.map((index) => ({
      name: index.name,
      type: index.type ?? 'tree',
      unique: index.unique,
      parts: index.parts.map((part) => partName(format, part)),
      bytes: null,
    })),
    ...(renamed.length > 0 && { declaredNames: Object.fromEntries(renamed) }),
    replicaSets: [],
  };
}

function addSizes(
  space: SpaceOverview,
  { rows, stats }: LocalSpace,
  set: { readonly uuid: string; readonly name: string },
): void {
  const bytes = stats?.indexes.reduce((sum, one) => sum + one.bytes, stats.tupleBytes) ?? null;
  space.replicaSets.push({ ...set, rows, bytes });
  for (const index of space.indexes) {
    const here = stats?.indexes.find(({ name }) => name === index.name);
    if (here !== undefined) index.bytes = (index.bytes ?? 0) + here.bytes;
  }
}
