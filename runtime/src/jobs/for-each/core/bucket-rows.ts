/** The rows of one space in one bucket, in the order of their primary keys. Rows and keys stay encoded. */
import { compareKeyValues } from '../../../crud/core/select/compare-rows.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { encode, encodeWith } from '../../../net/core/msgpack/encode.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import type { Tuple } from '../../../net/core/values/values.ts';
import { BUCKET_ID, bucketFieldIn } from '../../../storage/core/buckets/sharding-metadata.ts';
import type { RawRange, Reader } from '../../../storage/core/engine.ts';
import { locateField } from '../../../storage/core/memory/tuples/raw-values.ts';
import { writeKeyOf } from '../../../storage/core/memory/tuples/write-key-of.ts';
import type {
  IndexDefinition,
  SpaceDefinition,
} from '../../../storage/core/spaces/space-definition.ts';

export class BucketRows {
  readonly #reader: Reader;
  readonly #space: SpaceDefinition;
  readonly #primary: IndexDefinition;
  readonly #bucketField: number;
  readonly #bucketId: number;

  constructor(reader: Reader, space: SpaceDefinition, bucketId: number) {
    this.#reader = reader;
    this.#space = space;
    this.#primary = space.indexes[0] as IndexDefinition;
    this.#bucketField = bucketFieldIn(space) ?? 0;
    this.#bucketId = bucketId;
  }

  /** Describes the primary key. A position is meaningless under another one. */
  get order(): string {
    const { format } = this.#space;
    return this.#primary.parts
      .map(({ field, collation = '' }) => `${format[field]?.name}:${collation}`)
      .join();
  }

  /** Returns the row after this key, or with null the first row. */
  next(after: Uint8Array | null): Uint8Array | undefined {
    return this.#inBucket('EQ', after);
  }

  /** Returns the key of the last row. With `atMost`, later rows do not count. */
  lastKey(atMost: Uint8Array | null = null): Uint8Array | undefined {
    if (atMost !== null && this.has(atMost)) return atMost;
    const row = this.#inBucket('REQ', atMost);
    return row && this.keyOf(row);
  }

  has(key: Uint8Array): boolean {
    return this.#one({ index: this.#primary.name, iterator: 'EQ', key, limit: 1 }) !== undefined;
  }

  /** Returns the lowest later bucket that has rows on this replica set, or Infinity. */
  nextBucket(): number {
    const key = encode([this.#bucketId]);
    const row = this.#one({ index: BUCKET_ID, iterator: 'GT', key, limit: 1 });
    if (row === undefined) return Number.POSITIVE_INFINITY;
    return Number(decode(row, locateField(row, 0, this.#bucketField)));
  }

  keyOf(row: Uint8Array): Uint8Array {
    return encodeWith((writer) => writeKeyOf(this.#primary, row, 0, writer));
  }

  compare(a: Uint8Array, b: Uint8Array): number {
    return compareKeyValues(this.#primary.parts, decode(a) as Tuple, decode(b) as Tuple);
  }

  #inBucket(iterator: 'EQ' | 'REQ', after: Uint8Array | null): Uint8Array | undefined {
    const position = after === null ? undefined : this.#positionOf(after);
    const key = encode([this.#bucketId]);
    return this.#one({ index: BUCKET_ID, iterator, key, after: position, limit: 1 });
  }

  #one(range: RawRange): Uint8Array | undefined {
    let row: Uint8Array | undefined;
    this.#reader.visit(this.#space.name, range, (bytes, start, end) => {
      row = new Uint8Array(bytes.subarray(start, end));
    });
    return row;
  }

  /** Returns a tuple that has only the bucket and this primary key. */
  #positionOf(key: Uint8Array): Uint8Array {
    const fields = this.#primary.parts.map(({ field }) => field);
    const length = Math.max(this.#bucketField, ...fields) + 1;
    return encodeWith((writer) => {
      writer.arrayHeader(length);
      for (let field = 0; field < length; field++) {
        const part = fields.indexOf(field);
        const at = part < 0 ? undefined : locateField(key, 0, part);
        if (at !== undefined) writer.raw(key, at, skip(key, at));
        else writer.value(field === this.#bucketField ? this.#bucketId : null);
      }
    });
  }
}
