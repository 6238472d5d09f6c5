/**
 * Erases keys on the leader that stores them, for `tx.erase` and for `tonearm key erase`.
 *
 * The transaction that deletes also checks for jobs and locks, and records the erasure. The secret and the space for
 * those records are created beforehand, outside any transaction (see `early-secret.ts`).
 */
import type { KeyDigests } from '../../../auth/key-digests.ts';
import type { Capabilities } from '../../../contract/shared-capabilities.ts';
import { bucketFieldOf } from '../../../crud/core/crud-space.ts';
import { shardingFieldsOf } from '../../../crud/core/sharding-key.ts';
import type { Clock } from '../../../foundation/clock.ts';
import { ClusterError } from '../../../foundation/errors.ts';
import type { Logger } from '../../../foundation/logger.ts';
import { type CallKey, callKeyOf, isSameKey } from '../../../functions/core/call-key.ts';
import { asRoleError } from '../../../functions/storage/storage-errors.ts';
import type { ErasingRun, TransactionEraser } from '../../../functions/transaction/erase.ts';
import type { KeyedCall } from '../../../functions/transaction/key-scope.ts';
import type { SpaceLayout } from '../../../functions/transaction/space-layout.ts';
import { JOB_SPACE, type Job, jobId, jobOf } from '../../../jobs/core/job-row.ts';
import { isWalk } from '../../../jobs/for-each/core/walk.ts';
import type { JobStorage } from '../../../jobs/job-storage.ts';
import { RolledBack } from '../../../net/core/execution-proof.ts';
import { decode } from '../../../net/core/msgpack/decode.ts';
import type { Tuple, Value } from '../../../net/core/values/values.ts';
import type { BucketStorage } from '../../../sharding/buckets/bucket-storage.ts';
import { readSharding } from '../../../sharding/core/space-sharding.ts';
import { createSpaceIn } from '../../../sharding/spaces/space-access.ts';
import type { Reader } from '../../../storage/core/engine.ts';
import { readWrites } from '../../../storage/core/memory/buckets/held-rows.ts';
import type { MemoryTransaction } from '../../../storage/core/memory/memory-transaction.ts';
import { ERASURE_SPACE, rulesOf } from '../../../storage/core/spaces/own-spaces.ts';
import { LIMITS } from '../core/key-rows.ts';
import type { KeyedSpace } from '../core/keyed-space.ts';
import { BlockingJobs, requireNoJobs } from './core/blocking-jobs.ts';
import {
  type ErasedKey,
  type ErasureCounts,
  type ErasureCursor,
  type ErasureOptions,
  KeyErasure,
  visitBucket,
} from './core/erase-key.ts';
import { Erasures, erasureSpace } from './core/erasure-rows.ts';
import { ErasureScope } from './core/erasure-scope.ts';
import { requireErasable } from './erasure-size.ts';

export interface KeyEraserOptions {
  readonly storage: () => Pick<BucketStorage, 'read' | 'write' | 'buckets'>;
  /** The vshard group of that storage. */
  readonly group: () => string;
  readonly digests: () => Pick<KeyDigests, 'of' | 'hasSecret' | 'ensureSecret'>;
  readonly jobs: () => Pick<JobStorage, 'table' | 'currentName'>;
  readonly capabilities: Pick<Capabilities, 'isKnownToLack'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly logger: Logger;
}

export interface ErasedPart {
  readonly counts: ErasureCounts;
  readonly next: ErasureCursor | undefined;
}

interface PartOptions extends Pick<ErasureOptions, 'from' | 'isDryRun' | 'unrecorded'> {
  /** Whether the application has chosen the bucket. Only the key's own bucket has its jobs and receipts. */
  readonly isOtherBucket: boolean;
}

export class KeyEraser implements TransactionEraser {
  readonly erasures: Erasures;
  readonly #options: KeyEraserOptions;
  #preparation: Promise<void> | undefined;
  /** Why the last preparation has failed. */
  #obstacle = '';

  constructor(options: KeyEraserOptions) {
    this.#options = options;
    this.erasures = new Erasures((values) => options.digests().of('erasure', values));
  }

  /** Creates the secret, and this replica set's space for the records. */
  async prepare(): Promise<void> {
    await this.#options
      .digests()
      .ensureSecret()
      .catch((error: unknown) => {
        const { code, message } = asRoleError(error);
        throw new ClusterError(code, {
          message: `The first erasure stores a secret in the cluster config, which has failed. ${message}`,
        });
      });
    await this.#createSpace();
  }

