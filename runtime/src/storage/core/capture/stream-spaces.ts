/**
 * The system spaces of change streams.
 *
 * `_stream` lists the streams of a replica set. Each stream has two sharded spaces of its own: a log of the events that
 * have not been acknowledged, and a cursor for each bucket. A bucket therefore cannot move to a replica set that does not
 * capture the stream, because the spaces are missing there.
 */

import { crc32 } from '../../../foundation/node/native-bytes.ts';
import type { Tuple, Value } from '../../../net/core/values/values.ts';
import { BUCKET_ID } from '../buckets/sharding-metadata.ts';
import type { FieldType } from '../spaces/field-types.ts';
import type { OwnSpace } from '../spaces/own-spaces.ts';
import type { FieldOptions, IndexOptions, SpaceDefinition } from '../spaces/space-definition.ts';

export const STREAM_SPACE = '_stream' satisfies OwnSpace;
export const COPYING_INDEX = 'is_copying';
/** An estimate of the index entries and the block header of one event. */
export const EVENT_OVERHEAD_BYTES = 48;

interface SystemSpace {
  readonly name: OwnSpace;
  readonly format: readonly FieldOptions[];
  readonly indexes: readonly IndexOptions[];
}

export interface StoredStream {
  readonly name: string;
  /** The names of the captured spaces, sorted. */
  readonly spaces: readonly string[];
  readonly limitBytes: number;
  readonly whenFull: 'reject' | 'recopy';
  readonly startsWithRows: boolean;
}

export const streamSpace: SystemSpace = {
  name: STREAM_SPACE,
  format: [
    { name: 'name', type: 'string' },
    { name: 'spaces', type: 'array' },
    { name: 'limit_bytes', type: 'unsigned' },
    { name: 'when_full', type: 'string' },
    { name: 'starts_with_rows', type: 'boolean' },
    { name: 'captured_term', type: 'unsigned', isNullable: true },
  ],
  indexes: [{ name: 'primary', parts: ['name'] }],
};

export function streamTuple(stream: StoredStream): Tuple {
  return [stream.name, stream.spaces, stream.limitBytes, stream.whenFull, stream.startsWithRows];
}

export function streamOf([
  name,
  spaces,
  limitBytes,
  whenFull,
  startsWithRows,
]: Tuple): StoredStream {
  return { name, spaces, limitBytes, whenFull, startsWithRows } as StoredStream;
}

export function isStreamSpace(name: string): boolean {
  return name.startsWith(STREAM_SPACE);
}

export function logName(stream: string): OwnSpace {
  return `_stream_log:${stream}`;
}

export function cursorName(stream: string): OwnSpace {
  return `_stream_cursor:${stream}`;
}

/** An event stores the position of its operation in this list, so the list is append-only. */
export const operations = ['insert', 'update', 'delete', 'snapshot', 'clear'] as const;
export const OPERATION = { insert: 0, update: 1, delete: 2, snapshot: 3, clear: 4 } as const;

/** `before` and `after` are tuples as they were stored. */
export type EventTuple = readonly [
  bucketId: number,
  number: number,
  transaction: number,
  time: number,
  operation: number,
  space: string,
  before: Uint8Array | null,
  after: Uint8Array | null,
  /** Whether the bucket's first copy makes this event unnecessary (see `first-copy.ts`). */
  isRedundant?: true,
];

