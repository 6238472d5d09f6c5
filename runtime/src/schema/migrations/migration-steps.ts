/**
 * Tracks the steps of one run of a migration. A step's changes and the record of its completion are committed in one
 * transaction, so the step takes effect exactly once, despite crashes and leader changes.
 *
 * A step is identified by its kind and arguments, and by how many identical steps came before it in this run.
 */

import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { BucketStorage } from '../../sharding/buckets/bucket-storage.ts';
import {
  type MigrationRecord,
  readRecords,
  type StepRecord,
  writeRecord,
} from '../../sharding/core/migration-record.ts';
import { isLockRefusal } from '../../storage/core/buckets/lock-spaces.ts';
import type { Reader } from '../../storage/core/engine.ts';
import type { MemoryTransaction } from '../../storage/core/memory/memory-transaction.ts';
import type { SpaceDefinition } from '../../storage/core/spaces/space-definition.ts';
import { refuseTotalWrite } from '../../storage/core/spaces/total-definition.ts';
import { appliesTo } from './core/withdrawal.ts';

export interface MigrationStepsOptions {
  readonly name: string;
  readonly storage: BucketStorage;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** The delay before a step is retried after it has hit a moving bucket. */
const MOVING_MS = 50;

export class MigrationSteps {
  readonly #options: MigrationStepsOptions;
  readonly #asked = new Map<string, number>();

  constructor(options: MigrationStepsOptions) {
    this.#options = options;
  }

  /** Returns the key of the next step with this kind and these arguments. Each call counts as one occurrence. */
  keyOf(what: string, ...details: readonly unknown[]): string {
    const asked = [what, ...details.map((detail) => JSON.stringify(detail))].join(' ');
    const before = this.#asked.get(asked) ?? 0;
    this.#asked.set(asked, before + 1);
    return before === 0 ? asked : `${asked} #${before + 1}`;
  }

  async isOver(key: string): Promise<boolean> {
    const step = await this.read(({ steps }) => steps[key]);
    return step !== undefined && !(typeof step === 'object' && 'after' in step);
  }

  /** Runs `work` unless the step is complete, and records its result in the same transaction. */
  async once(key: string, work: (transaction: MemoryTransaction) => StepRecord): Promise<void> {
    if (await this.isOver(key)) return;
    await this.change((transaction, record) => ({
      ...record,
      steps: { ...record.steps, [key]: work(transaction) },
    }));
  }

  /**
   * Runs `work` and stores the migration record that it returns, in one transaction. Retries while a bucket is moving
   * or locked.
   */
  async change(
    work: (transaction: MemoryTransaction, record: MigrationRecord) => MigrationRecord,
  ): Promise<void> {
    const { storage, clock, signal } = this.#options;
    for (let hasMetLock = false; ;) {
      signal.throwIfAborted();
      try {
        await storage.write((transaction) => {
          // On a busy replica set, some bucket of a batch would be locked at every try.
          if (hasMetLock) transaction.requireNoLocks();
          writeRecord(transaction, work(transaction, this.#record(transaction)));
        });
        return;
      } catch (error) {
        if (!(error instanceof ClusterError) || error.code !== 'BUCKET_MOVING') throw error;
        hasMetLock ||= isLockRefusal(error);
      }
      await clock.sleep(MOVING_MS, signal);
    }
  }

  read<T>(work: (record: MigrationRecord, reader: Reader) => T): Promise<T> {
    this.#options.signal.throwIfAborted();
    return this.#options.storage.read((reader) => work(this.#record(reader), reader));
  }

  /**
   * Returns the space that a step should change. Returns undefined if the step must be skipped, because the space does
   * not exist or was created after this migration was recorded.
   */
  find(reader: Reader, name: string): SpaceDefinition | undefined {
    const space = reader.space(name);
    if (space === undefined) return undefined;
    refuseTotalWrite(space);
    return appliesTo(reader, this.#record(reader), space) ? space : undefined;
  }

  #record(reader: Reader): MigrationRecord {
    const { name } = this.#options;
    const record = readRecords(reader).find((each) => each.name === name);
    if (record !== undefined) return record;
    throw new ClusterError('INTERNAL', {
      message: `There is no record of the migration "${name}".`,
    });
  }
}
