/** Serves crud reads on a storage. Long scans run in slices, so that other requests wait a few milliseconds at most. */

import type { Clock } from '../../foundation/clock.ts';
import { errorNumber } from '../../foundation/error-numbers.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { RANGE_BYTES_MAX } from '../../net/core/iproto/covered-range.ts';
import { decodeAs, exactKeys } from '../../net/core/msgpack/decode-exact.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import type { SpaceStorage } from '../../sharding/spaces/space-access.ts';
import type { IteratorType, Reader } from '../../storage/core/engine.ts';
import { isMultikey } from '../../storage/core/spaces/index-paths.ts';
import type { IndexDefinition } from '../../storage/core/spaces/space-definition.ts';
import { bucketFilter } from '../core/choose-bucket.ts';
import type { CrudSpace } from '../core/crud-space.ts';
import { readFilter } from '../core/filters/filter-messages.ts';
import { countRange } from '../core/select/plan-count.ts';
import { hasAllRows } from '../core/select/range-rows.ts';
import { RowScan } from '../core/select/scan-rows.ts';
import type { IndexRange } from '../core/select/split-range.ts';
import type {
  BorderRequest,
  CountRequest,
  CountResult,
  GetRequest,
  RowsResult,
  SelectRequest,
  SelectResult,
  Stale,
} from '../core/storage-messages.ts';
import type { CrudKeys } from '../top/crud-keys.ts';
import { LongScans } from './long-scans.ts';
import { type MadeFor, openCrudSpace } from './storage-spaces.ts';

export interface StorageReadsOptions {
  readonly storage: () => SpaceStorage;
  readonly hasBucket: (id: number) => boolean;
  readonly clock: Clock;
  readonly crudKeys?: CrudKeys | undefined;
}

/** A scan works for `SLICE_MS`, and then pauses for `PAUSE_RATIO` times as long. */
const SLICE_MS = 3;
const PAUSE_RATIO = 0.5;
/** How many rows are scanned between two checks of the clock. */
const STEP_ROWS = 256;

export class StorageReads {
  readonly #options: StorageReadsOptions;
  readonly #longScans: LongScans;

  constructor(options: StorageReadsOptions) {
    this.#options = options;
    this.#longScans = new LongScans(options.clock);
  }

