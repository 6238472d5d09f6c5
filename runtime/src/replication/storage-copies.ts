/**
 * Copies an instance's data to and from its peers: it serves snapshots, joins a leader, and reseeds. It also
 * runs the background tasks that take snapshots, move rows to disk and free memory.
 */

import type { Naming } from '../config/core/topology/names.ts';
import { type RaisedIssue, raise } from '../contract/issues/issue-codes.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Logger } from '../foundation/logger.ts';
import { serve } from '../net/peer-method.ts';
import type { InternalHandlers } from '../net/peers.ts';
import type { Disk } from '../storage/disk.ts';
import { freeMemory } from '../storage/free-memory.ts';
import type { SnapshotInfo } from '../storage/snapshot/snapshot-files.ts';
import type { ReseedDetails } from '../storage/snapshot/snapshot-switch.ts';
import type { WorkProgress } from '../storage/work-progress.ts';
import { awaitCopies } from './acknowledgement/await-copies.ts';
import type { LeaderTerm } from './acknowledgement/leader-term.ts';
import {
  type LeaveAnswer,
  type LeaveRequest,
  type PullRequest,
  receivedOf,
  type SnapshotAnswer,
  type SnapshotRequest,
} from './core/messages.ts';
import type { LeadershipPort } from './leadership.ts';
import { replicationMethods } from './peer-methods.ts';
import { answerSnapshot } from './serve-join.ts';
import { type PullSources, requireLeader } from './serve-pull.ts';
import { type FetchPiece, type JoinedSnapshot, SnapshotDownload } from './snapshot-join.ts';
import type { StorageLimits } from './storage-limits.ts';
import { moveDiskRows } from './store/move-disk-rows.ts';
import { ReplicaSnapshots } from './store/replica-snapshots.ts';
import type { ReplicaStore } from './store/replica-store.ts';

/** Finds and replaces damaged snapshots and WAL segments. `repair/scrub/` implements it. */
export interface FileChecker {
  run(signal: AbortSignal): Promise<void>;
  /** Reports a file that a reader has failed on. */
  suspect(path: string): void;
  issues(): readonly RaisedIssue[];
}

export interface StorageCopiesOptions extends Naming {
  readonly replicaSetUuid: string;
  readonly store: ReplicaStore;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly progress?: WorkProgress | undefined;
  readonly logger: Logger;
  readonly leadership: LeadershipPort;
  readonly limits: StorageLimits;
  readonly leader: () => LeaderTerm | undefined;
  /** Returns the sequence number of the last WAL row that is known to be on all in-sync members. */
  readonly acknowledged: () => number;
  readonly isDiskFull?: (when?: 'now') => boolean;
}

/** An interrupted download counts as running for this long. Without a leader, the old data may be all that is left. */
const RESUME_MS = 20_000;

export class StorageCopies {
  /** Set it before the storage opens. Without it, no file is reread. */
  fileChecker: FileChecker | undefined;
  /** Gets the chance to free room for a snapshot of this size. It must not throw. */
  beforeSnapshot: (bytes: number) => Promise<void> = async () => undefined;
  readonly #snapshotDownload: SnapshotDownload;
  #joiningUntilMs = Number.NEGATIVE_INFINITY;
  readonly #options: StorageCopiesOptions;
  readonly #snapshots: ReplicaSnapshots;
  #joinFailure: string | undefined;
  #archived: () => number | undefined = () => undefined;
  #merged: () => number | undefined = () => undefined;

