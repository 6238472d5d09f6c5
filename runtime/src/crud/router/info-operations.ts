/** Operations that describe spaces and storages to clients. */

import { addressOf } from '../../net/core/instance-address.ts';
import { isOwnSpace } from '../../storage/core/spaces/own-spaces.ts';
import type { CrudOptions } from '../core/call-options.ts';
import { TIMEOUT_MS_DEFAULT } from '../core/call-options.ts';
import { type CrudSpace, primaryOf } from '../core/crud-space.ts';
import { type DescribedSpace, describeSpace } from '../core/describe-space.ts';
import type { NotNullFields } from '../core/fields.ts';
import { rangesOf, type SpaceRoutes } from '../core/space-routes.ts';
import {
  type InstanceInfo,
  type StorageInfoOptions,
  storageInfo,
} from '../storage/storage-info.ts';
import type { SpaceCache } from './space-cache.ts';
import { DEFAULT_GROUP, type StorageCalls } from './storage-calls.ts';

export class InfoOperations {
  readonly #options: StorageInfoOptions;
  readonly #spaces: SpaceCache;
  readonly #calls: StorageCalls;
  readonly #notNull: () => NotNullFields;

  constructor(
    options: StorageInfoOptions,
    spaces: SpaceCache,
    calls: StorageCalls,
    notNull: () => NotNullFields,
  ) {
    this.#notNull = notNull;
    this.#options = options;
    this.#spaces = spaces;
    this.#calls = calls;
  }

  async space(name: string, options: CrudOptions): Promise<CrudSpace> {
    const { group = DEFAULT_GROUP, timeoutMs = TIMEOUT_MS_DEFAULT } = options;
    return this.#spaces.open(group, name, timeoutMs);
  }

  async schema(name: string, options: CrudOptions): Promise<DescribedSpace> {
    const { group = DEFAULT_GROUP, timeoutMs = TIMEOUT_MS_DEFAULT, cached = false } = options;
    if (!cached) await this.#spaces.load(group, timeoutMs, name);
    return describeSpace(await this.#spaces.open(group, name, timeoutMs), this.#notNull());
  }

  /** Describes all sharded spaces except the runtime's own. */
  async schemas(options: CrudOptions): Promise<ReadonlyMap<string, DescribedSpace>> {
    const spaces = await this.spaces(options);
    return new Map(
      spaces.map((space) => [space.definition.name, describeSpace(space, this.#notNull())]),
    );
  }

  /** The application's sharded spaces in a group, without their totals. */
  async spaces(options: CrudOptions): Promise<readonly CrudSpace[]> {
    const { group = DEFAULT_GROUP, timeoutMs = TIMEOUT_MS_DEFAULT, cached = false } = options;
    if (!cached || this.#spaces.all(group).size === 0) await this.#spaces.load(group, timeoutMs);
    return [...this.#spaces.all(group).values()].filter(
      ({ definition }) => !isOwnSpace(definition.name) && definition.totalOf === undefined,
    );
  }

  /**
   * Returns what a client needs to find the storage of a row: how the space is sharded, and the leader's address for
   * each range of buckets. The addresses are those that this instance currently knows.
   */
  async routes(
    name: string,
    options: CrudOptions,
  ): Promise<SpaceRoutes & { has_sequence: boolean }> {
    const { group = DEFAULT_GROUP } = options;
    const space = await this.space(name, options);
    const bucketCount = this.#calls.bucketCount(group);
    const uris = new Map<string | undefined, string | undefined>();
    for (const [owner, leader] of this.#calls.leaders(group))
      uris.set(owner, leader && addressOf(this.#options.topology(), leader));
    return {
      bucket_count: bucketCount,
      sharding_func: space.sharding.func,
      sharding_key: [...space.sharding.key],
      primary_key: primaryOf(space).parts.map(
        ({ field }) => space.definition.format[field]?.name ?? '',
      ),
      has_sequence: primaryOf(space).sequence !== undefined,
      ranges: rangesOf(bucketCount, (id) => uris.get(this.#calls.ownerOf(group, id))),
    };
  }

  storages(options: CrudOptions): Promise<ReadonlyMap<string, InstanceInfo>> {
    const { group = DEFAULT_GROUP, timeoutMs = TIMEOUT_MS_DEFAULT } = options;
    return storageInfo(this.#options, this.#calls.storages(group), timeoutMs);
  }
}
