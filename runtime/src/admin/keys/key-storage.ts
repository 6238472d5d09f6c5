/** Measures, reads, restores and erases a key on the leader that stores it. */

import type { KeyCopy, KeyRestore } from '../../contract/admin/keys.ts';
import { shardedSpaces } from '../../crud/storage/storage-spaces.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { JOB_SPACE } from '../../jobs/core/job-row.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import type { Tuple } from '../../net/core/values/values.ts';
import { type PeerReply, type PeerRequest, serve } from '../../net/peer-method.ts';
import type { InternalHandlers } from '../../net/peers.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import { readRecords } from '../../sharding/core/migration-record.ts';
import { bucketRefusal } from '../../storage/core/buckets/bucket-refusal.ts';
import type { RawVisitor, Reader, Transaction } from '../../storage/core/engine.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import { checkSchema } from './core/check-schema.ts';
import { KeyJobs, totalsOf } from './core/key-jobs.ts';
import {
  checksumOf,
  doneMigrations,
  fromCopy,
  readRows,
  requireSize,
  type Size,
  scanKey,
  toCopy,
} from './core/key-rows.ts';
import { type KeyedSpace, keyedSpaces } from './core/keyed-space.ts';
import { restoreRows } from './core/restore-rows.ts';
import { BlockingJobs } from './erasure/core/blocking-jobs.ts';
import { visitBucket } from './erasure/core/erase-key.ts';
import { requireNotErased } from './erasure/core/erasure-rows.ts';
import { ErasureScope } from './erasure/core/erasure-scope.ts';
import { inBucket, scanOtherBuckets } from './erasure/core/other-buckets.ts';
import type { KeyEraser } from './erasure/key-eraser.ts';
import { type KeyPlace, keyMethods } from './peer-methods.ts';

const STEP_ROWS = 2000;
/** Each step of this search is a request, so it is larger. */
const SEARCH_ROWS = 10_000;

export class KeyStorage {
  readonly #storage: BucketStorage;
  readonly #clock: Clock;
  readonly #eraser: KeyEraser;

