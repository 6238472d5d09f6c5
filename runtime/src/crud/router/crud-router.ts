/**
 * The router side of crud. It runs reads and writes of sharded spaces from any instance of the cluster.
 *
 * A single-row operation goes to the replica set that owns the row's bucket. A batch is split by replica set, and is
 * not atomic across them. A query goes to one replica set if its conditions determine the bucket. Otherwise it goes to
 * all. A bucket that moves during such a query could be read twice or not at all, and the query is then repeated.
 *
 * Requests carry a hash of the schema that they were built for, so a storage never acts on a router's stale schema. A
 * write is retried only if the failure proves that nothing was written.
 */

import { Turns } from '../../foundation/async/turns.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { DeclaredSpace } from '../../roles/api/spaces/define-space.ts';
import { DEFAULT_GROUP } from '../../sharding/buckets/bucket-call.ts';
import type { RouterService } from '../../sharding/router/router-service.ts';
import { calledKeyOf, type KeyArguments } from '../core/called-key.ts';
import { type NotNullFields, noNotNullFields } from '../core/fields.ts';
import type { FastPathTargets } from '../fast-path/fast-path-targets.ts';
import { RowRequests } from '../fast-path/row-requests.ts';
import type { StorageInfoOptions } from '../storage/storage-info.ts';
import { CrudStats } from './crud-stats.ts';
import { InfoOperations } from './info-operations.ts';
import { ManyOperations } from './many-operations.ts';
import {
  measuredMany,
  measuredRows,
  measuredSelects,
  measuredSpaceOperations,
} from './measured-operations.ts';
import { RowOperations } from './row-operations.ts';
import { SelectOperations } from './select-operations.ts';
import { SelectShortcut } from './select-shortcut.ts';
import { SpaceCache } from './space-cache.ts';
import { SpaceOperations } from './space-operations.ts';
import { SpaceRequests } from './space-requests.ts';
import { StorageCalls } from './storage-calls.ts';

export interface CrudRouterOptions extends StorageInfoOptions {
  readonly router: RouterService;
  readonly clock: Clock;
  /**
   * The leader connections for sending plain IPROTO requests. If omitted, every request calls a `crud-storage`
   * function.
   */
  readonly targets?: FastPathTargets;
  /** Whether the setting `crud.check_bucket_id` is on. Default: true. */
  readonly checksBucket?: () => boolean;
  /** The setting `crud.rollback_rows_max`, if it is set. */
  readonly rollbackRowsMax?: () => number | undefined;
  /** Whether the current operation belongs to a sampled trace. Default: false. */
  readonly isTraced?: (() => boolean) | undefined;
  /** The fields that the schema explicitly declares as not nullable. Default: none. */
  readonly notNullFields?: () => NotNullFields;
  /** Finds the declaration of a space in any role of the application. Default: there is none. */
  readonly declarationOf?: (space: string) => DeclaredSpace | undefined;
}

export class CrudRouter {
  /** This instance's cache of the schema. */
  readonly spaces: SpaceCache;
  readonly rows: ReturnType<typeof measuredRows>;
  readonly many: ReturnType<typeof measuredMany>;
  readonly selects: ReturnType<typeof measuredSelects>;
  readonly whole: ReturnType<typeof measuredSpaceOperations>;
  readonly info: InfoOperations;
  readonly stats: CrudStats;
  /**
   * The queue that runs each slice of a `*_many` batch in its own turn of the event loop. All batches share the queue,
   * so many concurrent batches delay other work no more than a single one does.
   */
  readonly turns: Turns;
  readonly notNullFields: () => NotNullFields;
  readonly declarationOf: (space: string) => DeclaredSpace | undefined;

  constructor(options: CrudRouterOptions) {
    const { router, clock, targets, isTraced } = options;
    const calls = new StorageCalls(router, options.checksBucket);
    this.notNullFields = options.notNullFields ?? (() => noNotNullFields);
    this.declarationOf = options.declarationOf ?? (() => undefined);
    const spaces = new SpaceCache(calls, clock);
    this.spaces = spaces;
    const requests = new SpaceRequests(spaces, clock);
    const stats = new CrudStats(clock, (space) => spaces.has(space));
    this.stats = stats;
    const fastPath = targets && new RowRequests(targets, clock);
    this.rows = measuredRows(new RowOperations({ requests, calls, fastPath, isTraced }), stats);
    this.turns = new Turns(clock);
    this.many = measuredMany(
      new ManyOperations(requests, calls, this.turns, options.rollbackRowsMax),
      stats,
    );
    const ranges = targets && new SelectShortcut({ router, targets, clock, isTraced });
    const selects = new SelectOperations({ requests, spaces, calls, stats, shortcut: ranges });
    this.selects = measuredSelects(selects, stats);
    this.whole = measuredSpaceOperations(new SpaceOperations(requests, calls), stats);
    this.info = new InfoOperations(options, spaces, calls, this.notNullFields);
  }

  /** Returns the one sharding key that a call is limited to, if it has one and its space is cached. */
  keyOf(
    {
      space,
      group = DEFAULT_GROUP,
    }: { readonly space: string; readonly group?: string | undefined },
    args: KeyArguments,
  ): readonly unknown[] | undefined {
    const known = this.spaces.all(group).get(space);
    return known && calledKeyOf(known, args);
  }
}
