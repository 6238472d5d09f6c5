/**
 * Keeps this instance's side of the replica set's terms: which one it leads, and whether it may accept writes.
 *
 * - Only a leader whose term has begun and whose lease is valid is writable.
 * - This instance can "promise" a term, which means that it rejects the rows of all lower terms. Before it confirms a
 *   promise, the term is durable on disk, and its WAL has committed every row that was accepted earlier.
 */

import type { Position } from '../contract/instance-status.ts';
import type { RaisedIssue } from '../contract/issues/issue-codes.ts';
import type { Seat } from '../contract/provider-records.ts';
import { assert } from '../foundation/assert.ts';
import type { TaskRegistry } from '../foundation/async/task-registry.ts';
import { ClusterError } from '../foundation/errors.ts';
import { onInSyncMembers } from '../net/core/iproto/awaited-row.ts';
import { StorageRowAccess } from './access/row-access.ts';
import { LeaderTerm } from './acknowledgement/leader-term.ts';
import { SynchronousSpaces } from './acknowledgement/local-spaces.ts';
import { requireUnion, sameInSyncEntry } from './core/leader-progress.ts';
import type { PromiseAnswer } from './core/messages.ts';
import type { StorageParts } from './storage-options.ts';

interface TermKeeperOptions extends StorageParts {
  readonly tasks: TaskRegistry;
  readonly requireDiskRoom: () => void;
}

export interface StorageReport extends PromiseAnswer {
  readonly acknowledged: Position;
  readonly inSync: { readonly term: number; readonly seats: readonly Seat[] };
  readonly isWritable: boolean;
  readonly seenTerm: number;
}

/**
 * An idle leader checks its lease at least this often. If the machine is suspended, the lease can expire without any
 * event that would trigger a check.
 */
const IDLE_MS_MAX = 5000;

export class TermKeeper {
  /** Access to the engine, under a cached check of the lease. */
  readonly rows: StorageRowAccess;
  readonly #options: TermKeeperOptions;
  readonly #store: StorageParts['store'];
  readonly #synchronous = new SynchronousSpaces();
  readonly #listeners = new Set<(isWritable: boolean) => void>();
  #leader: LeaderTerm | undefined;
  #seenTerm = 0;
  #isFrozen = false;
  #wasWritable = false;
  #stopListening = (): void => undefined;

