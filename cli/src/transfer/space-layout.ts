/**
 * Describes a sharded space (a table) for import and export: its fields, its unique keys, and how each row is assigned
 * to a bucket (a shard).
 */
import {
  bucketOfKey,
  plainValue,
  type SpaceRoutes,
  type Tuple,
} from '@tonearm/runtime/internal/wire';
import { BUCKET_ID, type Field, isRequired, type SpaceShape } from './fields.ts';

export interface UniqueIndex {
  readonly name: string;
  readonly parts: readonly {
    readonly field: number;
    /** The JSON path from the field to the indexed value. */
    readonly path?: string;
    readonly collation: 'unicode' | 'unicode_ci' | undefined;
  }[];
}

export interface SpaceDescription {
  readonly fields: readonly Field[];
  /** The space's unique indexes, starting with the primary index. */
  readonly uniqueIndexes: readonly UniqueIndex[];
}

export class SpaceLayout implements SpaceShape, SpaceDescription {
  readonly name: string;
  readonly fields: readonly Field[];
  readonly uniqueIndexes: readonly UniqueIndex[];
  readonly primary: readonly number[];
  readonly sequenceField: number | undefined;
  /** The positions of the fields for which a row must have a value. */
  readonly required: readonly number[];
  readonly shardingKey: readonly number[];
  readonly bucketField: number;
  readonly bucketCount: number;
  readonly #ranges: SpaceRoutes['ranges'];
  readonly #sharded: Parameters<typeof bucketOfKey>[0];

  constructor(name: string, { fields, uniqueIndexes }: SpaceDescription, routes: SpaceRoutes) {
    const positionOf = (wanted: string): number => fields.findIndex((one) => one.name === wanted);
    this.name = name;
    this.fields = fields;
    this.uniqueIndexes = uniqueIndexes;
    this.primary = routes.primary_key.map(positionOf);
    this.shardingKey = routes.sharding_key.map(positionOf);
    this.bucketField = positionOf(BUCKET_ID);
    this.bucketCount = routes.bucket_count;
    const [first = 0] = this.primary;
    this.sequenceField = routes.has_sequence === true ? first : undefined;
    this.required = [...fields.keys()].filter((at) => isRequired(this, at));
    this.#ranges = routes.ranges;
    this.#sharded = {
      definition: { name, format: fields },
      sharding: { key: routes.sharding_key, func: routes.sharding_func },
    };
  }

  /** The bucket that follows from the row's sharding key; undefined if the key cannot be hashed. */
  bucketOf(tuple: Tuple): number | undefined {
    const key = this.shardingKey.map((at) =>
      at === this.bucketField ? null : (tuple[at] ?? null),
    );
    try {
      return bucketOfKey(this.#sharded, key, this.bucketCount);
    } catch {
      return undefined;
    }
  }

  /**
   * Returns the bucket in which the row is stored: its `bucket_id` if set, or else the one computed from its sharding
   * key.
   */
  storedBucketOf(tuple: Tuple): number | undefined {
    const given = plainValue(tuple[this.bucketField] ?? null);
    return typeof given === 'number' ? given : this.bucketOf(tuple);
  }

  /** Returns the address of the leader that owned the bucket when the space was opened. */
  ownerOf(bucket: number): string | undefined {
    return this.#ranges.find(({ first, last }) => first <= bucket && bucket <= last)?.uri;
  }

  /** Whether the row leaves its auto-increment field null, so that its key has to come from the space's sequence. */
  needsKey(tuple: Tuple): boolean {
    return this.sequenceField !== undefined && (tuple[this.sequenceField] ?? null) === null;
  }

  /** Returns a copy of the row in which every field is null except the bucket ID and the primary key fields. */
  locatorOf(tuple: Tuple): Tuple {
    return this.fields.map((_, at) => {
      if (at === this.bucketField) return this.storedBucketOf(tuple) ?? null;
      return this.primary.includes(at) ? (tuple[at] ?? null) : null;
    });
  }
}
