/** Adds fields, indexes and totals to a stored space while it is in use. */
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import type { Reader, Transaction } from '../../storage/core/engine.ts';
import { withFields } from '../../storage/core/spaces/altered-format.ts';
import type { SpacePlan } from '../../storage/index-builds.ts';
import { compareShapes, named } from './core/compare-shapes.ts';
import {
  currentBaseline,
  lastChangeOf,
  readSchemaState,
  type SchemaState,
} from './core/schema-state.ts';
import { writeHistory } from './core/space-history.ts';
import type { SpaceShape } from './core/space-shape.ts';

export interface Extension {
  readonly wanted: SpaceShape;
  /** Totals are built together with the indexes. */
  readonly part: 'fields' | 'indexes';
  /**
   * Whether the addition may go ahead. It is checked again in the transaction, because a migration may have started
   * while the rows were scanned.
   */
  readonly isAllowed: (state: SchemaState) => boolean;
}

/**
 * Adds the missing fields or indexes. Checking the rows against new fields and building new indexes is slow, so it is
 * done first, in time slices. The transaction that then changes the space is short.
 */
export async function extendSpace(storage: BucketStorage, extension: Extension): Promise<void> {
  const { name } = extension.wanted;
  const plan = await storage.read((reader) => planOf(reader, extension));
  if (plan === undefined) return;
  const release = await storage.makeReady(name, plan);
  try {
    await storage.write((transaction) => {
      const now = planOf(transaction, extension);
      if (now === undefined) return;
      keepBaseline(transaction, name);
      if (now.format !== undefined) transaction.alterSpace(name, now.format);
      for (const index of now.indexes ?? []) transaction.createIndex(name, index);
      for (const total of now.totals ?? []) transaction.createTotal(name, total);
    });
  } finally {
    release();
  }
}

const REST_RATIO = 10;
const REST_MS_MAX = 30_000;

/**
 * Returns the pause after a failed addition that took `tookMs`. It keeps a build that fails near its end from running
 * back to back, and does not make somebody who has corrected the rows wait for long.
 */
export function restAfter(tookMs: number): number {
  return Math.min(REST_RATIO * tookMs, Math.max(REST_MS_MAX, tookMs));
}

function planOf(reader: Reader, { wanted, part, isAllowed }: Extension): SpacePlan | undefined {
  const state = readSchemaState(reader);
  const stored = named(state.spaces, wanted.name);
  if (stored === undefined || !isAllowed(state)) return undefined;
  const { fields, indexes, totals } = compareShapes(stored, wanted);
  if (part === 'indexes')
    return indexes.length + totals.length === 0 ? undefined : { indexes, totals };
  return fields.length === 0 ? undefined : { format: withFields(stored.format, fields) };
}

function keepBaseline(transaction: Transaction, name: string): void {
  const state = readSchemaState(transaction);
  const shape = named(state.spaces, name);
  if (shape === undefined || currentBaseline(state, name) !== undefined) return;
  writeHistory(transaction, { kind: 'baseline', migration: lastChangeOf(state, name), shape });
}
