/** What the builds of indexes in memory and on disk have in common. */
import { errorNumber } from '../../../foundation/error-numbers.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import { locateField } from '../memory/tuples/raw-values.ts';
import { showValue } from './show-value.ts';
import type { IndexDefinition, SpaceDefinition } from './space-definition.ts';
import { type TotalDefinition } from './space-definition.ts';

/** An index that is built in steps, and kept up to date with writes, until `createIndex` attaches it. */
export interface PendingIndex {
  readonly space: SpaceDefinition;
  /** The id is provisional, because other indexes may be created or dropped during the build. */
  readonly definition: IndexDefinition;
  /** How much is done. It is 1 only once `step` has returned false. */
  readonly share: number;
  /** Whether the index was attached, or the build was abandoned. */
  readonly isOver: boolean;
  /** Handles up to `rows` more rows. Call it only between transactions. Returns false once nothing is left. */
  step(rows: number): boolean;
  /** Throws if it is already known that the index cannot be created. */
  requirePossible(): void;
  giveUp(): void;
}

/** A total that is built in the same way, until `createTotal` attaches it. */
export interface PendingTotal extends Omit<PendingIndex, 'definition'> {
  readonly definition: TotalDefinition;
}

export type PendingBuild = PendingIndex | PendingTotal;

export function isPendingTotal(build: PendingBuild): build is PendingTotal {
  return 'by' in build.definition;
}

/** Whether the format guarantees the types that the index compares. Parts with a path check their own values. */
export function fitsFormat({ format }: SpaceDefinition, { parts }: IndexDefinition): boolean {
  return parts.every(({ field, path, type, isNullable }) => {
    const found = format[field];
    if (found === undefined) return false;
    return path !== undefined || (found.type === type && found.isNullable === isNullable);
  });
}

export function showPrimaryKey(
  { indexes }: SpaceDefinition,
  tuple: Uint8Array,
  at: number,
): string {
  const parts = indexes[0]?.parts ?? [];
  return showValue(parts.map(({ field }) => decode(tuple, locateField(tuple, at, field))));
}

/** Names a row that violates a new index. Other fields than the primary key stay out of logs and conditions. */
export function nameRow(space: SpaceDefinition, tuple: Uint8Array, at: number): string {
  return `One such row has the primary key ${showPrimaryKey(space, tuple, at)}.`;
}

export function duplicateKey(space: string, index: string, reason?: string): ClusterError {
  const message = `Duplicate key exists in unique index "${index}" in space "${space}".`;
  return new ClusterError('DUPLICATE_KEY', {
    message: reason === undefined ? message : `${message} ${reason}`,
    details: { space, index },
    protocolNumber: errorNumber.TUPLE_FOUND,
  });
}
