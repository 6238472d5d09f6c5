/**
 * Counts this router's crud operations and measures their latency, for each space. Nothing is collected until the
 * setting `stats` is turned on, in the `crud` section of the cluster config or with `crud.cfg`.
 */

import type { Clock } from '../../foundation/clock.ts';
import { skip } from '../../net/core/msgpack/skip.ts';
import { RecentQuantile } from '../core/recent-quantile.ts';
import { defaultStatsConfig, type StatsConfig } from '../core/stats-config.ts';
import type { SelectResult } from '../core/storage-messages.ts';

export type MeasuredOperation =
  | 'insert'
  | 'insert_many'
  | 'get'
  | 'replace'
  | 'replace_many'
  | 'update'
  | 'upsert'
  | 'upsert_many'
  | 'delete'
  | 'select'
  | 'truncate'
  | 'len'
  | 'count'
  | 'borders';

export type OperationStatus = 'ok' | 'error';

interface Collector {
  count: number;
  seconds: number;
  readonly recent: RecentQuantile | undefined;
}

/** The additional counters of selects. */
export interface SelectDetails {
  map_reduces: number;
  tuples_fetched: number;
  tuples_lookup: number;
}

interface SpaceCollectors {
  readonly operations: Map<MeasuredOperation, Readonly<Record<OperationStatus, Collector>>>;
  readonly details: SelectDetails;
}

/** The statistics for one space, operation and status. Times are in seconds. */
export interface OperationFigures {
  readonly space: string;
  readonly operation: MeasuredOperation;
  readonly status: OperationStatus;
  readonly count: number;
  readonly time: number;
  /** The 0.99 latency quantile over the last `stats_quantile_max_age_time` seconds. */
  readonly recent: number | undefined;
}

export interface CrudFigures {
  readonly operations: readonly OperationFigures[];
  readonly selects: readonly (readonly [space: string, details: SelectDetails])[];
}

const QUANTILE = 0.99;

const unmeasured = (): void => undefined;

export class CrudStats {
  readonly #clock: Clock;
  readonly #isKnown: (space: string) => boolean;
  readonly #spaces = new Map<string, SpaceCollectors>();
  #config = defaultStatsConfig;

  /**
   * `isKnown` returns whether a space exists. Operations on unknown spaces are not counted, because requests with
   * arbitrary space names could otherwise fill the memory.
   */
  constructor(clock: Clock, isKnown: (space: string) => boolean) {
    this.#clock = clock;
    this.#isKnown = isKnown;
  }

  get config(): StatsConfig {
    return this.#config;
  }

  /** Applies the statistics settings. If they differ from the current ones, the collected statistics are reset. */
  configure(config: StatsConfig): void {
    if (JSON.stringify(config) === JSON.stringify(this.#config)) return;
    this.#config = config;
    this.reset();
  }

  reset(): void {
    this.#spaces.clear();
  }

  observe<Result>(
    operation: MeasuredOperation,
    space: string,
    work: () => Promise<Result>,
    isOk: (result: Result) => boolean = () => true,
  ): Promise<Result> {
    if (!this.#config.stats) return work();
    const end = this.begin(operation, space);
    const working = work();
    working.then(
      (result) => end(isOk(result) ? 'ok' : 'error'),
      () => end('error'),
    );
    return working;
  }

  /** Starts timing an operation, and returns a function that records its status and duration when it ends. */
  begin(operation: MeasuredOperation, space: string): (status: OperationStatus) => void {
    if (!this.#config.stats) return unmeasured;
    const begunMs = this.#clock.monotonicMs();
    return (status) => {
      const nowMs = this.#clock.monotonicMs();
      const collectors = this.#collectorsOf(space);
      if (collectors === undefined) return;
      const { operations } = collectors;
      const of = operations.get(operation) ?? { ok: this.#collector(), error: this.#collector() };
      operations.set(operation, of);
      const seconds = (nowMs - begunMs) / 1000;
      of[status].count++;
      of[status].seconds += seconds;
      of[status].recent?.add(seconds, nowMs);
    };
  }

  /** Counts a select that goes to all replica sets. */
  mapsAndReduces(space: string): void {
    const details = this.#collectorsOf(space)?.details;
    if (details !== undefined) details.map_reduces++;
  }

  fetched(space: string, { rows, seen }: SelectResult): void {
    const details = this.#collectorsOf(space)?.details;
    if (details === undefined) return;
    details.tuples_lookup += seen;
    for (let at = 0; at < rows.length; at = skip(rows, at)) details.tuples_fetched++;
  }

  /** Returns the statistics for `/metrics`, or undefined if they are not published there. */
  published(): CrudFigures | undefined {
    return this.#config.stats && this.#config.stats_driver === 'metrics'
      ? this.figures()
      : undefined;
  }

  figures(): CrudFigures {
    const nowMs = this.#clock.monotonicMs();
    const spaces = [...this.#spaces];
    return {
      operations: spaces.flatMap(([space, { operations }]) =>
        [...operations].flatMap(([operation, of]) =>
          (['ok', 'error'] as const).map((status) => {
            const { count, seconds, recent } = of[status];
            return {
              space,
              operation,
              status,
              count,
              time: seconds,
              recent: recent?.at(QUANTILE, nowMs),
            };
          }),
        ),
      ),
      selects: spaces
        .filter(([, { operations }]) => operations.has('select'))
        .map(([space, { details }]) => [space, details] as const),
    };
  }

  #collectorsOf(space: string): SpaceCollectors | undefined {
    if (!this.#config.stats) return undefined;
    const known = this.#spaces.get(space);
    if (known !== undefined || !this.#isKnown(space)) return known;
    const details = { map_reduces: 0, tuples_fetched: 0, tuples_lookup: 0 };
    const made: SpaceCollectors = { operations: new Map(), details };
    this.#spaces.set(space, made);
    return made;
  }

  #collector(): Collector {
    const { stats_driver, stats_quantiles, ...of } = this.#config;
    const hasQuantiles = stats_quantiles && stats_driver === 'metrics';
    const options = {
      error: of.stats_quantile_tolerated_error,
      ages: of.stats_quantile_age_buckets_count,
      maxAgeMs: of.stats_quantile_max_age_time * 1000,
    };
    return { count: 0, seconds: 0, recent: hasQuantiles ? new RecentQuantile(options) : undefined };
  }
}
