/** Defines the `streams` of a role, which report the changes of spaces (`docs/reference/streams.md`). */

import type { RoleContext } from './role-context.ts';
import type { DefinedSpace } from './spaces/defined-space.ts';
import type { RowOf, StoredRowOf } from './spaces/row-types.ts';

interface EventHeader {
  /** `<epoch>-<bucket>-<number>`. A repeated event has the same ID. */
  readonly id: string;
  /** The vshard group that `bucket` belongs to. */
  readonly group: string;
  readonly bucket: number;
  /** Increases when the bucket's history starts again, as after a restore. */
  readonly epoch: number;
  /** Increases by one with each event of the bucket. */
  readonly number: number;
  /** The `number` of the first event that the same transaction wrote in this bucket. */
  readonly transaction: number;
  /** The storage's clock at the change, in milliseconds since 1970. */
  readonly time: number;
  readonly space: string;
}

interface Change<Operation, Key, Before, After> extends EventHeader {
  readonly operation: Operation;
  /** The values of the primary key. */
  readonly key: Key;
  readonly before: Before;
  readonly after: After;
}

type Key = readonly unknown[];

/** `snapshot` is an existing row. `clear` says that the bucket has no rows in the space any more. */
export type RowChange<Row> =
  | Change<'insert' | 'snapshot', Key, null, Row>
  | Change<'update', Key, Row, Row>
  | Change<'delete', Key, Row, null>
  | Change<'clear', null, null, null>;

export type ChangeEvent<S extends DefinedSpace> = S extends unknown
  ? RowChange<Omit<RowOf<S>, 'bucket_id'>>
  : never;

/** An event for a consumer that has only the type of a declaration, and so gets the stored names of the fields. */
export type StoredChangeEvent<S extends DefinedSpace> = S extends unknown
  ? RowChange<Omit<StoredRowOf<S>, 'bucket_id'>>
  : never;

/** Converts the stored row of an event that does not fit the declaration of `space`, and returns the declared row. */
export type UpgradeRow = (
  row: Readonly<Record<string, unknown>>,
  space: string,
) => Readonly<Record<string, unknown>>;

export interface StreamOptions<S extends DefinedSpace> {
  /** The name under which the stream is stored. It must be unique in the application. */
  readonly name: string;
  /** The sharded spaces to capture. To change the list, give the stream a new name. */
  readonly spaces: readonly S[];
  /** With `beginning`, the stream starts with a copy of the existing rows. Default: `beginning`. */
  readonly from?: 'beginning' | 'now';
  /** The memory that undelivered events may take on each replica set. Default: 64 MiB. */
  readonly backlogBytes?: number;
  /** At that limit, `reject` fails writes to the spaces, and `recopy` skips changes and later copies the rows. Default: `reject`. */
  readonly whenFull?: 'reject' | 'recopy';
  /** The most events in one call of `run`. Default: 500. */
  readonly batchSize?: number;
  /** A call of `run` that takes longer has failed. Default: 60000. */
  readonly timeoutMs?: number;
  /** Converts the rows of events that were captured before a migration. Default: such events wait. */
  readonly upgrade?: UpgradeRow;
  /** Consumes events. They are delivered again until it succeeds. Without it, the consumer is outside the cluster. */
  readonly run?: (
    context: RoleContext,
    events: readonly ChangeEvent<S>[],
    batch: { readonly signal: AbortSignal },
  ) => unknown;
}

/** A stream as the runtime sees it, without the types of its rows. */
export interface AnyStream extends Omit<StreamOptions<DefinedSpace>, 'run'> {
  readonly run?: (
    context: RoleContext,
    events: readonly never[],
    batch: { readonly signal: AbortSignal },
  ) => unknown;
}

export function stream<S extends DefinedSpace>(options: StreamOptions<S>): AnyStream {
  return options;
}

/** Narrows an event of a stream with several spaces. */
export function isChangeOf<Event extends { readonly space: string }, S extends DefinedSpace>(
  event: Event,
  space: S,
): event is Event & ChangeEvent<S> {
  return event.space === space.name;
}