  constructor(options: StorageCopiesOptions) {
    this.#options = options;
    this.#snapshotDownload = new SnapshotDownload(options.disk, options.progress);
    const slowestFollower = (): number | undefined => {
      const needed = [options.leader()?.slowest, this.#archived(), this.#merged()].flatMap(
        (row) => row ?? [],
      );
      return needed.length === 0 ? undefined : Math.min(...needed);
    };
    this.#snapshots = new ReplicaSnapshots({
      ...options,
      slowestFollower,
      makeRoom: (bytes) => this.beforeSnapshot(bytes),
    });
  }

  async open(): Promise<void> {
    await this.#snapshotDownload.open();
    if (this.#snapshotDownload.isUnfinished)
      this.#joiningUntilMs = this.#options.clock.monotonicMs() + RESUME_MS;
  }

  /** The store from which backups read snapshots and the WAL. */
  get store(): ReplicaStore {
    return this.#options.store;
  }

  /** The sequence number of the last WAL row that is known to be on all in-sync members. */
  get inSyncEnd(): number {
    return this.#options.acknowledged();
  }

  get isLeading(): boolean {
    return this.#options.leader()?.ended === false;
  }

  /** A string that changes whenever the in-sync set changes. It is undefined unless this instance is the leader. */
  get inSyncMembers(): string | undefined {
    const current = this.#options.leadership.current();
    return current.kind === 'leader' ? JSON.stringify(current.inSync) : undefined;
  }

  /**
   * Keeps the WAL rows after the sequence number that `archived` returns from being trimmed, so that they can still be
   * archived. They are trimmed anyway if the WAL exceeds the size limit that also applies to lagging followers.
   */
  keepWalAfter(archived: () => number | undefined): void {
    this.#archived = archived;
  }

  /** Like `keepWalAfter`, for the rows that a merge of lost rows may need. */
  keepWalForMerge(merged: () => number | undefined): void {
    this.#merged = merged;
  }

  /** The row after which the archive or a merge still needs the WAL. It is infinite if neither does. */
  get walKeptAfter(): number {
    return Math.min(...[this.#archived(), this.#merged()].flatMap((row) => row ?? []));
  }

  /** Whether keeping the rows after `sequence` has made the WAL half as large as it may get. */
  isKeptWalLarge(sequence: number): boolean {
    return this.#snapshots.isKeptWalLarge(sequence);
  }

  /** The memory that a restart would need for rows and indexes. */
  get recoveryBytes(): number {
    return this.#snapshots.recoveryBytes;
  }

  get snapshotReserveBytes(): number {
    return this.#snapshots.reservedBytes;
  }

  /** Takes snapshots when they are due, until the signal aborts. */
  run(signal: AbortSignal): Promise<void> {
    return this.#snapshots.run(signal);
  }

  /** Resolves when every instance that may lead next has all acknowledged rows. */
  awaitAll(): Promise<void> {
    return awaitCopies(this.#options.leader(), this.#options.clock, this.#options.nameOf);
  }

  /** Moves acknowledged rows of disk spaces from memory to disk, until the signal aborts. */
  moveRows(signal: AbortSignal): Promise<void> {
    return moveDiskRows(this.#options, signal);
  }

  /** Frees the memory of deleted rows and dropped spaces, until the signal aborts. */
  freeMemory(signal: AbortSignal): Promise<void> {
    const { store, clock, limits } = this.#options;
    const sequence = (): number => store.end.sequence;
    const { changes } = store;
    return freeMemory(() => store.engine, { clock, limits, changes, sequence }, signal);
  }

  issues(): readonly RaisedIssue[] {
    const issues = [...this.#snapshots.issues(), ...(this.fileChecker?.issues() ?? [])];
    if (this.#joinFailure === undefined) return issues;
    const message =
      `The snapshot of the leader could not be stored: ${this.#joinFailure}. Without it this ` +
      'instance cannot get its rows. Free some disk space; the download is retried.';
    return [...issues, raise('warning', 'join-failed', message)];
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(replicationMethods.snapshot, (request) => this.#onSnapshot(request)),
      serve(replicationMethods.leave, (request) => this.#onLeave(request)),
    ]);
  }

  /**
   * Takes a snapshot now. Returns undefined if the snapshot had to be discarded, because the WAL was truncated or the
   * schema changed while it was being written.
   */
  snapshot(
    signal: AbortSignal,
    reason: string = 'it was requested',
  ): Promise<SnapshotInfo | undefined> {
    return this.#snapshots.take(reason, signal);
  }

  snapshotForBackup(signal: AbortSignal): Promise<SnapshotInfo | undefined> {
    return this.#snapshots.takeForBackup(signal);
  }

  /**
   * Downloads the leader's snapshot and replaces all local data with it, after the leader has responded to `request`
   * with `join`. Returns whether the data was replaced.
   */
  async join(request: PullRequest, fetchPiece: FetchPiece): Promise<boolean> {
    const { store, clock } = this.#options;
    const hasDiverged = (): boolean => store.divergence !== undefined;
    if (hasDiverged()) return false;
    this.#joiningUntilMs = Number.POSITIVE_INFINITY;
    const joined = await this.#download(fetchPiece);
    const hasJoined =
      joined !== undefined && (await store.join(receivedOf(request), request.term, joined));
    this.#joiningUntilMs = clock.monotonicMs() + (hasJoined ? 0 : RESUME_MS);
    if (!hasJoined && hasDiverged()) await this.#abandonDownload();
    return hasJoined;
  }

  get hasJoinFailed(): boolean {
    return this.#joinFailure !== undefined;
  }

  async #abandonDownload(): Promise<void> {
    this.#joiningUntilMs = Number.NEGATIVE_INFINITY;
    await this.#snapshotDownload.discard().catch(() => undefined);
  }

  /** Whether the data is being replaced: by the leader's snapshot, or by a reload after the WAL was truncated. */
  get isReplacingData(): boolean {
    const { store, clock } = this.#options;
    return !store.hasFailed && (!store.isUsable || clock.monotonicMs() < this.#joiningUntilMs);
  }

  /** Ends a join that is no longer needed, because this instance leads, or gets its rows from the WAL after all. */
  cancelJoin(): Promise<void> | undefined {
    this.#joiningUntilMs = Number.NEGATIVE_INFINITY;
    this.#joinFailure = undefined;
    return this.#snapshotDownload.isUnfinished
      ? this.#snapshotDownload.discard().catch(() => undefined)
      : undefined;
  }

  /**
   * Passing true stops this instance from requesting rows from its leader, and passing false lets it resume. While it
   * requests no rows, no leader adds it to the in-sync set.
   */
  setLeaving(isLeaving: boolean): void {
    this.#options.store.setLeaving(isLeaving);
  }

  /** False after a snapshot was copied from the leader, until the rows written during that snapshot have arrived. */
  get isComplete(): boolean {
    return this.#options.store.isComplete;
  }

  get session(): number {
    return this.#options.store.session;
  }

  /** Sets all local data aside and ends the process. The next start copies the data from the leader. */
  reseed(reason: string, details?: ReseedDetails): Promise<void> {
    return this.#options.store.reseed(reason, details);
  }

  async #onSnapshot(request: SnapshotRequest): Promise<SnapshotAnswer> {
    const { disk, clock, replicaSetUuid } = this.#options;
    requireReplicaSet(replicaSetUuid, request, this.#options);
    const sources = { ...this.#sources(), disk, clock, replicaSnapshots: this.#snapshots };
    return answerSnapshot(request, {
      ...sources,
      suspect: (path) => this.fileChecker?.suspect(path),
    });
  }

  /** Handles a follower's announcement that it is about to stop or to discard its data (see `LeaderTerm.leave`). */
  async #onLeave(request: LeaveRequest): Promise<LeaveAnswer> {
    requireReplicaSet(this.#options.replicaSetUuid, request, this.#options);
    const leader = requireLeader(request.term, this.#sources());
    return { hasLeft: leader.leave(request) };
  }

  /**
   * Downloads the leader's snapshot, or returns undefined on failure. The download is separate from the local data, so
   * running out of disk space for it is not fatal.
   */
  async #download(fetchPiece: FetchPiece): Promise<JoinedSnapshot | undefined> {
    const { logger } = this.#options;
    try {
      const joined = await this.#snapshotDownload.run(fetchPiece);
      this.#joinFailure = undefined;
      return joined;
    } catch (error) {
      logger.error({ error }, 'the snapshot of the leader could not be stored');
      this.#joinFailure = error instanceof Error ? error.message : String(error);
      // The partial download is removed to leave disk space for the WAL.
      await this.#snapshotDownload.discard().catch(() => undefined);
      return undefined;
    }
  }

  #sources(): PullSources {
    const { store, limits } = this.#options;
    return { store, leader: this.#options.leader(), limits };
  }
}

/** Rejects a request that was meant for another replica set. */
export function requireReplicaSet(
  own: string,
  { replicaSetUuid }: { readonly replicaSetUuid: string },
  { nameOf = String }: Naming,
): void {
  if (replicaSetUuid === own) return;
  throw new ClusterError('REQUEST_INVALID', {
    field: 'replicaSetUuid',
    message: `This instance belongs to replica set ${nameOf(own)}.`,
  });
}