  constructor(options: TermKeeperOptions) {
    this.#options = options;
    this.#store = options.store;
    this.rows = new StorageRowAccess({
      ...options,
      writableTerm: () => (this.isWritable ? this.#leader : undefined),
      requireWritable: () => this.requireWritable(),
    });
  }

  /** Call this once the store is open. */
  start(): void {
    this.#seenTerm = this.promisedTerm;
    this.#stopListening = this.#options.leadership.onChange(() => this.#onLeadership());
    this.#onLeadership();
  }

  /** Ends this instance's term, and begins no other. */
  stop(reason: string): void {
    this.#stopListening();
    this.#leader?.end(reason);
    this.#checkWritable();
  }

  /** The last term that this instance has led, which may have ended. */
  get leader(): LeaderTerm | undefined {
    return this.#leader;
  }

  get promisedTerm(): number {
    return this.#store.promise.promisedTerm;
  }

  /**
   * The highest term that any instance is known to have promised. That instance rejects the rows of all lower terms. So
   * a leader of a lower term must release its lease, to let a leader be appointed in a higher term.
   */
  get seenTerm(): number {
    return this.#seenTerm;
  }

  /** The in-sync set that a leader last sent to this process, if any. */
  get followed(): { readonly term: number; readonly seats: readonly Seat[] } | undefined {
    return this.#store.knownAcknowledged.sequence > 0 ? this.#store.promise.inSync : undefined;
  }

  get acknowledged(): Position {
    const leader = this.#leader;
    const isOver = leader === undefined || leader.ended;
    return isOver ? this.#store.knownAcknowledged : this.#store.history.at(leader.acknowledged);
  }

  /** The position that the first row of the leader's open transaction will have. */
  get next(): Position {
    const { term, sequence } = this.#store.applied;
    return { term, sequence: sequence + 1 };
  }

  /** The sequence number of the last WAL row that is known to be on all in-sync members. */
  get inSyncEnd(): number {
    const leader = this.#leader;
    return leader?.ended === false ? leader.inSyncEnd : this.#store.knownAcknowledged.sequence;
  }

  get isWritable(): boolean {
    const leader = this.#leader;
    if (leader === undefined || this.#isFrozen || this.#store.hasFailed) return false;
    return this.#seenTerm <= leader.term && leader.isWritable;
  }

  /**
   * What `onWritableChange` has reported last. A lease can lapse and return unreported, so whoever decides once and then
   * waits for that listener must go by this, and not by `isWritable`.
   */
  get wasWritable(): boolean {
    return this.#wasWritable;
  }

  /** Like `isWritable`, but from the cached lease check, which is cheap enough for every call. */
  get admitsCalls(): boolean {
    return this.rows.leader !== undefined;
  }

  /** True if this instance leads, and has applied rows that its followers have not acknowledged yet. */
  get awaitsFollower(): boolean {
    const leader = this.#leader;
    return leader?.hasFollowers === true && leader.acknowledged < this.#store.applied.sequence;
  }

  /** Calls the listener whenever a change of `isWritable` is detected. Returns a function that unsubscribes. */
  onWritableChange(listener: (isWritable: boolean) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  report(): StorageReport {
    const { promisedTerm, inSync } = this.#store.promise;
    return {
      position: this.#store.end,
      promisedTerm,
      logIncarnation: this.#options.seat.incarnation,
      acknowledged: this.acknowledged,
      inSync,
      isWritable: this.isWritable,
      seenTerm: this.#seenTerm,
    };
  }

  /** Whether the in-sync set lists this instance. */
  get isInSync(): boolean {
    const current = this.#options.leadership.current();
    const inSync = current.kind === 'leader' ? current.inSync : this.#store.promise.inSync.seats;
    return inSync.some((seat) => sameInSyncEntry(seat, this.#options.seat));
  }

  issues(): readonly RaisedIssue[] {
    return this.#leader?.issues() ?? [];
  }

  /**
   * Records durably that this instance rejects the rows of all terms below `term`. The returned WAL position includes
   * every row that was accepted before that.
   */
  async promise(term: number): Promise<PromiseAnswer> {
    this.see(term);
    const promised = await this.#store.promiseTerm(term);
    return { ...promised, logIncarnation: this.#options.seat.incarnation };
  }

  /**
   * Stops accepting writes for a switchover, and returns the position that the successor must reach. It first waits
   * for pending writes to be acknowledged, but for at most twice `laggardMs`. An in-sync member that takes longer is
   * about to be removed from the set anyway.
   */
  async freeze(): Promise<Position> {
    this.#isFrozen = true;
    this.#checkWritable();
    const end = await this.#store.drained();
    const { laggardMs } = this.#options.limits;
    await this.#leader
      ?.wait(onInSyncMembers(end.sequence), 'NO_LEADER', 2 * laggardMs)
      .catch(() => undefined);
    return end;
  }

  thaw(): void {
    this.#isFrozen = false;
    this.#checkWritable();
  }

  /** Takes note that the WAL has committed this instance's own rows up to `end`. */
  logged(end: Position): void {
    const leader = this.#leader;
    if (leader === undefined || leader.ended) return this.#store.changes.notify();
    assert(end.term === leader.term, 'a leader commits only rows of its own term');
    leader.appended(end.sequence);
  }

  /**
   * Records that some instance has promised to reject terms below `term`. If this instance leads a lower term, it stops
   * writing, and never resumes in that term.
   */
  see(term: number): void {
    this.#seenTerm = Math.max(this.#seenTerm, term);
    const leader = this.#leader;
    if (leader === undefined || leader.term >= this.#seenTerm) return;
    if (!leader.ended) leader.end(`term ${this.#seenTerm} has been promised`);
  }

  requireWritable(): LeaderTerm {
    if (this.#store.hasFailed) throw new ClusterError('STORAGE_FAILED');
    if (this.isWritable && this.#leader !== undefined) return this.#leader;
    const reason = this.#isFrozen ? 'a switchover is in progress' : 'it does not lead now';
    throw new ClusterError('NO_LEADER', {
      message: `This instance accepts no writes: ${reason}. Nothing was done; repeat the request.`,
    });
  }

  #onLeadership(): void {
    // The lease may now end sooner.
    this.rows.forget();
    const current = this.#options.leadership.current();
    if (current.kind !== 'none') this.see(current.term);
    if (current.kind === 'leader' && this.#leader?.term !== current.term) {
      this.#options.tasks.run('beginning a term', () => this.#beginTerm(current.term));
    } else if (current.kind === 'leader' && this.#leader?.ended === true) {
      // This instance has stopped leading this term for good, but it still holds the lease, so no other instance can
      // lead. Raising `#seenTerm` makes the failover service release the lease.
      this.see(current.term + 1);
    }
    this.#leader?.settle();
    this.#checkWritable();
  }

  async #beginTerm(term: number): Promise<void> {
    const { clock, logger, leadership } = this.#options;
    const isWanted = (): boolean => {
      const current = leadership.current();
      if (current.kind !== 'leader' || current.term !== term || this.#seenTerm > term) return false;
      // A leader that is not in the in-sync set may lack acknowledged rows, so it must not begin its term. It would do
      // harm even without acknowledging any write: followers would truncate their WALs to match its own, and so lose
      // those rows.
      return current.inSync.some((seat) => sameInSyncEntry(seat, this.#options.seat));
    };
    const beganAt = await this.#store.beginTerm(term, this.#options.seat.uuid, isWanted);
    if (beganAt === undefined || this.#leader?.term === term) return;
    this.#isFrozen = false;
    const leader = new LeaderTerm({
      term,
      own: this.#options.seat,
      nameOf: this.#options.nameOf,
      beganAt,
      leadership,
      clock,
      poller: this.#options.poller,
      logger,
      limits: this.#options.limits,
      required: this.#options.required ?? requireUnion,
      isMember: this.#options.isMember ?? (() => true),
      isSlow: this.#options.isSlow,
      instances: this.#options.instances ?? (() => [this.#options.seat.uuid]),
      synchronous: () => this.#synchronous.of(this.#store.engine),
      applied: () => this.#store.applied.sequence,
      writeTimeoutMs: this.#options.limits.writeTimeoutMs,
      held: this.rows.held,
      isReplaced: () => this.#leader?.term !== term,
      saveInSync: (seats) => this.#store.saveInSync(term, seats),
      onProgress: () => this.#checkWritable(),
    });
    this.#leader = leader;
    logger.info({ term, beganAt }, 'this instance leads its replica set');
    this.#options.tasks.run('ticks of a term', (signal) => this.#tick(leader, signal));
    leader.settle();
    this.#store.waitingPulls.wake();
  }

  async #tick(leader: LeaderTerm, signal: AbortSignal): Promise<void> {
    while (!leader.ended) {
      while (leader.idleUntilMs > Number.NEGATIVE_INFINITY && !signal.aborted) {
        await this.#idle(leader, signal);
      }
      const { tickMs, quietTickMs } = this.#options.limits;
      await this.#options.clock.sleep(leader.isQuiet ? quietTickMs : tickMs, signal);
      this.#options.tasks.run('in-sync members', () => leader.tick());
      this.#checkWritable();
    }
  }

  /**
   * Sleeps while the leader is idle. It wakes when the leader's periodic checks are needed again, at the current
   * deadline of the lease, or after `IDLE_MS_MAX`, whichever comes first.
   */
  async #idle(leader: LeaderTerm, signal: AbortSignal): Promise<void> {
    const nowMs = this.#options.clock.monotonicMs();
    const untilMs = Math.min(leader.idleUntilMs, nowMs + IDLE_MS_MAX);
    const limitMs = Math.max(1, Math.ceil(untilMs - nowMs));
    await this.#store.changes.until(() => leader.idleUntilMs < untilMs, signal, limitMs);
    leader.resume();
  }

  #checkWritable(): void {
    this.#store.changes.notify();
    const { isWritable } = this;
    if (!isWritable) this.rows.forget();
    if (isWritable === this.#wasWritable) return;
    this.rows.forget();
    this.#wasWritable = isWritable;
    for (const listener of this.#listeners) listener(isWritable);
  }
}