  constructor(storage: BucketStorage, clock: Clock, eraser: KeyEraser) {
    this.#eraser = eraser;
    this.#storage = storage;
    this.#clock = clock;
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(keyMethods.spaces, () =>
        this.#storage.read((reader) => shardedSpaces(reader), { consistency: 'local' }),
      ),
      serve(keyMethods.measure, async (place) => ({
        ...(await this.#withErasures(place, await this.#measure(place))),
        pendingJobs: await this.#countPendingJobs(place),
        ...this.#lockOn(place),
      })),
      serve(keyMethods.jobs, (request) => this.#findJobs(request)),
      serve(keyMethods.read, (place) => this.#copy(place)),
      serve(keyMethods.restore, (request) => this.#restore(request)),
      serve(keyMethods.blockingJobs, (request) => this.#findBlockingJobs(request)),
      serve(keyMethods.erase, (request) => this.#erase(request)),
      serve(keyMethods.formerErase, (request) => this.#erase(request)),
      serve(keyMethods.otherBuckets, (request) => this.#searchOtherBuckets(request)),
    ]);
  }

  #lockOn({ bucketId }: KeyPlace): Pick<PeerReply<typeof keyMethods.measure>, 'lock'> {
    const hold = this.#storage.buckets.locks.holdOf(bucketId);
    if (hold === undefined) return {};
    const ageMs = Math.max(0, this.#clock.wallMs() - hold.time);
    return { lock: { function: hold.fn, homeBucket: hold.homeBucket, ageMs } };
  }

  async #copy(place: KeyPlace): Promise<KeyCopy> {
    requireSize(await this.#measure(place), 'export', 'has');
    return this.#read(place, (reader) => {
      const spaces = spacesOf(reader, place);
      const rows = spaces.map((space) => readRows(reader, space));
      return toCopy(rows, doneMigrations(reader), this.#eraser.erasures.latest(reader, spaces));
    });
  }

  #withErasures(
    place: KeyPlace,
    sizes: readonly (Size & { name: string })[],
  ): Promise<Pick<PeerReply<typeof keyMethods.measure>, 'sizes' | 'erasedMs'>> {
    const { erasures } = this.#eraser;
    const ifAny = (erasedMs: number | undefined): { erasedMs?: number } =>
      erasedMs === undefined ? {} : { erasedMs };
    return this.#read(place, (reader) => ({
      sizes: sizes.map((size) => ({
        ...size,
        ...ifAny(erasures.timeIn(reader, spaceOf(reader, place, size.name))),
      })),
      ...ifAny(erasures.covering(reader, spacesOf(reader, place))),
    }));
  }

  async #erase({
    isDryRun,
    from,
    unrecorded,
    otherBucket,
    ...own
  }: PeerRequest<typeof keyMethods.erase>): Promise<PeerReply<typeof keyMethods.erase>> {
    const place = { ...own, bucketId: otherBucket ?? own.bucketId };
    const options = {
      ...{ isDryRun, from: from ?? undefined, unrecorded: unrecorded ?? undefined },
      isOtherBucket: otherBucket != null,
    };
    const erase = (rows: MemoryTransaction): PeerReply<typeof keyMethods.erase> => {
      if (!isDryRun) this.#requireBucket(place, 'isWritable');
      const spaces = spacesOf(rows, own).map((space) => inBucket(space, place.bucketId));
      const { counts, next } = this.#eraser.erasePart(rows, spaces as [KeyedSpace], options);
      return { counts, next: next === undefined ? null : { part: next.part, after: next.after } };
    };
    if (isDryRun) return this.#read(place, erase);
    await this.#eraser.prepare();
    return this.#storage.write(erase);
  }

  #searchOtherBuckets({
    space: name,
    after,
    ...wanted
  }: PeerRequest<typeof keyMethods.otherBuckets>): Promise<
    PeerReply<typeof keyMethods.otherBuckets>
  > {
    const search = (reader: Reader): PeerReply<typeof keyMethods.otherBuckets> => {
      const { version, cover } = this.#storage.buckets;
      const space = keyedSpaces(reader, wanted).find((one) => one.name === name);
      const step = { after: after ?? undefined, limit: SEARCH_ROWS };
      const page = space && scanOtherBuckets(reader, space, step);
      return { found: page?.found ?? [], next: page?.next ?? null, cover, version };
    };
    return this.#storage.read(search, { consistency: 'acknowledged' });
  }

  async #restore({
    copy,
    expected,
    force,
    ...place
  }: PeerRequest<typeof keyMethods.restore>): Promise<KeyRestore> {
    const savedSpaces = fromCopy(copy);
    requireSize(await this.#measure(place), 'restore', 'has');
    const restore = (transaction: Transaction): KeyRestore => {
      this.#requireBucket(place, 'isWritable');
      const { erasures } = this.#eraser;
      const keyed = spacesOf(transaction, place);
      if (force !== true) requireNotErased(erasures.covering(transaction, keyed), copy);
      const lastErasure = erasures.latest(transaction, keyed);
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
        present:
          expected === null ? toCopy(present, doneMigrations(transaction), lastErasure) : null,
      };
    };
    // A read is a transaction that is rolled back, so a dry run meets the same conflicts as the restore.
    return expected === null ? this.#read(place, restore) : this.#storage.write(restore);
  }

  /** Reads the rows of a key of any size, and lets other requests run meanwhile. */
  async #measure(place: KeyPlace): Promise<readonly (Size & { name: string })[]> {
    const sizes = place.spaces.map((name) => ({ name, rows: 0, bytes: 0 }));
    for (const size of sizes) {
      const add: RawVisitor = (_bytes, start, end) => {
        size.rows += 1;
        size.bytes += end - start;
      };
      let after: Uint8Array | undefined;
      do {
        if (after !== undefined) await this.#clock.sleep(0);
        const step = { after, limit: STEP_ROWS };
        after = await this.#read(place, (reader) =>
          scanKey(reader, spaceOf(reader, place, size.name), step, add),
        );
      } while (after !== undefined);
    }
    return sizes;
  }

  async #countPendingJobs(place: KeyPlace): Promise<readonly { name: string; count: number }[]> {
    const { values } = await this.#read(place, (reader) =>
      spaceOf(reader, place, place.spaces[0] ?? ''),
    );
    const { bucketId } = place;
    const jobs = new KeyJobs({ group: '', bucketId, values }, '');
    await this.#addJobs(jobs, bucketId, (work) => this.#read(place, work));
    return totalsOf(jobs.counts, { isIncoming: false, isDead: false });
  }

  async #findJobs({
    askedGroup,
    values,
    timeoutMs,
    wantsCover,
    ...place
  }: PeerRequest<typeof keyMethods.jobs>): Promise<PeerReply<typeof keyMethods.jobs>> {
    const jobs = new KeyJobs({ ...place, values: decode(values) as Tuple }, askedGroup);
    const searched = await this.#searchJobs(jobs, timeoutMs);
    return wantsCover === true ? { counts: jobs.counts, ...searched } : jobs.counts;
  }

  async #findBlockingJobs({
    askedGroup,
    values,
    timeoutMs,
    spaces,
    ...place
  }: PeerRequest<typeof keyMethods.blockingJobs>): Promise<
    PeerReply<typeof keyMethods.blockingJobs>
  > {
    const stored = await this.#storage.read((reader) => reader.spaces(), { consistency: 'local' });
    const scope =
      spaces &&
      new ErasureScope(
        spaces.map((name) => ({ name })),
        stored,
      );
    const jobs = new BlockingJobs({ ...place, values: decode(values) as Tuple }, askedGroup, scope);
    const searched = await this.#searchJobs(jobs, timeoutMs);
    return { count: jobs.count, first: jobs.first, ...searched };
  }

  async #searchJobs(
    jobs: Pick<KeyJobs, 'add'>,
    timeoutMs: number,
  ): Promise<Pick<PeerReply<typeof keyMethods.blockingJobs>, 'hasJobs' | 'cover'>> {
    const { version, cover } = this.#storage.buckets;
    await this.#addAllJobs(jobs, timeoutMs);
    return this.#storage.read(
      (reader) => ({
        hasJobs: reader.space(JOB_SPACE) !== undefined,
        cover: this.#storage.buckets.version === version ? cover : null,
      }),
      { consistency: 'local' },
    );
  }

  #addAllJobs(jobs: Pick<KeyJobs, 'add'>, timeoutMs: number): Promise<void> {
    const endMs = this.#clock.monotonicMs() + timeoutMs;
    return this.#addJobs(jobs, undefined, (work) => {
      if (this.#clock.monotonicMs() < endMs)
        return this.#storage.read(work, { consistency: 'acknowledged' });
      throw new ClusterError('OVERLOADED', {
        message: 'There are too many jobs to search in time.',
      });
    });
  }

  /** Reads the jobs of one bucket or of all, and lets other requests run meanwhile. */
  async #addJobs(
    jobs: Pick<KeyJobs, 'add'>,
    bucketId: number | undefined,
    read: <T>(work: (reader: Reader) => T) => Promise<T>,
  ): Promise<void> {
    let after: Uint8Array | undefined;
    const step = (reader: Reader): Uint8Array | undefined =>
      visitBucket(reader, { space: JOB_SPACE, bucketId, after, limit: STEP_ROWS }, (bytes, start) =>
        jobs.add(bytes, start),
      );
    for (after = await read(step); after !== undefined; after = await read(step))
      await this.#clock.sleep(0);
  }

  #read<T>(place: KeyPlace, work: (reader: MemoryTransaction) => T): Promise<T> {
    const checked = (reader: MemoryTransaction): T => {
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

function spacesOf(reader: Reader, place: KeyPlace): [KeyedSpace, ...KeyedSpace[]] {
  const [first = '', ...rest] = place.spaces;
  return [spaceOf(reader, place, first), ...rest.map((name) => spaceOf(reader, place, name))];
}

function spaceOf(reader: Reader, place: KeyPlace, name: string): KeyedSpace {
  const space = keyedSpaces(reader, place).find((one) => one.name === name);
  if (space?.bucketId === place.bucketId) return space;
  throw new ClusterError('SCHEMA_CONFLICT', {
    message: `The replica set of bucket ${place.bucketId} has no space "${name}" that stores the key there. Wait for the rollout, or name only other spaces with --space.`,
  });
}
