/** Reads the existing schema from the engine, and creates its missing parts. */

import {
  createMetadata,
  readSharding,
  storeSharding,
} from '../../../sharding/core/space-sharding.ts';
import type { Reader, Transaction } from '../../../storage/core/engine.ts';
import { isOwnSpace } from '../../../storage/core/spaces/own-spaces.ts';
import type { ExistingSchema, MissingParts } from './plan-schema.ts';

/** Reads the application's spaces and sequences. Names that start with "_" belong to the runtime and are skipped. */
export function readExisting(reader: Reader): ExistingSchema {
  const spaces = reader.spaces().filter(({ name }) => !isOwnSpace(name));
  return {
    spaces: spaces.map((definition) => ({
      definition,
      sharding: readSharding(reader, definition),
    })),
    sequences: reader.sequences().filter(({ name }) => !name.startsWith('_')),
  };
}

/** Creates all missing parts in the given transaction, so either all of them appear or none. */
export function createMissingParts(transaction: Transaction, missing: MissingParts): void {
  createMetadata(transaction);
  for (const { name, ...options } of missing.sequences) transaction.createSequence(name, options);
  for (const { name, options, indexes, sharding } of missing.spaces) {
    transaction.createSpace(name, options);
    for (const index of indexes) transaction.createIndex(name, index);
    if (sharding !== undefined) storeSharding(transaction, name, sharding);
  }
}
