/** The schema of an engine: read in one step, and completed in one transaction. */

import {
  createMetadata,
  readSharding,
  storeSharding,
} from '../../../sharding/core/space-sharding.ts';
import type { Reader, Transaction } from '../../../storage/core/engine.ts';
import { isOwnSpace } from '../../../storage/core/spaces/own-spaces.ts';
import type { ExistingSchema, MissingParts } from './plan-schema.ts';

/** Of the application: spaces whose names begin with "_" are the runtime's. */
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

/** All of it is there after the transaction, or nothing. */
export function createMissing(transaction: Transaction, missing: MissingParts): void {
  createMetadata(transaction);
  for (const { name, ...options } of missing.sequences) transaction.createSequence(name, options);
  for (const { name, options, indexes, sharding } of missing.spaces) {
    transaction.createSpace(name, options);
    for (const index of indexes) transaction.createIndex(name, index);
    if (sharding !== undefined) storeSharding(transaction, name, sharding);
  }
}
