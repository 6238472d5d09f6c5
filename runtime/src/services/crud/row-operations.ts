/** Operations on one row: the storage that has its bucket does them. */
import type { CrudOptions } from '../../core/crud/call-options.ts';
import { type CrudSpace, schemaHash } from '../../core/crud/crud-space.ts';
import { fieldNumbers } from '../../core/crud/fields.ts';
import { isFoundByKey } from '../../core/crud/sharding-key.ts';
import type {
  Change,
  GetRequest,
  RowsResult,
  WriteRequest,
} from '../../core/crud/storage-messages.ts';
import { encode } from '../../core/msgpack/encode.ts';
import type { Shortcut } from '../bucket-call.ts';
import { type CrudRows, returnedFields, rowsOf, toValues } from './crud-rows.ts';
import type { LaneTargets } from './lane-targets.ts';
import {
  type GivenRow,
  type Operations,
  type Placed,
  type PlaceOptions,
  placeGivenKey,
  placeGivenRow,
} from './place-rows.ts';
import { type RowRequest, rowShortcut } from './row-shortcut.ts';
import type { MakeRequest, SpaceRequests } from './space-requests.ts';
import { DEFAULT_GROUP, type StorageCalls } from './storage-calls.ts';
import { renderOperations } from './update-operations.ts';

interface Write {
  readonly change: Change;
  readonly place: (space: CrudSpace, options: PlaceOptions) => Placed;
  readonly operations?: Operations;
}

export class RowOperations {
  readonly #requests: SpaceRequests;
  readonly #calls: StorageCalls;
  readonly #targets: LaneTargets | undefined;

  constructor(requests: SpaceRequests, calls: StorageCalls, targets?: LaneTargets) {
    this.#requests = requests;
    this.#calls = calls;
    this.#targets = targets;
  }

  /** None or one row, by its primary key. */
  async get(name: string, key: unknown, options: CrudOptions): Promise<CrudRows> {
    const { mode = 'read' } = options;
    const make: MakeRequest<RowsResult> = (space) => {
      const { bucketId, values } = placeGivenKey(space, key, this.#placing(options));
      const request: GetRequest = {
        space: name,
        hash: schemaHash(space),
        key: encode(values),
        fields: fieldNumbers(space.definition, options.fields) ?? null,
      };
      const { fields } = request;
      const row = {
        change: 'get',
        space,
        bucketId,
        values: request.key,
        changes: null,
        fields,
      } as const;
      const shortcut = this.#shortcut(row);
      return (timeoutMs) =>
        this.#calls.ofBucket(bucketId, { fn: 'get', mode, request, options, shortcut, timeoutMs });
    };
    const { space, result } = await this.#requests.run(name, options, make);
    return rowsOf(space, result.rows, fieldNumbers(space.definition, options.fields));
  }

  /** Gives the row as it is stored. */
  put(
    change: 'insert' | 'replace',
    name: string,
    row: GivenRow,
    options: CrudOptions,
  ): Promise<CrudRows> {
    const place: Write['place'] = (space, placing) => placeGivenRow(space, row, placing);
    return this.#write(name, { change, place }, options);
  }

  /** Does the operations on the row that has the key of this one, or else inserts it; gives no row. */
  upsert(
    name: string,
    row: GivenRow,
    operations: Operations,
    options: CrudOptions,
  ): Promise<CrudRows> {
    const place: Write['place'] = (space, placing) => placeGivenRow(space, row, placing);
    return this.#write(name, { change: 'upsert', place, operations }, options);
  }

  /** Gives the row as it is then; none where there was none. */
  update(
    name: string,
    key: unknown,
    operations: Operations,
    options: CrudOptions,
  ): Promise<CrudRows> {
    const place: Write['place'] = (space, placing) => placeGivenKey(space, key, placing);
    return this.#write(name, { change: 'update', place, operations }, options);
  }

  /** Gives the row as it was. */
  delete(name: string, key: unknown, options: CrudOptions): Promise<CrudRows> {
    const place: Write['place'] = (space, placing) => placeGivenKey(space, key, placing);
    return this.#write(name, { change: 'delete', place }, options);
  }

  async #write(
    name: string,
    { change, place, operations }: Write,
    options: CrudOptions,
  ): Promise<CrudRows> {
    const make: MakeRequest<RowsResult> = (space) => {
      const { bucketId, values } = place(space, this.#placing(options));
      const request: WriteRequest = {
        space: name,
        hash: schemaHash(space),
        change,
        values: encode(values),
        operations: operations === undefined ? null : encode(toValues(operations, 'operations')),
        fields: returnedFields(space, options),
      };
      const changes = operations === undefined ? null : encodeChanges(operations);
      const row = {
        change,
        space,
        bucketId,
        values: request.values,
        changes,
        fields: request.fields,
      };
      // A plain request does not know of fields that decide the bucket beside the primary key.
      const isPlain = changes === null || isFoundByKey(space);
      const shortcut = isPlain ? this.#shortcut(row) : undefined;
      return (timeoutMs) =>
        this.#calls.ofBucket(bucketId, {
          fn: 'write',
          mode: 'write',
          request,
          options,
          shortcut,
          timeoutMs,
        });
    };
    const { space, result } = await this.#requests.run(name, options, make);
    return rowsOf(space, result.rows, fieldNumbers(space.definition, options.fields));
  }

  #shortcut(row: RowRequest): Shortcut | undefined {
    return this.#targets && rowShortcut(this.#targets, row);
  }

  #placing({ group = DEFAULT_GROUP, bucketId, skipsNullability }: CrudOptions): PlaceOptions {
    return { bucketId, skipsNullability, bucketCount: this.#calls.bucketCount(group) };
  }
}

/** Requests of the protocol count fields as clients do. */
function encodeChanges(operations: Operations): Uint8Array {
  return encode(renderOperations(operations).map((one) => toValues(one, 'operations')));
}
