/** Measures, reads and restores a key on the leader that stores it. */
import type { KeyCopy, KeyRestore } from '../../contract/admin/keys.ts';
import { shardedSpaces } from '../../crud/storage/storage-spaces.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { type CallKey, isSameKey } from '../../functions/core/call-key.ts';
import { JOB_SPACE } from '../../jobs/core/job-row.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import { type PeerRequest, serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import { readRecords } from '../../sharding/core/migration-record.ts';
import { bucketRefusal } from '../../storage/core/buckets/bucket-refusal.ts';
import type { RawVisitor, Reader, Transaction } from '../../storage/core/engine.ts';
import { locateField } from '../../storage/core/memory/tuples/raw-values.ts';
import { checkSchema } from './core/check-schema.ts';
import {
  checksumOf,
  doneMigrations,
  fromCopy,
  readRows,
  requireSize,
  type Scanned,
  type Size,
  scanKey,
  toCopy,
} from './core/key-rows.ts';
import { type KeyedSpace, keyedSpaces } from './core/keyed-space.ts';
import { restoreRows } from './core/restore-rows.ts';
import { type KeyPlace, keyMethods } from './peer-methods.ts';

const STEP_ROWS = 2000;

export class KeyStorage {
  readonly #storage: BucketStorage;
  readonly #clock: Clock;

  constructor(storage: BucketStorage, clock: Clock) {
    this.#storage = storage;
    this.#clock = clock;
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(keyMethods.spaces, () =>
        this.#storage.read((reader) => shardedSpaces(reader), { consistency: 'local' }),
      ),
      serve(keyMethods.measure, async (place) => ({
        sizes: await this.#measure(place),
        pendingJobs: await this.#countJobs(place),
      })),
      serve(keyMethods.read, (place) => this.#copy(place)),
      serve(keyMethods.restore, (request) => this.#restore(request)),
    ]);
  }

  async #copy(place: KeyPlace): Promise<KeyCopy> {
    requireSize(await this.#measure(place), 'export', 'has');
    return this.#read(place, (reader) =>
      toCopy(
        place.spaces.map((name) => readRows(reader, spaceOf(reader, place, name))),
        doneMigrations(reader),
      ),
    );
  }

  async #restore({
    copy,
    expected,
    ...place
  }: PeerRequest<typeof keyMethods.restore>): Promise<KeyRestore> {
    const savedSpaces = fromCopy(copy);
    requireSize(await this.#measure(place), 'restore', 'has');
    const restore = (transaction: Transaction): KeyRestore => {
      this.#requireBucket(place, 'isWritable');
      const spaces = savedSpaces.map((saved) => {
        const space = spaceOf(transaction, place, saved.name);
        return { space, saved, present: readRows(transaction, space) };
      });
      const present = spaces.map((one) => one.present);
      if (expected !== null && checksumOf(present) !== expected) {
        const message =
          'Nothing was restored, because the rows of the key changed after they were saved. Run the restore again.';
        throw new ClusterError('TRANSACTION_CONFLICT', { message });
      }
      return {
        warnings: checkSchema(spaces, readRecords(transaction), copy.migrations),
        spaces: spaces.map((one) => restoreRows(transaction, one)),
        present: expected === null ? toCopy(present, doneMigrations(transaction)) : null,
      };
    };
    // A read is a transaction that is rolled back, so a dry run meets the same conflicts as the restore.
    return expected === null ? this.#read(place, restore) : this.#storage.write(restore);
  }

  async #measure(place: KeyPlace): Promise<readonly (Size & { name: string })[]> {
    const sizes = place.spaces.map((name) => ({ name, rows: 0, bytes: 0 }));
    for (const size of sizes) {
      await this.#scan(
        place,
        (reader) => spaceOf(reader, place, size.name),
        (_bytes, start, end) => {
          size.rows += 1;
          size.bytes += end - start;
        },
      );
    }
    return sizes;
  }

  async #countJobs(place: KeyPlace): Promise<readonly { name: string; count: number }[]> {
    const { definition, values } = await this.#read(place, (reader) => ({
      definition: reader.space(JOB_SPACE),
      values: spaceOf(reader, place, place.spaces[0] ?? '').values,
    }));
    if (definition === undefined) return [];
    const fields = ['name', 'state', 'key'].map((name) =>
      definition.format.findIndex((one) => one.name === name),
    );
    const jobs = { definition, pattern: new Map([[0, place.bucketId]]) };
    const counts = new Map<string, number>();
    await this.#scan(
      place,
      () => jobs,
      (bytes, start) => {
        const job = fields.map((field) => decode(bytes, locateField(bytes, start, field)));
        const [name, state, key] = job as [string, string, CallKey];
        if (state !== 'done' && state !== 'dead' && isSameKey(values, key))
          counts.set(name, (counts.get(name) ?? 0) + 1);
      },
    );
    return [...counts].map(([name, count]) => ({ name, count }));
  }

  /** Visits the rows of a key of any size, and lets other requests run meanwhile. */
  async #scan(
    place: KeyPlace,
    find: (reader: Reader) => Scanned,
    visit: RawVisitor,
  ): Promise<void> {
    let after: Uint8Array | undefined;
    for (;;) {
      const step = { after, limit: STEP_ROWS };
      after = await this.#read(place, (reader) => scanKey(reader, find(reader), step, visit));
      if (after === undefined) return;
      await this.#clock.sleep(0);
    }
  }

  #read<T>(place: KeyPlace, work: (reader: Transaction) => T): Promise<T> {
    const checked = (reader: Transaction): T => {
      this.#requireBucket(place, 'isReadable');
      return work(reader);
    };
    return this.#storage.read(checked, { consistency: 'acknowledged' });
  }

  #requireBucket({ bucketId }: KeyPlace, state: 'isReadable' | 'isWritable'): void {
    const { buckets } = this.#storage;
    if (!buckets.isThere || !buckets[state](bucketId))
      throw bucketRefusal(bucketId, buckets.row(bucketId));
  }
}

function spaceOf(reader: Reader, place: KeyPlace, name: string): KeyedSpace {
  const space = keyedSpaces(reader, place).find((one) => one.name === name);
  if (space?.bucketId === place.bucketId) return space;
  throw new ClusterError('SCHEMA_CONFLICT', {
    message: `The replica set of bucket ${place.bucketId} has no space "${name}" that stores the key there. Wait for the rollout, or name only other spaces with --space.`,
  });
}
