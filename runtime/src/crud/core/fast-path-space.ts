/**
 * A sharded space, prepared for crud's fast path, which forwards requests without decoding them. The class computes a
 * row's bucket from the raw MessagePack of a request, and reads its options.
 *
 * The methods that compute a bucket return 0 if they cannot. The request must then be decoded and take the general
 * path, which handles every request but is slower.
 */

import { isArrayAt, skip } from '../../net/core/msgpack/skip.ts';
import { bucketOfCrc } from '../../sharding/core/bucket-id.ts';
import { DEFAULT_SHARDING_FUNCTION } from '../../sharding/core/sharding-functions.ts';
import { fieldCount, firstField, isNil } from '../../storage/core/memory/tuples/raw-values.ts';
import type { FieldType } from '../../storage/core/spaces/field-types.ts';
import { bucketFieldOf, type CrudSpace, hasOwnId, primaryOf } from './crud-space.ts';
import { FastPathOptions } from './fast-path-options.ts';
import { FastPathRow } from './fast-path-row.ts';
import { type PlainOperations, plainOperationsOf } from './plain-operations.ts';
import { addEncoded, addText, FIRST_CRC, UNKNOWN_PART } from './raw-sharding-key.ts';
import { isFoundByKey, shardingFieldsOf } from './sharding-key.ts';

/** The field types whose values can be hashed without decoding. */
const plainTypes: ReadonlySet<FieldType> = new Set(['string', 'unsigned', 'integer', 'number']);

export class FastPathSpace {
  readonly source: CrudSpace;
  readonly options: FastPathOptions;
  /** Converts objects to tuples. */
  readonly row: FastPathRow;
  /**
   * Whether updates and upserts can take the fast path. They must never change a row's sharding key. The fast path
   * sends them as ordinary IPROTO requests, for which the storage rejects only changes to the primary key. So this is
   * true only if the primary key contains the whole sharding key.
   */
  readonly isChangeable: boolean;
  readonly operations: PlainOperations;
  /** The offset of the bucket field in the tuple that was last passed to `bucketOfTuple`. */
  bucketAt = 0;
  readonly #keyParts: number;
  /**
   * The positions of the sharding key's fields in the primary key. It is undefined if the primary key lacks one of them
   * or includes the bucket field.
   */
  readonly #inKey: readonly number[] | undefined;
  readonly #fields: readonly number[];
  readonly #bucketField: number;
  readonly #add: typeof addText;
  readonly #positions: Int32Array;

  private constructor(space: CrudSpace, notNull: ReadonlySet<string> | undefined) {
    this.source = space;
    this.#fields = shardingFieldsOf(space);
    this.#bucketField = bucketFieldOf(space);
    this.#positions = new Int32Array(Math.max(this.#bucketField, ...this.#fields) + 1);
    const { parts } = primaryOf(space);
    this.#keyParts = parts.length;
    const places = this.#fields.map((field) => parts.findIndex((part) => part.field === field));
    const hasBucket = parts.some(({ field }) => field === this.#bucketField);
    this.#inKey = hasBucket || places.includes(-1) ? undefined : places;
    this.isChangeable = isFoundByKey(space);
    this.operations = plainOperationsOf(space);
    this.#add = space.sharding.func === DEFAULT_SHARDING_FUNCTION ? addText : addEncoded;
    this.row = new FastPathRow(space);
    this.options = new FastPathOptions(space.definition, notNull);
  }

  /** Prepares a space for the fast path. Returns undefined if its buckets cannot be computed without decoding. */
  static of(space: CrudSpace, notNull?: ReadonlySet<string>): FastPathSpace | undefined {
    const { format } = space.definition;
    const fields = shardingFieldsOf(space);
    const isPlain = fields.every((field) => plainTypes.has(format[field]?.type ?? 'any'));
    return isPlain && space.definition.indexes.length > 0 && hasOwnId(space)
      ? new FastPathSpace(space, notNull)
      : undefined;
  }

  /** Returns the bucket of a primary key, which is an array of parts or a single value. */
  bucketOfKey(bytes: Uint8Array, keyAt: number, bucketCount: number): number {
    const isArray = isArrayAt(bytes, keyAt);
    const count = isArray ? fieldCount(bytes, keyAt) : 1;
    if (this.#inKey === undefined || count !== this.#keyParts) return 0;
    let crc = FIRST_CRC;
    for (const place of this.#inKey) {
      let at = isArray ? firstField(bytes, keyAt) : keyAt;
      for (let left = place; left > 0; left--) at = skip(bytes, at);
      crc = this.#add(crc, bytes, at);
      if (crc === UNKNOWN_PART) return 0;
    }
    return bucketOfCrc(crc, bucketCount);
  }

  /** Returns the bucket of a tuple. If the tuple already has a bucket id, returns 0, which selects the general path. */
  bucketOfTuple(bytes: Uint8Array, tupleAt: number, bucketCount: number): number {
    const positions = this.#positions;
    if (fieldCount(bytes, tupleAt) < positions.length) return 0;
    let at = firstField(bytes, tupleAt);
    for (let field = 0; field < positions.length; field++) {
      positions[field] = at;
      at = skip(bytes, at);
    }
    this.bucketAt = positions[this.#bucketField] as number;
    if (!isNil(bytes, this.bucketAt)) return 0;
    let crc = FIRST_CRC;
    for (const field of this.#fields) {
      crc = this.#add(crc, bytes, positions[field] as number);
      if (crc === UNKNOWN_PART) return 0;
    }
    return bucketOfCrc(crc, bucketCount);
  }
}
