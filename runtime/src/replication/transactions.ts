/**
 * Runs transactions on an instance's engine, and decides what each reply must wait for.
 *
 * - By default, a write is acknowledged once the leader and every in-sync member have committed it to their WALs,
 *   provided the lease is still valid then. Failover mode `raft` waits for the leader and a majority instead, and mode
 *   `eventual` only for the leader.
 * - A read or an error on a leader waits until the rows that it may show are acknowledged.
 * - While the disk is full, a leader rejects writes, and still serves reads.
 */

import { type Completion, completeWith, promised } from '../foundation/async/completion.ts';
import { ClusterError } from '../foundation/errors.ts';
import { refuseThenable } from '../foundation/guards/refuse-thenable.ts';
import {
  type AwaitedRow,
  inOwnWal,
  isAwaited,
  onInSyncMembers,
} from '../net/core/iproto/awaited-row.ts';
import { awaitsVersions, isAwaitingVersions } from '../storage/core/disk/extended-keys.ts';
import type { MemoryEngine } from '../storage/core/memory/memory-engine.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import type { StorageRowAccess } from './access/row-access.ts';
import { Suspension } from './access/suspension.ts';
import type { HeldValue, LeaderTerm } from './acknowledgement/leader-term.ts';
import { areLocal, refuseSynchronous } from './acknowledgement/local-spaces.ts';
import type { StorageParts } from './storage-options.ts';
import type { TermKeeper } from './term-keeper.ts';

interface CallOptions {
  readonly timeoutMs?: number;
}

export interface WriteOptions extends CallOptions {
  /** With `local`, the write is acknowledged as soon as the leader's WAL has committed it. Synchronous spaces reject this. */
  readonly ack?: 'local' | undefined;
  /** Marks a small write without which a new leader cannot serve reads. It is accepted even if the disk is full. */
  readonly isEssential?: boolean;
}

export interface ReadOptions extends CallOptions {
  /**
   * With `acknowledged`, the read needs a writable leader and returns once everything it read is acknowledged. With
   * `local`, it returns this instance's current data. Default: `acknowledged` on a leader, `local` elsewhere.
   */
  readonly consistency?: 'acknowledged' | 'local';
}

/** How long a schema change waits for the locks of buckets. An attempt holds them for two seconds at most. */
const LOCKS_MS_MAX = 5000;
/** How long a schema change waits for gossip to bring every instance's version, which a new cluster lacks at first. */
const VERSIONS_MS_MAX = 5000;
const VERSIONS_POLL_MS = 100;

export class Transactions {
  readonly #options: StorageParts;
  readonly #store: StorageParts['store'];
  readonly #term: TermKeeper;
  readonly #rows: StorageRowAccess;

  constructor(options: StorageParts, term: TermKeeper) {
    this.#options = options;
    this.#store = options.store;
    this.#term = term;
    this.#rows = term.rows;
  }

  get isOpen(): boolean {
    return this.#store.engine.isOpen;
  }

  /** Runs `work` as one transaction. It throws instead of calling `done` if it cannot begin one. */
  startWrite<T>(
    work: (changes: MemoryTransaction) => T,
    options: WriteOptions,
    done: Completion<T>,
  ): void {
    const leader = this.#rows.leader ?? this.#term.requireWritable();
    const timeoutMs = options.timeoutMs ?? this.#options.limits.writeTimeoutMs;
    const engine = this.#store.usableEngine();
    const { schemaVersion } = engine;
    const why = this.#options.whyUnchangeable?.();
    const rowsBefore = engine.rows.count;
    const transaction = engine.begin();
    const touched = transaction.touched.list;
    let result: T;
    try {
      result = work(transaction);
      refuseThenable(result);
      if (engine.rows.count > rowsBefore) this.#requireChangeable(why, options);
      if (options.ack === 'local') refuseSynchronous(engine, touched);
    } catch (error) {
      transaction.rollback();
      if (error instanceof Suspension) return error.resume({ work, options, done });
      const again = this.#retryLater({ work, options }, error, transaction.awaitsLocks);
      if (again !== undefined) return completeWith(again, done);
      // The error may reveal a row that is not acknowledged yet, as a duplicate key error does. So, like the result of
      // a read, the error is returned only once the rows that were read are acknowledged.
      return rejectAfter(leader.wait(this.#awaited(touched), 'NO_LEADER', timeoutMs), error, done);
    }
    // A write with `ack: 'local'`, or to local spaces only, need not wait for the in-sync members. A schema change
    // always waits for them, because later writes depend on it.
    const isLocal = engine.schemaVersion === schemaVersion && asksLocal(options, engine, touched);
    const written = this.#store.commit(transaction, leader.term);
    if (written === undefined) {
      const row = this.#awaited(touched);
      return leader.deliver({ value: result, row, failure: 'NO_LEADER', timeoutMs }, done);
    }
    const row = isLocal ? inOwnWal(written) : onInSyncMembers(written);
    const held = { value: result, row, failure: 'OUTCOME_UNKNOWN', timeoutMs } as const;
    this.#deliverWrite(leader, held, options, done);
  }

  /** Holds back the first replies of a term with `ack: 'local'`, until the WAL's record says that there are some. */
  #deliverWrite<T>(
    leader: LeaderTerm,
    held: HeldValue<T>,
    { ack }: WriteOptions,
    done: Completion<T>,
  ): void {
    const { record } = this.#store.log;
    if (ack !== 'local' || record.stored.relaxedTerm === leader.term)
      return leader.deliver(held, done);
    // A failure of the store ends the term, so `deliver` then reports an unknown outcome.
    void record
      .setRelaxedTerm(leader.term)
      .catch((error: unknown) => this.#store.fail(error))
      .then(() => leader.deliver(held, done));
  }

  /** Repeats a schema change whose refusal is about to pass. Returns undefined for any other error. */
  #retryLater<T>(
    {
      work,
      options,
    }: { readonly work: (changes: MemoryTransaction) => T; readonly options: WriteOptions },
    error: unknown,
    awaitsLocks: boolean,
  ): Promise<T> | undefined {
    if (awaitsLocks) return this.#writeWithoutLocks(work, options, error);
    return isAwaitingVersions(error) ? this.#writeWithVersions(work, options, error) : undefined;
  }

  /** Stops new locks, and runs `work` again once the present ones have ended. If they last, it rejects with `refusal`. */
  async #writeWithoutLocks<T>(
    work: (changes: MemoryTransaction) => T,
    options: WriteOptions,
    refusal: unknown,
  ): Promise<T> {
    const { timeoutMs = LOCKS_MS_MAX } = options;
    const resume = this.#store.engine.buckets.locks.signals.pause();
    try {
      const isOver = (): boolean =>
        this.#store.engine.buckets.locks.count === 0 || !this.#term.isWritable;
      await this.#store.changes.until(isOver, new AbortController().signal, timeoutMs);
      if (!isOver()) throw refusal;
      return await promised((done) => this.startWrite(work, options, done));
    } finally {
      resume();
    }
  }

