/**
 * Withdraws unfinished migrations that have changed nothing, so that the replica set is as it was before their code
 * arrived, and its buckets can move again. A migration that has changed something keeps its record, because only that
 * record keeps a corrected migration from making the same changes twice.
 */
import {
  isOfBefore,
  MIGRATION_SPACE,
  type MigrationRecord,
  readRecords,
} from '../../../sharding/core/migration-record.ts';
import type { Reader, Transaction } from '../../../storage/core/engine.ts';
import { isOwnSpace, type OwnSpace } from '../../../storage/core/spaces/own-spaces.ts';
import type { SpaceDefinition } from '../../../storage/core/spaces/space-definition.ts';
import { hasMark, writeMark } from '../../spaces/core/space-history.ts';
import { dropSpace } from './space-names.ts';

export const COPY_PREFIX = '_copy_of_' satisfies OwnSpace;

/** The steps that `remakeSpace` records while it copies. They say nothing once the copy is dropped. */
const COPY_STEP = /^remake-space .* (rows|copy)$/;
const REPLACING_STEP = /^(remake|drop|rename)-space /;

export function hasEffects({ steps, progress }: MigrationRecord): boolean {
  const isLasting = ([key, step]: [string, unknown]): boolean =>
    step !== 'passed' && !COPY_STEP.test(key);
  return progress !== null || Object.entries(steps).some(isLasting);
}

/** Whether the migration has rebuilt, renamed or dropped a space, which code without the migration may need. */
export function hasReplacedSpace({ steps }: MigrationRecord): boolean {
  return Object.entries(steps).some(([key, step]) => step === 'done' && REPLACING_STEP.test(key));
}

/** Drops the copies that an interrupted `remakeSpace` has left behind. */
export function dropCopies(transaction: Transaction): void {
  for (const { name } of transaction.spaces())
    if (name.startsWith(COPY_PREFIX)) dropSpace(transaction, name);
}

/**
 * Drops leftover copies, and withdraws the unfinished migrations for which `isMeant`
 * is true, unless one of them has had effects. Returns whether it withdrew any. No migration may be running.
 */
export function withdraw(transaction: Transaction, isMeant: (name: string) => boolean): boolean {
  dropCopies(transaction);
  const records = readRecords(transaction);
  const open = records.filter(({ name, state }) => state !== 'done' && isMeant(name));
  if (open.some(hasEffects)) return false;
  const spaces = transaction.spaces().filter(({ name }) => !isOwnSpace(name));
  for (const record of open) {
    // The migration must still skip the spaces that its own release created, if it is ever recorded again.
    for (const space of spaces.filter((each) => !isOfBefore(each, record, records)))
      writeMark(transaction, skipKind(space), space.name, record.name);
    transaction.delete(MIGRATION_SPACE, [record.name]);
  }
  return open.length > 0;
}

/** Returns whether the migration's steps apply to the space, which they do unless it was created in its latest format. */
export function appliesTo(
  reader: Reader,
  record: MigrationRecord,
  space: SpaceDefinition,
): boolean {
  if (hasMark(reader, skipKind(space), space.name, record.name)) return false;
  return isOfBefore(space, record, readRecords(reader));
}

function skipKind({ id }: SpaceDefinition): `skipped ${number}` {
  return `skipped ${id}`;
}
