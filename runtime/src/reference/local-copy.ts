/** Reads and replaces the reference rows of this replica set, inside the caller's transactions. */
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex } from '@noble/hashes/utils.js';
import { ClusterError } from '../foundation/errors.ts';
import { isSameBytes } from '../foundation/node/native-bytes.ts';
import { createShape, storedShape } from '../schema/spaces/core/space-shape.ts';
import { readRecords } from '../sharding/core/migration-record.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import { readVersion, referenceSpacesOf } from '../storage/core/spaces/reference-spaces.ts';
import { areAligned, differingSpaces, markOf, unevenMigration } from './core/judge-copy.ts';
import type { Copy, Summary } from './core/messages.ts';

interface SpaceRows {
  readonly name: string;
  readonly digest: string;
  readonly rows: Uint8Array;
}

export class LocalCopy {
  readonly #term: () => number;
  #key = '';
  #spaces: readonly SpaceRows[] = [];

  constructor(term: () => number) {
    this.#term = term;
  }

  summary(reader: MemoryTransaction): Summary {
    const digests = this.#read(reader).map(({ name, digest }) => ({ name, digest }));
    return { version: readVersion(reader), digests };
  }

  /** Returns what a replica set with the summary `asked` lacks. */
  offer(reader: MemoryTransaction, asked: Summary): Omit<Copy, 'isOwner'> {
    const own = this.summary(reader);
    const wanted = own.version > asked.version ? differingSpaces(own, asked) : [];
    const changed = referenceSpacesOf(reader).flatMap((space) => {
      const found = this.#spaces.find(({ name }) => name === space.name && wanted.includes(name));
      return found === undefined ? [] : { shape: storedShape(reader, space), rows: found.rows };
    });
    const names = own.digests.map(({ name }) => name);
    return { version: own.version, migrations: readRecords(reader).map(markOf), names, changed };
  }

  /** Takes the rows and the version of `copy`, or throws why they do not fit here yet. */
  apply(transaction: MemoryTransaction, copy: Copy): void {
    const names = [...copy.names, ...referenceSpacesOf(transaction).map(({ name }) => name)];
    const migration = unevenMigration(names, readRecords(transaction).map(markOf), copy.migrations);
    if (migration !== undefined)
      throw conflict(`the migration "${migration}" is done on both replica sets`);
    const { references } = transaction;
    // The owner has accepted these rows, so a replica set whose memory is full takes them too.
    transaction.withReserve(() => {
      for (const { shape, rows } of copy.changed) {
        const stored = transaction.space(shape.name);
        if (stored === undefined) createShape(transaction, shape);
        else if (stored.isReference !== true || !areAligned(stored.format, shape.format))
          throw conflict(`space "${shape.name}" has the same definition on both replica sets`);
        references.overwrite(shape.name, rows);
      }
    });
    references.adopt(copy.version);
  }

  /** Within one term, the rows change only together with the version or with the record of a migration. */
  #read(reader: MemoryTransaction): readonly SpaceRows[] {
    const spaces = referenceSpacesOf(reader);
    const key = JSON.stringify([
      [this.#term(), readVersion(reader)],
      spaces.map(({ id, name }) => [id, name]),
      readRecords(reader).map(markOf),
    ]);
    if (key === this.#key) return this.#spaces;
    this.#spaces = spaces.map(({ name }) => {
      const rows = reader.references.read(name);
      const before = this.#spaces.find((each) => each.name === name);
      if (before !== undefined && isSameBytes(before.rows, rows)) return before;
      return { name, rows, digest: bytesToHex(sha256(rows)) };
    });
    this.#key = key;
    return this.#spaces;
  }
}

function conflict(condition: string): ClusterError {
  return new ClusterError('SCHEMA_CONFLICT', {
    message: `Reference spaces are not copied until ${condition}.`,
  });
}
