/**
 * Gives the binary protocol direct access to the engine, under the same rules as the storage service.
 *
 * Every request must check that the leader's lease is valid, so the result of that check is cached until the lease
 * expires. Code that ends leadership before then must call `forget`.
 */

import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { AwaitedRow } from '../../net/core/iproto/awaited-row.ts';
import { inOwnWal, NO_WAIT, onInSyncMembers } from '../../net/core/iproto/awaited-row.ts';
import type { MemoryEngine } from '../../storage/core/memory/memory-engine.ts';
import type { HeldReplies } from '../../storage/iproto-storage.ts';
import type { LeaderTerm } from '../acknowledgement/leader-term.ts';
import type { LeadershipPort } from '../leadership.ts';
import type { ReplicaStore } from '../store/replica-store.ts';
import type { RowAccess } from './request-storage.ts';

export interface StorageRowAccessOptions {
  readonly store: ReplicaStore;
  readonly leadership: LeadershipPort;
  readonly clock: Clock;
  /** Returns undefined unless this instance is the leader and its lease is valid now. */
  readonly writableTerm: () => LeaderTerm | undefined;
  /** Like `writableTerm`, but throws. */
  readonly requireWritable: () => LeaderTerm;
  readonly requireDiskRoom: () => void;
}

export class StorageRowAccess implements RowAccess {
  readonly #options: StorageRowAccessOptions;
  readonly #held = new Set<HeldReplies>();
  #leader: LeaderTerm | undefined;
  #untilMs = Number.NEGATIVE_INFINITY;
  /**
   * The wall clock range in which the cached lease check is valid. The monotonic clock alone is not enough, because it
   * stops while the machine is suspended.
   */
  #wallFromMs = 0;
  #wallUntilMs = 0;

  constructor(options: StorageRowAccessOptions) {
    this.#options = options;
  }

  /** Tells every registered queue of pending replies which rows are now acknowledged, or that their wait failed. */
  readonly held: HeldReplies = {
    settle: (acknowledged, logged) => {
      for (const each of this.#held) each.settle(acknowledged, logged);
    },
    fail: (upTo, why) => {
      for (const each of this.#held) each.fail(upTo, why);
    },
  };

  get isWritable(): boolean {
    return this.#options.writableTerm() !== undefined;
  }

  get isReadable(): boolean {
    const { store } = this.#options;
    // The first leader writes row 1, so an instance with an empty WAL has received nothing from its replica set.
    return store.end.sequence > 0 && store.isUsable;
  }

  get sequence(): number {
    const { store } = this.#options;
    // The lower of the WAL position and the applied position is returned, because either can be ahead. A leader applies
    // a row before it writes the row to the WAL, and a follower writes first and applies afterwards.
    return this.isReadable ? Math.min(store.end.sequence, store.applied.sequence) : 0;
  }

  /** The term of this instance, if it is writable according to the cached lease check. */
  get leader(): LeaderTerm | undefined {
    // A term that ends rejects its waiting calls before the cache is dropped, and their callers may begin the next ones.
    if (this.#holds() && this.#leader?.ended === false) return this.#leader;
    this.forget();
    const leader = this.#options.writableTerm();
    if (leader !== undefined) this.#remember(leader);
    return leader;
  }

  engine(): MemoryEngine {
    return this.#options.store.engine;
  }

  readable(): MemoryEngine {
    if (!this.#holds()) {
      if (this.#options.leadership.current().kind === 'leader') this.#renew();
      else this.requireCommitted();
    }
    return this.#options.store.usableEngine();
  }

  /** Throws if a read that waits for nothing could show rows that a power cut would take from this instance. */
  requireCommitted(): void {
    if (!this.#options.store.isAheadOfLog) return;
    throw new ClusterError('NO_LEADER', {
      message:
        'This instance has just stopped leading, and is still syncing its last writes. Nothing was done; repeat the request.',
    });
  }

  writable(): MemoryEngine {
    if (!this.#holds()) this.#renew();
    return this.#options.store.usableEngine();
  }

  requireDiskRoom(): void {
    this.#options.requireDiskRoom();
  }

  committed(rowCount: number, spaces: Iterable<number>): number {
    const { store, requireWritable } = this.#options;
    return store.committed(rowCount, spaces, (this.#leader ?? requireWritable()).term);
  }

  unacknowledged(space: number): AwaitedRow {
    const leader = this.#leader;
    if (leader === undefined) return NO_WAIT;
    const { newest, engine } = this.#options.store;
    const sequence = newest.of(space);
    if (sequence <= leader.acknowledged) return NO_WAIT;
    if (engine.catalog.findId(space)?.isLocal !== true) return onInSyncMembers(sequence);
    return sequence > leader.logged ? inOwnWal(sequence) : NO_WAIT;
  }

  hold(held: HeldReplies): () => void {
    this.#held.add(held);
    return () => this.#held.delete(held);
  }

  /** Drops the cached lease check, so that the next request repeats it. */
  forget(): void {
    this.#untilMs = Number.NEGATIVE_INFINITY;
    this.#leader = undefined;
  }

  #holds(): boolean {
    const untilMs = this.#untilMs;
    if (untilMs === Number.POSITIVE_INFINITY) return true;
    const { clock } = this.#options;
    if (clock.monotonicMs() >= untilMs) return false;
    const wallMs = clock.wallMs();
    return wallMs >= this.#wallFromMs && wallMs < this.#wallUntilMs;
  }

  #renew(): void {
    this.forget();
    this.#remember(this.#options.requireWritable());
  }

  #remember(leader: LeaderTerm): void {
    // The lease may expire right after its check. `committed` must not throw then, because the rows are already applied.
    this.#leader = leader;
    const current = this.#options.leadership.current();
    if (current.kind !== 'leader') return;
    this.#untilMs = current.deadlineMs;
    const { clock } = this.#options;
    this.#wallFromMs = clock.wallMs();
    this.#wallUntilMs = this.#wallFromMs + current.deadlineMs - clock.monotonicMs();
  }
}
