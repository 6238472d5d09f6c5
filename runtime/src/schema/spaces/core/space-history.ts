/** Stores earlier definitions (shapes) of spaces, and their definitions in other replica sets, in `_space_history`. */

import { z } from 'zod';
import type { Reader, Transaction } from '../../../storage/core/engine.ts';
import type { OwnSpace } from '../../../storage/core/spaces/own-spaces.ts';
import { type SpaceShape, spaceShapeSchema } from './space-shape.ts';

const HISTORY_SPACE = '_space_history' satisfies OwnSpace;

export const historyEntrySchema = z.object({
  /**
   * What the shape records:
   * - `baseline`: the shape after `migration` changed the space, before a role's declaration added anything.
   * - `seeded`: the shape that the space had when `migration` inserted rows into it.
   * - `replayed`: a `seeded` shape copied from another replica set. The space is given this shape before `migration`
   *   runs here, so that the rows that the migration inserts fit.
   * - `inherited`: the shape in the other replica sets, which is used if a role creates the space here.
   * - `declared`: a role has declared the space.
   * - `skipped ID`: `migration` skips the space with this ID, which was created before the migration was withdrawn.
   */
  kind: z.string(),
  /** The name of the related migration, or an empty string if there is none. */
  migration: z.string(),
  shape: spaceShapeSchema,
});
export type HistoryEntry = z.infer<typeof historyEntrySchema>;

export function readHistory(reader: Reader): readonly HistoryEntry[] {
  if (reader.space(HISTORY_SPACE) === undefined) return [];
  return reader
    .select(HISTORY_SPACE, [])
    .map(([kind, , migration, shape]) => historyEntrySchema.parse({ kind, migration, shape }));
}

export function findShape(
  reader: Reader,
  kind: 'seeded' | 'inherited',
  space: string,
  migration = '',
): SpaceShape | undefined {
  if (reader.space(HISTORY_SPACE) === undefined) return undefined;
  const row = reader.get(HISTORY_SPACE, [kind, space, migration]);
  return row && spaceShapeSchema.parse(row[3]);
}

export function writeHistory(
  transaction: Transaction,
  { kind, migration, shape }: HistoryEntry,
): void {
  const key = ['kind', 'space', 'migration'];
  const format = key.map((name) => ({ name, type: 'string' }) as const);
  transaction.createSpace(HISTORY_SPACE, {
    format: [...format, { name: 'shape', type: 'map' }],
    ifNotExists: true,
  });
  transaction.createIndex(HISTORY_SPACE, { name: 'primary', parts: key, ifNotExists: true });
  transaction.replace(HISTORY_SPACE, [kind, shape.name, migration, shape]);
}

/** A mark is an entry whose shape has only a name. */
type MarkKind = 'declared' | `skipped ${number}`;

export function writeMark(
  transaction: Transaction,
  kind: MarkKind,
  name: string,
  migration = '',
): void {
  const shape = { name, engine: 'memory', isSync: false, format: [], indexes: [] } as const;
  writeHistory(transaction, { kind, migration, shape });
}

export function hasMark(reader: Reader, kind: MarkKind, name: string, migration = ''): boolean {
  if (reader.space(HISTORY_SPACE) === undefined) return false;
  return reader.get(HISTORY_SPACE, [kind, name, migration]) !== undefined;
}

export function markedSpaces(reader: Reader, kind: MarkKind): readonly string[] {
  if (reader.space(HISTORY_SPACE) === undefined) return [];
  return reader.select(HISTORY_SPACE, [kind]).map(([, name]) => name as string);
}

export function deleteMark(transaction: Transaction, kind: MarkKind, name: string): void {
  transaction.delete(HISTORY_SPACE, [kind, name, '']);
}
