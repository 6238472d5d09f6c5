/** The definition of a space, as `context.createSpace` accepts it. */
import type {
  FieldOptions,
  IndexOptions,
  SpaceEngine,
} from '../../../storage/core/spaces/space-definition.ts';

export interface SpaceDefinition {
  readonly name: string;
  /** The fields, in tuple order. */
  readonly format: readonly FieldOptions[];
  /** The indexes. The first is the primary index and must be unique. */
  readonly indexes: readonly IndexOptions[];
  /** The storage engine. Use `disk` for data that does not fit in memory. Default: `memory`. */
  readonly engine?: SpaceEngine;
  /**
   * With `local`, a write is acknowledged as soon as it is in the leader's WAL, so the latest writes may be lost if the
   * leader is lost. Default: a write is acknowledged when every in-sync member has it.
   */
  readonly ack?: 'local';
  /**
   * Acknowledges a write only when a majority of the replica set has it. While no majority is available, writes time
   * out. Default: false.
   */
  readonly isSync?: boolean;
  /**
   * The fields that determine a row's bucket, for a space that has a `bucket_id` index. It cannot be changed once the
   * space exists. Default: the fields of the primary index.
   */
  readonly shardingKey?: readonly string[];
  /** Marks a reference space. `defineSpace` sets it for `shardingKey: 'everywhere'`. */
  readonly isReference?: boolean;
}
