/**
 * The WAL rows that a standby's leader writes beside those of the source.
 *
 * The space `_standby` has one row, with the position in the source's WAL. It is written in the same batch as the rows
 * up to that position, so restarts, failovers and snapshots keep the two together.
 */

import type { Position } from '../../../contract/instance-status.ts';
import { skip } from '../../../net/core/msgpack/skip.ts';
import type { Tuple } from '../../../net/core/values/values.ts';
import { type BucketRow, toBucketTuple } from '../../../storage/core/buckets/bucket-row.ts';
import type { Reader } from '../../../storage/core/engine.ts';
import { fieldCount, firstField } from '../../../storage/core/memory/tuples/raw-values.ts';
import { type Row, RowCodec, rowKinds } from '../../../storage/core/rows.ts';
import type { OwnSpace } from '../../../storage/core/spaces/own-spaces.ts';
import {
  indexDefinition,
  type SpaceDefinition,
  spaceFormat,
} from '../../../storage/core/spaces/space-definition.ts';

export interface Progress {
  /** Names the standby's period and the source's replica set that the position belongs to. */
  readonly of: string;
  readonly position: Position;
  /** Every write that the source's set acknowledged before this time is at or before `position`. */
  readonly untilMs: number;
}

export const STANDBY_SPACE = '_standby' satisfies OwnSpace;
/** The ids of all other spaces start at 512, so none of the source's can collide with this one. */
const STANDBY_SPACE_ID = 511;
const KEY = 1;

export function readProgress(reader: Reader): Progress | undefined {
  const row = reader.space(STANDBY_SPACE) && reader.get(STANDBY_SPACE, [KEY]);
  if (row === undefined) return undefined;
  const [, of, term, sequence, untilMs] = row as readonly [number, string, number, number, number];
  return { of, position: { term, sequence }, untilMs };
}

export function progressRows({ of, position, untilMs }: Progress, hasSpace: boolean): Row[] {
  const tuple = [KEY, of, position.term, position.sequence, untilMs];
  const row: Row = { kind: 'replace', space: STANDBY_SPACE_ID, tuple };
  return hasSpace ? [row] : [{ kind: 'create-space', definition: standbySpace() }, row];
}

function standbySpace(): SpaceDefinition {
  const format = spaceFormat(STANDBY_SPACE, [
    { name: 'key', type: 'unsigned' },
    { name: 'of', type: 'string' },
    { name: 'term', type: 'unsigned' },
    { name: 'sequence', type: 'unsigned' },
    { name: 'until_ms', type: 'number' },
  ]);
  const space = { id: STANDBY_SPACE_ID, name: STANDBY_SPACE, format, indexes: [] };
  return { ...space, indexes: [indexDefinition(space, { name: 'pk', parts: ['key'] })] };
}

export function isBlank(reader: Reader): boolean {
  return clearingRows(reader).length === 0;
}

/** Returns the rows that remove every space and sequence of the source. */
export function clearingRows(reader: Reader): Row[] {
  const spaces = reader.spaces().filter(({ id }) => id !== STANDBY_SPACE_ID);
  return [
    ...spaces.map(({ id }): Row => ({ kind: 'drop-space', space: id })),
    ...reader.sequences().map(({ name }): Row => ({ kind: 'drop-sequence', name })),
  ];
}

/** Returns the rows that make these `_bucket` rows name the standby's replica sets instead of the source's. */
export function ownPeerRows(
  rows: readonly BucketRow[],
  space: number,
  ownUuids: ReadonlyMap<string, string>,
): Row[] {
  return rows.flatMap((row): Row[] => {
    const peer = ownUuids.get(row.peer ?? '');
    if (peer === undefined || peer === row.peer) return [];
    return [{ kind: 'replace', space, tuple: toBucketTuple({ ...row, peer }) as Tuple }];
  });
}

/** Throws if a batch has a kind of row that only a later release knows. The engine would fail halfway through it. */
export function requireKnownRows(payload: Uint8Array): void {
  let at = firstField(payload, 0);
  for (let left = fieldCount(payload, 0); left > 0; left--) {
    const kind = payload[firstField(payload, at)];
    if (kind !== rowKinds.replace && kind !== rowKinds.delete)
      new RowCodec().decodeRow(payload, at);
    at = skip(payload, at);
  }
}
