/** What `context.createSpace` takes. */
import type {
  FieldOptions,
  IndexOptions,
  SpaceEngine,
} from '../../storage/core/spaces/space-definition.ts';

export interface SpaceDefinition {
  readonly name: string;
  /** Fields in the order of the tuple. */
  readonly format: readonly FieldOptions[];
  /** The first is the primary index and must be unique. */
  readonly indexes: readonly IndexOptions[];
  /** Default memory. `disk`: for more rows than memory holds. */
  readonly engine?: SpaceEngine;
  /**
   * `local`: writes are acknowledged as soon as the leader's own log has them. The last ones before the leader is lost
   * may be lost with it. Left out: as soon as every in-sync member has them.
   */
  readonly ack?: 'local';
  /** Writes are acknowledged only when the in-sync members are a majority of the replica set. Default false. */
  readonly isSync?: boolean;
  /**
   * Of a space with an index `bucket_id`: names of the fields whose values tell the bucket of a row. Default: those of
   * the primary index. Once the space exists it cannot be another.
   */
  readonly shardingKey?: readonly string[];
}