  /**
   * Creates the space on every leader once the cluster has the secret, so that a bucket can bring its records to any of
   * them, even after a rollback. A failure must not stop the storage's role, and the next config repeats the attempt.
   */
  async keepSpace(): Promise<void> {
    const { digests, logger } = this.#options;
    if (!digests().hasSecret) return;
    await this.#createSpace().catch((error: unknown) => {
      if (asRoleError(error).code !== 'READ_ONLY')
        logger.warn({ error }, 'the space for erasures could not be created');
    });
  }

  async #createSpace(): Promise<void> {
    const storage = this.#options.storage();
    if (await storage.read(hasSpace, { consistency: 'local' })) return;
    await storage.write((rows) => createSpaceIn(rows, erasureSpace), { isEssential: true });
  }

  /** Whether an instance is known to run version 0.6.0, which cannot take part in the command's erasure if it leads. */
  get isUpgrading(): boolean {
    return this.#options.capabilities.isKnownToLack('safe-defaults');
  }

  erase(
    { engine, call, meter, job: running }: ErasingRun,
    layouts: readonly SpaceLayout[],
  ): number {
    const spaces = layouts.map((layout) => keyedSpaceOf(layout, call));
    const key = { bucketId: call.bucketId, spaces, callKeys: [call.key] };
    const fresh = jobsEnqueuedIn(engine, call.bucketId);
    // The running job cannot wait for itself, and two that erase one key must not wait for each other.
    const isErasing = (job: Job): boolean =>
      this.#options.jobs().currentName(job.name) === running &&
      (isWalk(job) || isSameKey(job.target?.[2] ?? [], call.key));
    this.#requireNoJobs(engine, key, (job) => fresh.has(jobId(job)) || isErasing(job));
    try {
      this.#requirePrepared(engine);
      requireErasable(engine, spaces, call.fn, meter);
      const { counts } = this.#erase(engine, key, {
        isFresh: (job) => fresh.has(jobId(job)),
        jobs: () => this.#options.jobs().table(engine),
        mayGoOn(examined) {
          meter.scanned(examined, 0);
          return true;
        },
      });
      meter.advice = undefined;
      return counts.rows.reduce((sum, rows) => sum + rows, 0);
    } catch (error) {
      // The mutation must not catch the error, and commit half an erasure.
      throw meter.fail(asRoleError(error));
    }
  }

  /** Erases as much as a leader may do without yielding, or counts it. */
  erasePart(
    rows: MemoryTransaction,
    spaces: readonly [KeyedSpace, ...KeyedSpace[]],
    { from, isDryRun = false, unrecorded, isOtherBucket }: PartOptions,
  ): ErasedPart {
    const [{ bucketId }] = spaces;
    const key = { bucketId, spaces, callKeys: isOtherBucket ? [] : callKeysOf(spaces) };
    this.#requireUnlocked(bucketId);
    this.#requireNoJobs(rows, key);
    const left: Record<'examined' | 'rows' | 'bytes', number> = {
      examined: LIMITS.export.rows,
      ...LIMITS.restore,
    };
    return this.#erase(rows, key, {
      ...{ from, isDryRun, unrecorded },
      jobs: () => this.#options.jobs().table(rows),
      mayGoOn(examined, found, bytes) {
        left.examined -= examined;
        left.rows -= found;
        left.bytes -= bytes;
        return Object.values(left).every((amount) => amount >= 0);
      },
    });
  }

  wasErased(reader: Reader, { bucketId, key }: Omit<KeyedCall, 'fn'>): boolean {
    return this.erasures.latest(reader, [{ bucketId, values: key }]) !== undefined;
  }

  /** Returns whether an encoded row of an application's space, or a job, belongs to a key that was erased. */
  isErasedRow(reader: Reader, name: string, row: Uint8Array): boolean {
    const definition = hasSpace(reader) ? reader.space(name) : undefined;
    if (definition === undefined) return false;
    const tuple = decode(row) as Tuple;
    const { onErase } = rulesOf(name);
    if (onErase === 'deletes jobs') return this.#isErasedJob(reader, jobOf(tuple));
    const sharding = onErase === 'deletes rows' ? readSharding(reader, definition) : undefined;
    if (sharding === undefined) return false;
    const bucketField = bucketFieldOf({ definition, sharding });
    const bucketId = tuple[bucketField];
    const values = shardingFieldsOf({ definition, sharding })
      .filter((field) => field !== bucketField)
      .map((field) => tuple[field] ?? null);
    if (typeof bucketId !== 'number') return false;
    return this.erasures.covering(reader, [{ name, bucketId, values }]) !== undefined;
  }

  /** It may use the reserve, because an erasure needs a little memory before it frees any. */
  #erase(rows: MemoryTransaction, key: ErasedKey, options: ErasureOptions): ErasedPart {
    return rows.withReserve(() => {
      if (options.isDryRun !== true)
        this.erasures.record(rows, key.spaces, this.#options.clock.wallMs());
      const erasure = new KeyErasure(rows, key, options);
      return { next: erasure.run(), counts: erasure.counts };
    });
  }

  #isErasedJob(reader: Reader, job: Job): boolean {
    const erased = this.erasures.spacesOf(reader, { bucketId: job.bucketId, values: job.key });
    // An erased space that is gone may have become one of the job's.
    if (erased.some(({ name }) => reader.space(name) === undefined)) return true;
    return erased.length > 0 && !new ErasureScope(erased, reader.spaces()).spares(job);
  }

  /** A transaction cannot wait, so its call is sent again. The preparation starts after the transaction has ended. */
  #requirePrepared(reader: Reader): void {
    if (this.#options.digests().hasSecret && hasSpace(reader)) return;
    this.#preparation ??= Promise.resolve()
      .then(() => this.prepare())
      .then(
        () => '',
        (error: unknown) => ` ${asRoleError(error).message}`,
      )
      .then((obstacle) => {
        this.#obstacle = obstacle;
        this.#preparation = undefined;
      });
    const message = `Nothing was erased, because the cluster is preparing for its first erasure.${this.#obstacle}`;
    throw new RolledBack('NOT_READY', message);
  }

  #requireNoJobs(reader: Reader, key: ErasedKey, isExempt?: (job: Job) => boolean): void {
    const { bucketId, callKeys } = key;
    const group = this.#options.group();
    const scope = new ErasureScope(key.spaces, reader.spaces());
    const found = callKeys.map((values) => {
      const jobs = new BlockingJobs({ group, bucketId, values }, group, scope, isExempt);
      const range = { space: JOB_SPACE, bucketId, limit: Number.POSITIVE_INFINITY };
      visitBucket(reader, range, (bytes, start) => jobs.add(bytes, start));
      return jobs;
    });
    requireNoJobs(found);
  }

  #requireUnlocked(bucketId: number): void {
    const hold = this.#options.storage().buckets.locks.holdOf(bucketId);
    if (hold === undefined) return;
    throw new ClusterError('KEY_BUSY', {
      message: `The key cannot be erased while ${hold.fn} has locked its bucket ${bucketId}, because the held writes may carry money. Try again. If the lock stays, "tonearm intent list" says why.`,
      details: { locked: true },
    });
  }
}