export function spacesOfStream({ name, spaces }: StoredStream): readonly SystemSpace[] {
  // Buckets move only between spaces of the same format. This field keeps them from a replica set whose stream of the
  // same name captures other spaces. Its value holds `isRedundant` of an event, and `isFirstCopy` of a cursor.
  const checksum = crc32(new TextEncoder().encode(JSON.stringify(spaces)));
  const captured: FieldOptions = { name: `spaces_${checksum}`, type: 'any', isNullable: true };
  const log: SystemSpace = {
    name: logName(name),
    format: [
      { name: BUCKET_ID, type: 'unsigned' },
      { name: 'number', type: 'unsigned' },
      { name: 'transaction', type: 'unsigned' },
      { name: 'time', type: 'unsigned' },
      { name: 'operation', type: 'unsigned' },
      { name: 'space', type: 'string' },
      { name: 'before', type: 'varbinary', isNullable: true },
      { name: 'after', type: 'varbinary', isNullable: true },
      captured,
    ],
    indexes: [{ name: BUCKET_ID, parts: [BUCKET_ID, 'number'] }],
  };
  const cursors: SystemSpace = {
    name: cursorName(name),
    format: [
      { name: BUCKET_ID, type: 'unsigned' },
      { name: 'acknowledged', type: 'unsigned' },
      { name: 'is_skipping', type: 'boolean' },
      { name: 'is_copying', type: 'boolean' },
      { name: 'epoch', type: 'unsigned' },
      { name: 'origin', type: 'unsigned' },
      { name: 'copy_spaces', type: 'array' },
      { name: 'copy_after', type: 'varbinary', isNullable: true },
      { name: 'layouts', type: 'array' },
      captured,
    ],
    indexes: [
      { name: BUCKET_ID, parts: [BUCKET_ID] },
      { name: COPYING_INDEX, unique: false, parts: ['is_copying'] },
    ],
  };
  return [log, cursors];
}

/** The field names of a space, the positions of its primary key's fields, and the types, which version 0.3.0 leaves out. */
export type Layout = readonly [
  fields: readonly string[],
  key: readonly number[],
  types?: readonly FieldType[],
  /** The missing value of each field. It is present only if a field has one. */
  missing?: readonly (string | null)[],
];

/** The layout that a space had for the events up to a number, before it was dropped or renamed. */
type EarlierLayout = readonly [space: string, upTo: number, layout: Layout];

export function layoutOf({ format, indexes }: SpaceDefinition): Layout {
  const key = indexes[0]?.parts.map(({ field }) => field) ?? [];
  const layout = [format.map(({ name }) => name), key, format.map(({ type }) => type)] as const;
  const missing = format.map(({ missingValue = null }) => missingValue);
  return missing.some((value) => value !== null) ? [...layout, missing] : layout;
}

export interface Cursor {
  readonly bucketId: number;
  /** The number of the last event that was acknowledged and deleted. */
  readonly acknowledged: number;
  /** True if the backlog was full, so that changes are not captured until a fresh copy starts. */
  readonly isSkipping: boolean;
  /** It is 0 until a consumer first reads the bucket. */
  readonly epoch: number;
  /** Identifies the restores that the cluster had been through when the epoch started. */
  readonly origin: number;
  /** The spaces whose rows have yet to be copied into the log. */
  readonly copySpaces: readonly string[];
  /** The last copied row of the first of those spaces, or null if its copy has not started. */
  readonly copyAfter: Uint8Array | null;
  readonly layouts: readonly EarlierLayout[];
  /** True during a copy before which the consumer had no rows of the bucket. */
  readonly isFirstCopy: boolean;
}

export const ACKNOWLEDGED_FIELD = 1;
export const SKIPPING_FIELD = 2;
export const COPYING_FIELD = 3;

export function cursorOf(bucketId: number, tuple: Tuple | undefined): Cursor {
  const stored: readonly Value[] = tuple ?? [bucketId, 0, false, false, 0, 0, [], null, []];
  const [, acknowledged, isSkipping, , epoch, origin, copySpaces, copyAfter, layouts] = stored;
  const isFirstCopy = stored[9] === true;
  return {
    bucketId,
    acknowledged,
    isSkipping,
    epoch,
    origin,
    copySpaces,
    copyAfter,
    layouts,
    isFirstCopy,
  } as unknown as Cursor;
}

export function cursorTuple(cursor: Cursor): Tuple {
  const { bucketId, acknowledged, isSkipping, epoch, origin, copySpaces, copyAfter } = cursor;
  const isCopying = isSkipping || copySpaces.length > 0;
  const state = [bucketId, acknowledged, isSkipping, isCopying, epoch, origin];
  const later = cursor.isFirstCopy && copySpaces.length > 0 ? [true] : [];
  return [...state, copySpaces, copyAfter, cursor.layouts as unknown as Value, ...later];
}

/** Removes a space from the copy in progress. */
export function withoutCopyOf(cursor: Cursor, space: string): Cursor {
  return {
    ...cursor,
    isFirstCopy: false,
    copySpaces: cursor.copySpaces.filter((name) => name !== space),
    copyAfter: cursor.copySpaces[0] === space ? null : cursor.copyAfter,
  };
}
