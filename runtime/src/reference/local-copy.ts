/** Reads and replaces the reference rows of this replica set, inside the caller's transactions. */
import { ClusterError } from '../foundation/errors.ts';
import { createShape, storedShape } from '../schema/spaces/core/space-shape.ts';
import { readRecords } from '../sharding/core/migration-record.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import type { RowChanges } from '../storage/core/memory/row-changes.ts';
import { readVersion, referenceSpacesOf } from '../storage/core/spaces/reference-spaces.ts';
import { areAligned, differingSpaces, markOf, unevenMigration } from './core/judge-copy.ts';
import type { Copy, Summary } from './core/messages.ts';
import { SpaceHistory, sha256Of } from './space-history.ts';

interface TrackedSpace {
  readonly record: RowChanges;
  readonly history: SpaceHistory;
  /** The hash of all rows in order, once it has been asked for. */
  wholeDigest: string | undefined;
}

export class LocalCopy {
  #spaces: ReadonlyMap<string, TrackedSpace> = new Map();

  /** Without `hasChecksums`, the digests are those of 0.6.0, for which a changed space is read whole. */
  summary(reader: MemoryTransaction, hasChecksums = true): Summary {
    const digests = [...this.#track(reader)].map(([name, space]) => {
      if (hasChecksums) return { name, digest: space.history.checksum };
      space.wholeDigest ??= sha256Of(reader.references.read(name));
      return { name, digest: space.wholeDigest };
    });
    return { version: readVersion(reader), digests, hasChecksums };
  }

  /** Returns what a replica set with the summary `asked` lacks. */
  offer(reader: MemoryTransaction, asked: Summary): Omit<Copy, 'isOwner'> {
    const own = this.summary(reader, asked.hasChecksums);
    const wanted = own.version > asked.version ? differingSpaces(own, asked) : [];
    const changed = referenceSpacesOf(reader)
      .filter(({ name }) => wanted.includes(name))
      .map((space) => ({
        shape: storedShape(reader, space),
        ...this.#rowsFor(reader, space.name, asked),
      }));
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
    const tracked = this.#track(transaction);
    // The owner has accepted these rows, so a replica set whose memory is full takes them too.
    transaction.withReserve(() => {
      for (const { shape, rows, difference } of copy.changed) {
        const stored = transaction.space(shape.name);
        if (stored === undefined) createShape(transaction, shape);
        else if (stored.isReference !== true || !areAligned(stored.format, shape.format))
          throw conflict(`space "${shape.name}" has the same definition on both replica sets`);
        if (difference === undefined) references.overwrite(shape.name, rows);
        else if (tracked.get(shape.name)?.history.checksum === difference.base)
          references.patch(shape.name, difference.removed, rows);
        else throw conflict(`the migration of space "${shape.name}" is done on both replica sets`);
      }
    });
    references.adopt(copy.version);
  }

  /** Returns only the changes if the other replica set has the rows of a recent moment. */
  #rowsFor(
    reader: MemoryTransaction,
    name: string,
    asked: Summary,
  ): Omit<Copy['changed'][number], 'shape'> {
    const base = asked.hasChecksums
      ? asked.digests.find((each) => each.name === name)?.digest
      : undefined;
    const found = base === undefined ? undefined : this.#spaces.get(name)?.history.since(base);
    if (base === undefined || found === undefined) return { rows: reader.references.read(name) };
    return { rows: found.added, difference: { base, removed: found.removed } };
  }

  /** Brings the histories up to date. A space is read whole only if it is new, or has had too many changes. */
  #track(reader: MemoryTransaction): ReadonlyMap<string, TrackedSpace> {
    const { references } = reader;
    const trackedOf = (name: string): TrackedSpace => {
      const known = this.#spaces.get(name);
      const changes = known && references.takeChanges(name, known.record);
      if (known === undefined || changes === undefined) {
        const history = new SpaceHistory(references.read(name));
        return { record: references.record(name), history, wholeDigest: undefined };
      }
      if (changes.length > 0) {
        known.history.add(changes);
        known.wholeDigest = undefined;
      }
      return known;
    };
    this.#spaces = new Map(referenceSpacesOf(reader).map(({ name }) => [name, trackedOf(name)]));
    return this.#spaces;
  }
}

function conflict(condition: string): ClusterError {
  return new ClusterError('SCHEMA_CONFLICT', {
    message: `Reference spaces are not copied until ${condition}.`,
  });
}
