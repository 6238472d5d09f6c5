/**
 * Single-row operations, each of which runs on the storage that owns the row's bucket. An operation takes the fast path
 * (`fast-path/row-requests.ts`) if it can, and otherwise the general path, which calls `crud-storage` and retries.
 */

import { encode, encodeWith } from '../../net/core/msgpack/encode.ts';
import { isUuidText } from '../../net/core/msgpack/extension.ts';
import { pooledCopy } from '../../net/core/msgpack/pooled-copy.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import { copyFields } from '../../storage/core/memory/tuples/copy-fields.ts';
import type { FieldType } from '../../storage/core/spaces/field-types.ts';
import { refuseTotalWrite } from '../../storage/core/spaces/total-definition.ts';
import type { EncodedTuple } from '../../storage/core/tuple-update.ts';
import { requireFewOperations } from '../../storage/core/tuple-update-operations.ts';
import { type CrudOptions, TIMEOUT_MS_DEFAULT } from '../core/call-options.ts';
import { type CrudSpace, hasOwnId, primaryOf, schemaHash } from '../core/crud-space.ts';
import { operationNamed } from '../core/fast-path-operations.ts';
import { plainOperationsOf } from '../core/plain-operations.ts';
import { type RowTerms, rowTermsOf } from '../core/row-terms.ts';
import { isFoundByKey, keyHashIn } from '../core/sharding-key.ts';
import type { Change, GetRequest, RowsResult, WriteRequest } from '../core/storage-messages.ts';
import type { RowRequest } from '../fast-path/fast-path-call.ts';
import type { RowRequests } from '../fast-path/row-requests.ts';
import { type CrudRows, rowsOf, toValues } from './crud-rows.ts';
import { type GivenRow, type Operations, placeGivenKey, placeGivenRow } from './place-rows.ts';
import type { SpaceRequests } from './space-requests.ts';
import { DEFAULT_GROUP, type StorageCalls } from './storage-calls.ts';
import { renderOperations } from './update-operations.ts';

interface Asked {
  readonly change: 'get' | Change;
  /** A row or a key. */
  readonly given: unknown;
  readonly operations: Operations | undefined;
}

interface Prepared {
  readonly change: Asked['change'];
  readonly space: CrudSpace;
  readonly bucketId: number;
  readonly terms: RowTerms;
  /** An encoded key or tuple. */
  readonly values: Uint8Array;
  /** The update operations in the encoding that `crud-storage` takes. */
  readonly operations: Uint8Array | null;
  /** The same for a plain request. */
  readonly changes: Uint8Array | null;
  /** Only the general path needs the hash, so it is computed on demand. */
  readonly keyHash: () => number | undefined;
}

export interface RowOperationsOptions {
  readonly requests: SpaceRequests;
  readonly calls: StorageCalls;
  readonly fastPath: RowRequests | undefined;
  readonly isTraced: (() => boolean) | undefined;
}

export class RowOperations {
  readonly #requests: SpaceRequests;
  readonly #calls: StorageCalls;
  readonly #fastPath: RowRequests | undefined;
  readonly #isTraced: (() => boolean) | undefined;

  constructor({ requests, calls, fastPath, isTraced }: RowOperationsOptions) {
    this.#requests = requests;
    this.#calls = calls;
    this.#fastPath = fastPath;
    this.#isTraced = isTraced;
  }

  /** Returns the row with this primary key, or no row. */
  get(name: string, key: unknown, options: CrudOptions): Promise<CrudRows> {
    return this.#run(name, { change: 'get', given: key, operations: undefined }, options);
  }

  /** Inserts or replaces a row, and returns it as it was stored. */
  put(
    change: 'insert' | 'replace',
    name: string,
    row: GivenRow,
    options: CrudOptions,
  ): Promise<CrudRows> {
    return this.#run(name, { change, given: row, operations: undefined }, options);
  }

  /** Applies the operations to the row with the same primary key, or else inserts the row. It returns no row. */
  upsert(
    name: string,
    row: GivenRow,
    operations: Operations,
    options: CrudOptions,
  ): Promise<CrudRows> {
    return this.#run(name, { change: 'upsert', given: row, operations }, options);
  }

  /** Returns the updated row, or no row if the key does not exist. */
  update(
    name: string,
    key: unknown,
    operations: Operations,
    options: CrudOptions,
  ): Promise<CrudRows> {
    return this.#run(name, { change: 'update', given: key, operations }, options);
  }

  /** Deletes the row with this primary key and returns it, or returns no row if the key does not exist. */
  delete(name: string, key: unknown, options: CrudOptions): Promise<CrudRows> {
    return this.#run(name, { change: 'delete', given: key, operations: undefined }, options);
  }

