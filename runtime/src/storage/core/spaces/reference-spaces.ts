/**
 * A reference space is a small space of which every storage of a vshard group has a copy. The copy of the replica set
 * that has the bucket of `REFERENCE_KEY` is the original, and that replica set is called the owner.
 *
 * One version covers all reference spaces of a replica set. It is a hybrid logical clock: a write raises it to the
 * current time, or by 1 if that is higher. The writes of an owner that has lost rows therefore outrank the lost ones.
 */
import type { Reader, Transaction } from '../engine.ts';
import { isOwnSpace, type OwnSpace } from './own-spaces.ts';
import type { SpaceDefinition } from './space-definition.ts';

/** The sharding key of the functions that may write to reference spaces. */
export const REFERENCE_KEY = '$reference';
/** The system space with the version. It has one row, and is absent until the first write. */
export const VERSION_SPACE = '_reference' satisfies OwnSpace;

/** A space may have to be sent whole, and all changed spaces are sent in one message and applied in one transaction. */
export const REFERENCE_BYTES_MAX = 2 * 1024 * 1024;
export const REFERENCE_SPACES_MAX = 16;
/** Each row counts this much more than its size, which also bounds the number of rows. */
export const REFERENCE_ROW_OVERHEAD = 32;

/** Returns the application's reference spaces, without the unfinished copies that migrations make. */
export function referenceSpacesOf(reader: Pick<Reader, 'spaces'>): readonly SpaceDefinition[] {
  return reader.spaces().filter(({ name, isReference }) => isReference && !isOwnSpace(name));
}

export function readVersion(reader: Reader): number {
  if (reader.space(VERSION_SPACE) === undefined) return 0;
  return Number(reader.get(VERSION_SPACE, [0])?.[1] ?? 0);
}

/** `isDerived` marks a transaction that has no writes of the application, so that a merge can skip it. */
export function writeVersion(transaction: Transaction, version: number, isDerived: boolean): void {
  if (transaction.space(VERSION_SPACE) === undefined) {
    transaction.createSpace(VERSION_SPACE, {
      format: [
        { name: 'id', type: 'unsigned' },
        { name: 'version', type: 'unsigned' },
        { name: 'is_derived', type: 'boolean' },
      ],
    });
    transaction.createIndex(VERSION_SPACE, { name: 'primary', parts: ['id'] });
  }
  transaction.replace(VERSION_SPACE, [0, version, isDerived]);
}