  async get(request: GetRequest): Promise<RowsResult | Stale> {
    this.#options.crudKeys?.read(request);
    return this.#read(request, (reader, space) => {
      const primary = indexOf(space, space.definition.indexes[0]?.name ?? '');
      const key = decodeAs(exactKeys, request.key) as Tuple;
      const { fields } = request;
      return firstRow(reader, space, { index: primary, iterator: 'EQ', key, fields });
    });
  }

  /** Returns the first or last row of an index, or no row if it is empty. */
  async border(request: BorderRequest): Promise<RowsResult | Stale> {
    return this.#read(request, (reader, space) => {
      const index = indexOf(space, request.index);
      const iterator = request.border === 'min' ? 'EQ' : 'REQ';
      return firstRow(reader, space, { index, iterator, key: [], fields: request.fields });
    });
  }

  async select(request: SelectRequest): Promise<SelectResult | Stale> {
    this.#options.crudKeys?.read(request);
    const { after, fields, rowsMax, patienceMs } = request;
    const limits = { fields: fields ?? undefined, rowsMax, bytesMax: RANGE_BYTES_MAX };
    const scan = await this.#scan(request, { ...limits, after: after ?? undefined }, patienceMs);
    if ('kind' in scan) return scan;
    const { rows, isLast, place, seen } = scan;
    return { rows, isLast, place: place ?? null, seen };
  }

  async count(request: CountRequest): Promise<CountResult | Stale> {
    this.#options.crudKeys?.read(request);
    const known = await this.#read(request, (reader, space) => {
      this.#requireBuckets(request.buckets);
      const count = countWithoutScan(reader, space, scanOf(space, request));
      return count === undefined ? undefined : { count, seen: 0, isCut: false };
    });
    if (known !== undefined) return known;
    const unlimited = { rowsMax: Number.POSITIVE_INFINITY, bytesMax: RANGE_BYTES_MAX };
    const limits = { ...unlimited, fields: 'none', after: undefined } as const;
    const { seenMax, patienceMs = Number.POSITIVE_INFINITY } = request;
    const scan = await this.#scan(request, limits, patienceMs);
    if ('kind' in scan) return scan;
    const { taken: count, seen, isLast } = scan;
    const isCut = !isLast && seenMax !== null && seen >= seenMax;
    return { count, seen, isCut, isLate: !isLast && !isCut };
  }

  /** Returns the number of rows, or null if the space does not exist. */
  async length(name: string): Promise<number | null> {
    return this.#options.storage().read((reader) => {
      return reader.space(name) === undefined ? null : reader.count(name);
    });
  }

  /** Scans until the request is satisfied, or its time or its limit of scanned rows runs out. */
  async #scan(
    request: SelectRequest | CountRequest,
    limits: Pick<
      ConstructorParameters<typeof RowScan>[0],
      'fields' | 'after' | 'rowsMax' | 'bytesMax'
    >,
    patienceMs: number,
  ): Promise<RowScan | Stale> {
    const { clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + patienceMs;
    const seenMax = request.seenMax ?? Number.POSITIVE_INFINITY;
    let scan: RowScan | undefined;
    const slice = async (): Promise<RowScan | Stale | undefined> => {
      const beganMs = clock.monotonicMs();
      const worked = await this.#read(request, (reader, space) => {
        this.#requireBuckets(request.buckets);
        scan ??= new RowScan({ ...scanOf(space, request), ...limits });
        const steps = { limit: seenMax, untilMs: beganMs + SLICE_MS, rows: request.yieldEvery };
        this.#work(scan, reader, steps);
        return scan;
      });
      const isOver = 'kind' in worked || worked.isOver || worked.seen >= seenMax;
      if (isOver || clock.monotonicMs() >= deadlineMs) return worked;
      await clock.sleep(PAUSE_RATIO * (clock.monotonicMs() - beganMs));
      return undefined;
    };
    const rest = async (): Promise<RowScan | Stale> => {
      for (;;) {
        const result = await slice();
        if (result !== undefined) return result;
      }
    };
    return (await slice()) ?? this.#longScans.run(deadlineMs - clock.monotonicMs(), rest);
  }

  #requireBuckets(ids: readonly number[] | undefined): void {
    const moved = ids?.find((id) => !this.#options.hasBucket(id));
    if (moved === undefined) return;
    const message = `bucket ${moved} is not on the replica set that was queried.`;
    throw new ClusterError('BUCKET_MOVING', { message });
  }

  #work(
    scan: RowScan,
    reader: Reader,
    slice: { readonly limit: number; readonly untilMs: number; readonly rows: number },
  ): void {
    const last = Math.min(slice.limit, scan.seen + slice.rows);
    while (!scan.isOver && scan.seen < last) {
      scan.step(reader, Math.min(STEP_ROWS, last - scan.seen));
      if (this.#options.clock.monotonicMs() >= slice.untilMs) return;
    }
  }

  async #read<Result>(
    request: MadeFor,
    work: (reader: Reader, space: CrudSpace) => Result,
  ): Promise<Result | Stale> {
    const { storage } = this.#options;
    return storage().read((reader) => {
      const space = openCrudSpace(reader, request);
      return 'kind' in space ? space : work(reader, space);
    });
  }
}

function countWithoutScan(reader: Reader, space: CrudSpace, range: IndexRange): number | undefined {
  const { index, key, filters } = range;
  // Even a disk space knows its size. An index that excludes nil may have fewer rows, and so may a multikey index.
  const isWhole = key.length + filters.length === 0 && !isMultikey(index) && hasAllRows(index, []);
  return isWhole ? reader.count(space.definition.name) : countRange(reader, space, range);
}

interface FirstRow {
  readonly index: IndexDefinition;
  readonly iterator: IteratorType;
  readonly key: Tuple;
  readonly fields: readonly number[] | null;
}

function firstRow(
  reader: Reader,
  { definition }: CrudSpace,
  { fields, ...range }: FirstRow,
): RowsResult {
  const limits = { rowsMax: 1, bytesMax: RANGE_BYTES_MAX, after: undefined, filters: [] };
  const scan = new RowScan({ space: definition, ...range, ...limits, fields: fields ?? undefined });
  scan.step(reader, 1);
  return { rows: scan.rows };
}

function scanOf(
  space: CrudSpace,
  { index, iterator, key, filters, buckets, isReversed }: SelectRequest | CountRequest,
): Pick<
  ConstructorParameters<typeof RowScan>[0],
  'space' | 'index' | 'iterator' | 'key' | 'filters' | 'isReversed'
> {
  return {
    space: space.definition,
    index: indexOf(space, index),
    iterator,
    key: decodeAs(exactKeys, key) as Tuple,
    filters: [...(buckets ? [bucketFilter(space, buckets)] : []), ...filters.map(readFilter)],
    isReversed,
  };
}

function indexOf({ definition }: CrudSpace, name: string): IndexDefinition {
  const index = definition.indexes.find((each) => each.name === name);
  if (index !== undefined) return index;
  throw new ClusterError('SCHEMA_MISSING', {
    message: `Space "${definition.name}" has no index "${name}".`,
    protocolNumber: errorNumber.NO_SUCH_INDEX_ID,
  });
}