  #run(name: string, asked: Asked, options: CrudOptions): Promise<CrudRows> {
    const first = this.#prepareAtOnce(name, asked, options);
    const usual = (terms: CrudOptions, isDiverted = false): Promise<CrudRows> =>
      this.#call(name, terms, isDiverted, (space) =>
        // The request that was prepared at the start is reused while the schema is unchanged. Preparing it again could
        // pick up changes that the caller has since made to its row or key objects.
        space === first?.space ? first : this.#prepare(space, asked, options),
      );
    const fastPath = this.#fastPath;
    const request = fastPath && first && this.#plainRequest(first, options);
    if (fastPath === undefined || first === undefined || request === undefined)
      return usual(options);
    const { promise, resolve, reject } = Promise.withResolvers<CrudRows>();
    const isSent = fastPath.send(request, {
      succeed: (row) => resolve(rowsOf(first.space, copyOf(row, first.terms), first.terms.fields)),
      fail: reject,
      repeat: (timeoutMs) => resolve(usual({ ...options, timeoutMs })),
    });
    return isSent
      ? promise
      : fastPath.callInstead(request, (isDiverted) => usual(options, isDiverted));
  }

  /** Returns undefined if the operation needs the general path. */
  #plainRequest(prepared: Prepared, options: CrudOptions): RowRequest | undefined {
    const { change, space, bucketId, terms, values, changes } = prepared;
    // A plain request cannot carry a trace context.
    if (
      !terms.isPlain ||
      !hasOwnId(space) ||
      !arePlain(space, changes) ||
      this.#isTraced?.() === true
    )
      return undefined;
    const { group = DEFAULT_GROUP, timeoutMs = TIMEOUT_MS_DEFAULT } = options;
    const owner = this.#calls.ownerOf(group, bucketId);
    if (owner === undefined) return undefined;
    const bytes = changes === null ? values : joined(values, changes);
    const body = { bytes, at: 0, end: values.length, changesEnd: bytes.length, bucketAt: -1 };
    return { operation: operationNamed(change), space, owner, bucketId, timeoutMs, body };
  }

  /**
   * Builds the request from the cached schema. Returns undefined if the space is not cached or the arguments do not fit
   * the cached schema. The general path then loads the current schema, and reports the error if there still is one.
   */
  #prepareAtOnce(name: string, asked: Asked, options: CrudOptions): Prepared | undefined {
    try {
      const space = this.#requests.knownSpace(name, options);
      return space && this.#prepare(space, asked, options);
    } catch {
      return undefined;
    }
  }

  #prepare(space: CrudSpace, { change, given, operations }: Asked, options: CrudOptions): Prepared {
    if (change !== 'get') refuseTotalWrite(space.definition);
    const { group = DEFAULT_GROUP, skipsNullability } = options;
    const bucketCount = this.#calls.bucketCount(group);
    const checksBucket = this.#calls.checksBucket();
    const placing = { bucketId: options.bucketId, skipsNullability, bucketCount, checksBucket };
    const isOfKey = change === 'get' || change === 'update' || change === 'delete';
    const { bucketId, values } = isOfKey
      ? placeGivenKey(space, given, placing)
      : placeGivenRow(space, given as GivenRow, placing);
    const changes = operations === undefined ? null : encodeChanges(operations);
    return {
      change,
      space,
      bucketId,
      values: encodeTyped(space, values, isOfKey),
      keyHash: () => keyHashIn(space, values, isOfKey),
      operations: operations === undefined ? null : encode(toValues(operations, 'operations')),
      changes,
      terms: rowTermsOf(space.definition, change, options),
    };
  }

  async #call(
    name: string,
    options: CrudOptions,
    isDiverted: boolean,
    prepare: (space: CrudSpace) => Prepared,
  ): Promise<CrudRows> {
    let fields: readonly number[] | undefined;
    const { space, result } = await this.#requests.run<RowsResult>(name, options, (known) => {
      const prepared = prepare(known);
      ({ fields } = prepared.terms);
      const isGet = prepared.change === 'get';
      const fn = isGet ? 'get' : 'write';
      const mode = isGet ? (options.mode ?? 'read') : 'write';
      const request = storageRequest(prepared);
      const order = { keyHash: prepared.keyHash(), isDiverted };
      return (timeoutMs) =>
        this.#calls.ofBucket(prepared.bucketId, { fn, mode, request, options, timeoutMs, order });
    });
    return rowsOf(space, result.rows, fields);
  }
}

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  return encodeWith((out) => {
    out.raw(first, 0, first.length);
    out.raw(second, 0, second.length);
  });
}

function copyOf(row: EncodedTuple | undefined, { fields, noReturn }: RowTerms): Uint8Array {
  if (row === undefined || noReturn) return new Uint8Array(0);
  if (fields === undefined) return pooledCopy(row.bytes, row.start, row.end);
  return encodeWith((out) => copyFields(out, fields, row));
}

/** A plain request would let an update change the fields of the sharding key that are outside the primary key. */
function arePlain(space: CrudSpace, changes: Uint8Array | null): boolean {
  return changes === null || (isFoundByKey(space) && plainOperationsOf(space).allow(changes, 0));
}

function storageRequest(prepared: Prepared): GetRequest | WriteRequest {
  const { change, values, operations, terms } = prepared;
  const { fields = null, noReturn, preserved, retired, checkedFields } = terms;
  const space = prepared.space.definition.name;
  const hash = schemaHash(prepared.space);
  if (change === 'get') return { space, hash, key: values, fields };
  return {
    space,
    hash,
    change,
    values,
    operations,
    fields: noReturn ? 'none' : fields,
    ...(preserved && { preserved }),
    ...(retired && { retired }),
    ...(checkedFields && { checkedFields }),
  };
}

/** Encodes a row or a key with its UUIDs in their stored form, which saves the storage a conversion. */
function encodeTyped(space: CrudSpace, values: Tuple, isKey: boolean): Uint8Array {
  const fields: readonly { readonly type: FieldType }[] = isKey
    ? primaryOf(space).parts
    : space.definition.format;
  if (!fields.some(({ type }) => type === 'uuid')) return encode(values);
  return encodeWith((out) => {
    out.arrayHeader(values.length);
    for (const [at, value] of values.entries()) {
      if (fields[at]?.type === 'uuid' && typeof value === 'string' && isUuidText(value))
        out.uuid(value);
      else out.value(value);
    }
  });
}

/** Encodes operations for a plain IPROTO request, which numbers fields from 1, as clients do. */
function encodeChanges(operations: Operations): Uint8Array {
  requireFewOperations(operations.length);
  return encode(renderOperations(operations).map((one) => toValues(one, 'operations')));
}