  /** Runs `work` again once every instance's version is known. If that takes long, it rejects with `refusal`. */
  async #writeWithVersions<T>(
    work: (changes: MemoryTransaction) => T,
    options: WriteOptions,
    refusal: unknown,
  ): Promise<T> {
    const { clock, capabilities } = this.#options;
    const untilMs = clock.monotonicMs() + (options.timeoutMs ?? VERSIONS_MS_MAX);
    while (capabilities !== undefined && awaitsVersions(capabilities)) {
      if (clock.monotonicMs() >= untilMs || !this.#term.isWritable) throw refusal;
      await clock.sleep(VERSIONS_POLL_MS);
    }
    return promised((done) => this.startWrite(work, options, done));
  }

  /** Writes WAL rows of another cluster as one transaction. Each payload is applied before the next one is asked for. */
  async replay(payloads: (engine: MemoryEngine) => Iterable<Uint8Array>): Promise<void> {
    const leader = this.#term.requireWritable();
    this.requireDiskRoom();
    const written = this.#store.replay(payloads(this.#store.usableEngine()), leader.term);
    await leader.wait(
      onInSyncMembers(written),
      'OUTCOME_UNKNOWN',
      this.#options.limits.writeTimeoutMs,
    );
  }

  /** Runs `work` on the current data. It throws instead of calling `done` if it cannot begin a transaction. */
  startRead<T>(
    work: (reader: MemoryTransaction) => T,
    options: ReadOptions,
    done: Completion<T>,
  ): void {
    const leader = this.#leaderForRead(options.consistency);
    const view = this.#store.usableEngine().begin();
    const timeoutMs = options.timeoutMs ?? this.#options.limits.writeTimeoutMs;
    let value: T;
    try {
      value = work(view);
      refuseThenable(value);
    } catch (error) {
      view.rollback();
      const shown = leader?.wait(this.#awaited(view.touched.list), 'NO_LEADER', timeoutMs);
      return rejectAfter(shown ?? Promise.resolve(), error, done);
    }
    view.rollback();
    if (leader === undefined) return done.resolve(value);
    const row = this.#awaited(view.touched.list);
    // The lease must still be valid after the read. The cached check says so more cheaply than `deliver` would.
    if (!isAwaited(row, leader.acknowledged, leader.logged) && this.#rows.leader === leader)
      return done.resolve(value);
    leader.deliver({ value, row, failure: 'NO_LEADER', timeoutMs }, done);
  }

  /** Returns the term that must acknowledge what a read sees. By default, only a read on a leader has one. */
  #leaderForRead(consistency: ReadOptions['consistency']): LeaderTerm | undefined {
    if (consistency === 'local') return undefined;
    const { leader } = this.#rows;
    if (leader !== undefined) return leader;
    const isRequired =
      consistency === 'acknowledged' || this.#options.leadership.current().kind === 'leader';
    if (isRequired) return this.#term.requireWritable();
    this.#rows.requireCommitted();
    return undefined;
  }

  /** Returns the WAL row that must be acknowledged before a response may reveal data from the `touched` spaces. */
  #awaited(touched: readonly number[]): AwaitedRow {
    const { newest, engine } = this.#store;
    const sequence = newest.ofAll(touched);
    return areLocal(engine, touched) ? inOwnWal(sequence) : onInSyncMembers(sequence);
  }

  /** Throws if a transaction that has changed rows must not commit. `why` is the result of `whyUnchangeable`. */
  #requireChangeable(why: string | undefined, { isEssential = false }: WriteOptions): void {
    if (why !== undefined)
      throw new ClusterError('READ_ONLY', {
        message: `The cluster ${why}, so nothing was changed.`,
      });
    if (!isEssential) this.requireDiskRoom();
  }

  requireDiskRoom(): void {
    if (this.#options.isDiskFull?.() !== true) return;
    const { nameOf, seat } = this.#options;
    const name = nameOf?.(seat.uuid) ?? seat.uuid;
    throw new ClusterError('DISK_FULL', {
      message: `Nothing was written: the disk of ${name} is full. Expand its volume or remove other files from it; writes then resume.`,
    });
  }
}

function asksLocal(
  { ack }: WriteOptions,
  engine: MemoryEngine,
  touched: readonly number[],
): boolean {
  return ack === 'local' || areLocal(engine, touched);
}

function rejectAfter<T>(wait: Promise<void>, error: unknown, done: Completion<T>): void {
  wait.then(
    () => done.reject(error),
    (failure: unknown) => done.reject(failure),
  );
}