function hasSpace(reader: Reader): boolean {
  return reader.space(ERASURE_SPACE) !== undefined;
}

function keyedSpaceOf(layout: SpaceLayout, { key, bucketId }: KeyedCall): KeyedSpace {
  const { stored, name, bucketField = 0, keyFields } = layout;
  const pattern = new Map<number, Value>([
    [bucketField, bucketId],
    ...keyFields.map((field, at) => [field, key[at] ?? null] as const),
  ]);
  return { ...stored, name, values: key, bucketId, pattern };
}

/** Returns the distinct values of a typed key. No call can have a key with nil in it. */
export function callKeysOf(spaces: readonly KeyedSpace[]): CallKey[] {
  const keys = spaces.flatMap(({ values }) =>
    values.includes(null) ? [] : [callKeyOf(values, 'the key')],
  );
  return keys.filter((key, at) => keys.findIndex((other) => isSameKey(other, key)) === at);
}

/** Returns the IDs of the jobs that the transaction has enqueued. They stay, and do not prevent the erasure. */
function jobsEnqueuedIn(rows: MemoryTransaction, bucketId: number): ReadonlySet<string> {
  const ids = new Set<string>();
  for (const { space, checksum, row } of readWrites(rows.held.capture(bucketId, 0).writes))
    if (space === JOB_SPACE && checksum === null) ids.add(jobId(jobOf(decode(row) as Tuple)));
  return ids;
}
