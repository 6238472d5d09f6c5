/** Lists the spaces of the cluster and opens them for reading, from any instance. */

import type { SpacesOverview } from '../../contract/admin/spaces.ts';
import { calledKeyOf } from '../../crud/core/called-key.ts';
import type { CrudRouter } from '../../crud/router/crud-router.ts';
import { askLeader } from '../../failover/ask-leader.ts';
import type { DeclaredSpace } from '../../roles/api/spaces/define-space.ts';
import { isOwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import { adminMethods } from '../peer-methods.ts';
import { askSet, requireAll, type SetFailure } from './ask-sets.ts';
import { scannedSpace } from './core/plan-scan.ts';
import { describeSpaces } from './describe-spaces.ts';
import { noSuchSpace } from './local-data.ts';
import { type MergeOptions, readMerged } from './read-merged.ts';
import { readRouted } from './read-routed.ts';
import { readInTurn, readOne } from './read-unsharded.ts';
import {
  compareNames,
  groupOf,
  type Holder,
  newestCopy,
  type SpaceReading,
} from './space-holders.ts';

interface Options extends MergeOptions {
  readonly crud: Pick<CrudRouter, 'selects' | 'info'>;
  readonly hasCrud: (roles: readonly string[]) => boolean;
  readonly storesBuckets: (roles: readonly string[]) => boolean;
  /** Returns the bucket count of a vshard group, or undefined until the group is bootstrapped. */
  readonly bucketCount: (group: string) => number | undefined;
  /** Whether the setting `crud.check_bucket_id` is on. Otherwise a row need not be in the bucket of its key. */
  readonly checksBucket: () => boolean;
  readonly declared: (space: string) => DeclaredSpace | undefined;
}

interface Source {
  readonly space: string;
  readonly group: string;
  /** The replica set to read from. By default, the rows of all replica sets are read. */
  readonly replicaSet?: string | undefined;
  readonly allowPartial: boolean;
}

export interface OpenSpace extends SpaceReading {
  /** Returns the one sharding key to which the conditions limit a page, if any. */
  readonly keyOf: (conditions: unknown) => readonly unknown[] | undefined;
}

interface Survey {
  /** One entry for each space of each replica set that responded. */
  readonly holders: readonly Holder[];
  readonly failures: readonly SetFailure[];
}

export class DataAdmin {
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  async spaces(): Promise<SpacesOverview> {
    const { holders, failures } = await this.#survey();
    return {
      spaces: describeSpaces(holders, this.#options),
      missing: failures.map(({ name, error }) => ({ name, error: error.message })),
    };
  }

  async open(source: Source): Promise<OpenSpace> {
    const { space, group, replicaSet } = source;
    if (isOwnSpace(space)) throw noSuchSpace(space);
    const found = await (replicaSet === undefined ? this.#survey() : this.#surveyOne(replicaSet));
    const named = found.holders.filter(({ local }) => local.definition.name === space);
    const inGroup = named.filter((one) => replicaSet !== undefined || groupOf(one) === group);
    const holders = inGroup.length > 0 ? inGroup : named.filter((one) => groupOf(one) === null);
    const [first] = holders;
    if (first === undefined) {
      requireAll(found.failures);
      throw noSuchSpace(space);
    }
    const reading =
      replicaSet === undefined
        ? await this.#everywhere(source, [first, ...holders.slice(1)], found.failures)
        : readOne(this.#options.leaders, first, 'only the chosen replica set is read');
    const key = first.local.shardingKey;
    const keyOf = (conditions: unknown): readonly unknown[] | undefined =>
      key === null ? undefined : calledKeyOf(scannedSpace(reading.definition, key), { conditions });
    return { ...reading, keyOf };
  }

  async #everywhere(
    source: Source,
    holders: readonly [Holder, ...Holder[]],
    failures: readonly SetFailure[],
  ): Promise<SpaceReading> {
    const { leaders, crud, hasCrud, checksBucket, bucketCount } = this.#options;
    const { space, group, allowPartial } = source;
    const [{ local }] = holders;
    if (local.definition.isReference === true) {
      const copy = newestCopy(holders);
      return readOne(leaders, copy, `every storage has a copy, and that of ${copy.name} is read`);
    }
    if (local.shardingKey === null) return readInTurn(leaders, { holders, failures, allowPartial });
    const storages = this.#storagesOf(group);
    const silent = failures.filter(({ uuid }) => storages.includes(uuid));
    // Crud asks only the owner of a key, and holds back bucket moves for a scan, but has no partial results.
    if (holders.every(({ roles }) => hasCrud(roles)) && !(allowPartial && silent.length > 0)) {
      const { definition } = await crud.info.space(space, { group });
      const routed = { space, group, forceMapCall: !checksBucket() };
      return { definition, read: (request) => readRouted(crud, routed, request) };
    }
    const isOnAll = storages.every((uuid) => holders.some((one) => one.uuid === uuid));
    const sets = { holders, failures: silent, allowPartial };
    return readMerged(this.#options, sets, isOnAll ? bucketCount(group) : undefined);
  }

  #storagesOf(group: string): readonly string[] {
    const { leaders, storesBuckets } = this.#options;
    return Object.entries(leaders.topology().replicasets)
      .filter(([, set]) => set.vshard_group === group && storesBuckets(set.roles))
      .map(([uuid]) => uuid);
  }

  async #survey(): Promise<Survey> {
    const answers = await Promise.all(
      Object.entries(this.#options.leaders.topology().replicasets)
        .toSorted(([, a], [, b]) => compareNames(a.alias, b.alias))
        .map(([uuid, { alias: name }]) => askSet({ uuid, name }, () => this.#surveyOne(uuid))),
    );
    return {
      holders: answers.flatMap((one) => ('error' in one ? [] : one.holders)),
      failures: answers.filter((one) => 'error' in one),
    };
  }

  async #surveyOne(uuid: string): Promise<Survey> {
    const { leaders } = this.#options;
    const spaces = await askLeader(leaders, uuid, adminMethods.spaces, {});
    const set = leaders.topology().replicasets[uuid];
    if (set === undefined) return { holders: [], failures: [] };
    const { alias: name, roles, vshard_group: vshardGroup } = set;
    const holders = spaces.map((local) => ({ uuid, name, roles, vshardGroup, local }));
    return { holders, failures: [] };
  }
}
