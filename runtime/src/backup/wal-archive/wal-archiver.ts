/**
 * Uploads a replica set's WAL to the backup destination while this instance is the replica set's leader. Only rows that
 * all in-sync members have are uploaded.
 *
 * A new leader continues from the *head*, an object in the destination that records where the archived WAL ends. While
 * the destination is unavailable, the leader keeps the unarchived WAL on disk, under the same size limit as the WAL
 * that it keeps for a lagging follower. If that limit is exceeded, the archive gets a gap that lasts until the next
 * backup.
 */

import type { Position } from '../../contract/instance-status.ts';
import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import { BACKUP_SECTION } from '../../contract/recovery/backup.ts';
import { sealOf } from '../../contract/recovery/read-only.ts';
import { Exclusive } from '../../foundation/async/exclusive.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import { within } from '../../foundation/async/within.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { ClockTrust } from '../../foundation/clock-trust.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { StorageService } from '../../replication/storage-service.ts';
import { BEFORE_ALL, type TermHistory } from '../../storage/wal/core/term-history.ts';
import { Archive } from '../archive.ts';
import { backupFailed, isKeyMissing, messageOf } from '../core/failure.ts';
import { type Chunk, chunksOf, type Head, headSchema, keys, type SetSeal } from '../core/layout.ts';
import { Marks } from '../core/marks.ts';
import { membersOfCluster } from '../core/members.ts';
import {
  type Configured,
  configuredBackup,
  type OwnTakeover,
  setsOf,
  takeoverOf,
} from '../core/saved-config.ts';
import { hasOpenWork, siteKeys } from '../core/sites.ts';
import { followTie, isInFuture } from '../core/tied-times.ts';
import { samePosition } from '../core/wal-chain.ts';
import type { Stores } from '../object-store.ts';
import { isForeignHead } from '../read-members.ts';
import { hasData, uploadWal } from '../upload-wal.ts';
import { archiveConfigs, type ConfigSource } from './archive-configs.ts';

export interface WalArchiverOptions extends ConfigSource {
  readonly storage: StorageService;
  readonly clock: Clock;
  readonly clockTrust?: ClockTrust;
  readonly logger: Logger;
  readonly stores: Stores;
  /** Returns why this instance is not in sync, or undefined if it is the leader or an in-sync follower. */
  readonly whyNotInSync: () => string | undefined;
  /**
   * Called when the archive should be checked for gaps again, because this leader has skipped WAL rows that it no
   * longer has, or has resumed uploading after a failure.
   */
  readonly onChange: () => void;
}

/** The archiver's state for one backup destination and one leader term. */
interface Session {
  readonly key: string;
  /** The record of where the replica set's archived WAL ends. Undefined until it has been read from the destination. */
  head: Head | undefined;
  /**
   * If the replica set restarted with an empty WAL, the key of the old WAL's last archived chunk. It is stored in the
   * new WAL's first chunk, and is undefined after that.
   */
  supersedes: string | undefined;
  /**
   * The wall-clock time up to which all rows are archived. Before the first upload, it is the time when this `Session`
   * was created.
   */
  archivedMs: number;
  /** The wall time minus the monotonic time when this leader last wrote the head. */
  offsetMs?: number;
  hasUploaded: boolean;
  /** The head (the record of where the archive ends) that was last saved as a fallback copy. */
  checkpoint: Head | undefined;
  /** The key that encrypts that copy. */
  checkpointKeyId?: string | undefined;
  failure: { readonly message: string; readonly lacksKey: boolean } | undefined;
  /** The seal that this leader has to write. It goes into the head once the rows up to its position are archived. */
  seal: SetSeal | undefined;
  /** The name of the seal in the head that this leader last wrote. */
  sealed: string | undefined;
}

/** How often the WAL's end is sampled to date its rows. This is the precision of a point-in-time restore. */
const MARK_MS = 50;
/**
 * The maximum number of samples that record when WAL rows were written. Under constant writes, the limit covers almost
 * three hours on a leader and 17 minutes on a follower. A leader also drops the samples of rows that it has archived.
 */
const MARKS_MAX = { leader: 200_000, follower: 20_000 };
const OWNED = ['active', 'pinned', 'sending'] as const;
const IDLE_MS = 60_000;
/** The pause between uploads while the cluster waits for this leader's seal. */
const SEALING_MS = 100;
const CHECKPOINT_MS = 60_000;
/** The time limit for the final upload, so that an unavailable backup store does not delay a shutdown for long. */
const FLUSH_MS = 3000;

export class WalArchiver {
  readonly #options: WalArchiverOptions;
  readonly #marks = new Marks();
  readonly #work = new Exclusive();
  readonly #toMark: WakeUp;
  readonly #toArchive: WakeUp;
  /** The backup settings, or undefined if WAL archiving is off. */
  #configured: Configured | undefined;
  #isStorage = false;
  #takeover: OwnTakeover | undefined;
  #session: Session | undefined;
  #wasInSync = false;
  #lastUrgency: string | undefined;
  /** The WAL's last sequence number when `#mark` last sampled it. */
  #marked: number | undefined;
  #failures = 0;
  /** The record that `#sealIfEmpty` wrote last. */
  #emptyKey: string | undefined;

  constructor(options: WalArchiverOptions) {
    this.#options = options;
    this.#toMark = new WakeUp(options.clock);
    this.#toArchive = new WakeUp(options.clock);
    options.storage.copies.keepWalAfter(() => {
      const session = this.#current();
      return session && (session.head?.position.sequence ?? 0);
    });
  }

  /** Rereads the backup settings and wakes both loops. Call it after the config or the leadership has changed. */
  wake(): void {
    const { config, storage, storesBuckets } = this.#options;
    const configured = configuredBackup(config().sections);
    this.#configured = configured?.archive_wal === true ? configured : undefined;
    this.#isStorage = setsOf(config(), storesBuckets).some(
      ({ uuid, isStorage }) => isStorage && uuid === storage.replicaSetUuid,
    );
    this.#takeover = takeoverOf(config().sections);
    this.#toMark.wake();
    this.#toArchive.wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    this.wake();
    await Promise.all([this.#mark(signal), this.#archive(signal)]);
  }

  /** Uploads the remaining WAL before this instance stops, because there may be no next leader to archive it. */
  async flush(signal: AbortSignal): Promise<void> {
    if (this.#configured === undefined) return;
    if (!this.#knowsTime && this.#current() !== undefined)
      await this.#options.clockTrust?.settled('archive', signal);
    await within(this.#options.clock, FLUSH_MS, this.round(signal));
  }

  issues(): readonly RaisedIssue[] {
    const failure = this.#current()?.failure;
    if (failure === undefined) return [];
    const message = `The WAL is not being archived, and writes continue: ${failure.message}`;
    const code = failure.lacksKey ? 'wal-archive-key-missing' : 'wal-archive-failing';
    return [raise('warning', code, message)];
  }

  /**
   * True if this leader has completed at least one upload round in its term, or if this instance is not responsible for
   * archiving.
   */
  get isUploading(): boolean {
    return this.#current()?.hasUploaded ?? true;
  }

  /**
   * The name of the seal that this leader has written, or null if it has written none. Undefined if this instance is not
   * responsible for archiving.
   */
  get seal(): string | null | undefined {
    const session = this.#current();
    return session && (session.sealed ?? null);
  }

  /** The values for metrics. `lagMs` is undefined unless this instance archives the WAL. */
  get figures(): { readonly lagMs: number | undefined; readonly failures: number } {
    const archivedMs = this.#current()?.archivedMs;
    const nowMs = this.#options.clock.wallMs();
    const lagMs =
      archivedMs === undefined ? undefined : Math.max(0, nowMs - archivedMs - this.#intervalMs);
    return { lagMs, failures: this.#failures };
  }

  get #intervalMs(): number {
    return 1000 * (this.#configured?.archive_interval ?? 0);
  }

  /** Uploads the new WAL rows and configs. A failure is not thrown, but reported through `issues`. */
  round(signal: AbortSignal): Promise<void> {
    const { stores, logger, onChange } = this.#options;
    return this.#work.run(async () => {
      const configured = this.#configured;
      const session = this.#current();
      if (configured === undefined || !this.#knowsTime) return;
      if (session === undefined) return this.#sealIfEmpty(configured, signal);
      try {
        await this.#upload(await Archive.open(stores, configured.location, signal), session);
        if (session.failure !== undefined) onChange();
        session.failure = undefined;
      } catch (error) {
        if (signal.aborted) return;
        if (session.failure === undefined) logger.warn({ error }, 'the backup destination fails');
        session.failure = { message: messageOf(error), lacksKey: isKeyMissing(error) };
        this.#failures += 1;
      }
    });
  }

  /** Without this record, a standby could not tell an empty replica set from one whose uploads have all failed. */
  async #sealIfEmpty({ location }: Configured, signal: AbortSignal): Promise<void> {
    const { config, storage, stores, clusterUuid, logger } = this.#options;
    const seal = sealOf(config().sections);
    if (seal === undefined || this.#isStorage || !storage.isWritable) return;
    const key = siteKeys.empty(clusterUuid, storage.replicaSetUuid, seal.version);
    if (key === this.#emptyKey) return;
    try {
      const archive = await Archive.open(stores, location, signal);
      await storage.copies.store.drained();
      if (hasData(storage.copies.store)) return;
      await archive.write(key, {});
      this.#emptyKey = key;
    } catch (error) {
      if (!signal.aborted) logger.warn({ error }, 'the seal was not written');
    }
  }

  /**
   * Periodically samples the WAL's end, to record when rows were written. Followers do this too, so that after a
   * failover they can date the rows that the old leader had not archived.
   */
  async #mark(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const isOn = this.#configured !== undefined && this.#knowsTime;
      this.#marked = isOn ? this.#options.storage.copies.store.history.end.sequence : undefined;
      if (isOn) this.#note();
      else this.#marks.clear();
      await this.#toMark.sleep(isOn ? MARK_MS : Number.POSITIVE_INFINITY, signal);
      await this.#whileIdle(signal);
    }
  }

  /**
   * On a leader, waits until the WAL grows, an immediate upload is due, archiving is turned off or this instance stops
   * leading. An idle leader therefore takes no samples of its WAL position. On a follower it returns at once. A
   * follower can date new rows only if it was in sync at its previous sample, so it must sample even while idle.
   */
  #whileIdle(signal: AbortSignal): Promise<void> {
    const { storage } = this.#options;
    const hasChanged = (): boolean =>
      storage.copies.store.history.end.sequence !== this.#marked ||
      this.#configured === undefined ||
      !storage.isWritable ||
      this.#urgency() !== this.#lastUrgency;
    return storage.copies.store.changes.until(hasChanged, signal);
  }

  /** Times in the archive cannot be corrected, so it waits for the first vote on clocks. The rows until then are undated. */
  get #knowsTime(): boolean {
    const { clockTrust } = this.#options;
    return clockTrust === undefined || clockTrust.timeFor('archive') !== undefined;
  }

  #note(): void {
    const { clock, clockTrust, storage, whyNotInSync } = this.#options;
    const { history } = storage.copies.store;
    const { isWritable } = storage;
    const isInSync = isWritable || whyNotInSync() === undefined;
    const nowMs = clock.wallMs();
    this.#marks.followClock(nowMs, clock.monotonicMs(), clockTrust?.tie !== undefined);
    this.#marks.note(nowMs, history, isWritable || (isInSync && this.#wasInSync));
    this.#marks.limit(isWritable ? MARKS_MAX.leader : MARKS_MAX.follower);
    this.#wasInSync = isInSync;
    const urgency = isWritable ? this.#urgency() : undefined;
    if (urgency !== this.#lastUrgency) this.#toArchive.wake();
    this.#lastUrgency = urgency;
  }

  /**
   * Returns a string whose change triggers an immediate WAL upload. It changes in three cases:
   *
   * - A replica set without buckets gets its first space. Backups include it from then on, and need its WAL.
   * - The set of in-sync members changes. A follower that has just caught up does not know the write times of the rows
   *   that it fetched. During a rollout it is about to become leader, so this leader archives those rows first.
   * - The replica set gives away its last bucket. It is then about to be removed, and must archive its last rows first.
   */
  #urgency(): string {
    const { inSyncMembers, store } = this.#options.storage.copies;
    const ownsBuckets = OWNED.some((status) => store.engine.buckets.countOf(status) > 0);
    return `${inSyncMembers ?? ''} ${ownsBuckets} ${this.#isStorage || hasData(store)}`;
  }

  async #archive(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.round(signal);
      const seconds = this.#configured?.archive_interval;
      const usualMs = seconds === undefined ? IDLE_MS : 1000 * seconds;
      const session = this.#current();
      const isSealing =
        session !== undefined &&
        session.failure === undefined &&
        session.sealed !== sealOf(this.#options.config().sections)?.name;
      await this.#toArchive.sleep(isSealing ? SEALING_MS : usualMs, signal);
    }
  }

  #current(): Session | undefined {
    const { storage, clock } = this.#options;
    const destination = this.#configured?.destination;
    if (destination === undefined || !storage.isWritable) return undefined;
    if (!this.#isStorage && !hasData(storage.copies.store)) return undefined;
    const key = JSON.stringify([destination, storage.term.promisedTerm, this.#takeover?.number]);
    if (this.#session?.key === key) return this.#session;
    this.#session = {
      ...{ key, head: undefined, supersedes: undefined, archivedMs: clock.wallMs() },
      ...{ hasUploaded: false, checkpoint: undefined, failure: undefined },
      ...{ seal: undefined, sealed: undefined },
    };
    return this.#session;
  }

  async #upload(archive: Archive, session: Session): Promise<void> {
    const { storage, clockTrust, clusterUuid, onChange } = this.#options;
    const { store } = storage.copies;
    session.head ??= await this.#readHead(archive);
    clockTrust?.notBefore(session.head.untilMs);
    session.seal = await this.#chooseSeal(session.seal ?? session.head.seal);
    if (this.#current() !== session) return;
    const { untilMs, offsetMs, ties } = this.#date(session, session.head);
    const until = store.history.at(storage.copies.inSyncEnd);
    this.#note();
    const before = session.head;
    this.#marks.followArchive(before, untilMs);
    const config = await archiveConfigs(archive, this.#options, {
      config: before.config,
      untilMs: before.untilMs,
      isTied: clockTrust?.tie !== undefined,
    });
    const start = this.#skipLostRows(session, before);
    session.head = { ...start, config };
    const chunks = uploadWal({
      ...{ archive, store, until, untilMs, marks: this.#marks, supersedes: session.supersedes },
      ...{ from: start.position, previous: start.last, sinceMs: start.untilMs },
      prefix: keys.wal(clusterUuid, storage.replicaSetUuid),
    });
    for await (const { key, to } of chunks) {
      session.head = { ...session.head, position: to, last: key };
      session.supersedes = undefined;
    }
    if (this.#current() !== session) return;
    const { seal } = session;
    const isSealed = seal !== undefined && session.head.position.sequence >= seal.position.sequence;
    const head = {
      ...session.head,
      ...ties,
      untilMs,
      intervalMs: this.#intervalMs,
      seal: isSealed ? seal : undefined,
    };
    await archive.write(keys.head(clusterUuid, storage.replicaSetUuid), head);
    Object.assign(session, {
      head,
      offsetMs,
      archivedMs: untilMs,
      hasUploaded: true,
      sealed: head.seal?.name,
    });
    this.#marks.forgetBefore(untilMs);
    if (start !== before) onChange();
    await this.#copyHead(archive, session, head, samePosition(before.position, head.position));
  }

  /** Returns the time of an upload, and what its head says about ties between clocks. */
  #date(
    session: Session,
    head: Head,
  ): { untilMs: number; offsetMs: number; ties: ReturnType<typeof followTie> } {
    const { clock, clockTrust } = this.#options;
    const nowMs = clock.wallMs();
    const offsetMs = nowMs - clock.monotonicMs();
    const stepMs = session.offsetMs === undefined ? undefined : offsetMs - session.offsetMs;
    const ties = followTie(head, { nowMs, stepMs, leadMs: clockTrust?.tie?.leadMs ?? 0 });
    const isHeld = clockTrust?.tie !== undefined && !isInFuture(head, nowMs);
    return { untilMs: isHeld ? Math.max(nowMs, head.untilMs) : nowMs, offsetMs, ties };
  }

  /**
   * Returns the seal that the config asks for, once the replica set's bucket transfers and locks have ended. From then on the
   * storage rejects every change, so only the first rows of new terms can follow the position.
   */
  async #chooseSeal(known: SetSeal | undefined): Promise<SetSeal | undefined> {
    const { config, storage, clock } = this.#options;
    const { store } = storage.copies;
    const wanted = sealOf(config().sections);
    if (wanted === undefined || hasOpenWork(store.engine.buckets)) return undefined;
    if (known?.version === wanted.version && store.history.has(known.position)) return known;
    const position = await store.drained();
    return { name: wanted.name, version: wanted.version, position, atMs: clock.wallMs() };
  }

  /**
   * Saves a fallback copy of the head (the record of where the archive ends) every minute, and when writes stop. An
   * idle replica set uploads no chunks, so only the time in the head proves that no rows follow the last chunk.
   * Without a copy, a corrupt head would make that whole idle period unrestorable.
   */
  async #copyHead(archive: Archive, session: Session, head: Head, isIdle: boolean): Promise<void> {
    const { clusterUuid, storage } = this.#options;
    const { checkpoint } = session;
    const isOld =
      checkpoint === undefined ||
      session.checkpointKeyId !== archive.keyId ||
      Math.abs(head.untilMs - checkpoint.untilMs) >= CHECKPOINT_MS;
    if (!isOld && (!isIdle || samePosition(checkpoint.position, head.position))) return;
    await archive.write(keys.checkpoint(clusterUuid, storage.replicaSetUuid), head);
    session.checkpoint = head;
    session.checkpointKeyId = archive.keyId;
  }

  async #readHead(archive: Archive): Promise<Head> {
    const { clusterUuid, storage } = this.#options;
    const { replicaSetUuid } = storage;
    const key = keys.head(clusterUuid, replicaSetUuid);
    const { header } = await archive.inspect(key, headSchema);
    if (await isForeignHead(archive, header, membersOfCluster(this.#options.config())))
      throw backupFailed(
        `${archive.nameOf(key)} belongs to another cluster, which has the same cluster and replica set UUIDs. Give this cluster another destination in the config section ${BACKUP_SECTION}.`,
      );
    if (header !== undefined) return header;
    let last: Chunk | undefined;
    for await (const page of archive.pages(keys.wal(clusterUuid, replicaSetUuid)))
      last = chunksOf(page).findLast(({ to }) => storage.copies.store.history.has(to)) ?? last;
    if (last !== undefined) {
      const copy = await archive.inspect(keys.checkpoint(clusterUuid, replicaSetUuid), headSchema);
      const { tie, misdated } = copy.header ?? {};
      return { position: last.to, last: last.key, untilMs: last.atMs - 1, tie, misdated };
    }
    // An empty head (the record of where the archived WAL ends) is written before the first chunk. If a reader later
    // finds chunks but no head, it therefore knows that the head was lost.
    const empty = { position: BEFORE_ALL, last: null, untilMs: 0 };
    await archive.write(key, empty);
    return empty;
  }

  /**
   * Returns the point in the archive from which to continue uploading. That is normally `head`, the recorded end of the
   * archived WAL. Another point is chosen if the local WAL cannot continue from there: the rows after `head` have
   * been deleted locally, a forced promotion has replaced archived rows, or the replica set restarted empty.
   * The rows that the cluster has applied as a standby are skipped too, because its source has archived them.
   */
  #skipLostRows(session: Session, head: Head): Head {
    const { history, log } = this.#options.storage.copies.store;
    const { position } = head;
    const start = this.#takeover?.starts[this.#options.storage.replicaSetUuid];
    const isBehind = start !== undefined && start.sequence > position.sequence;
    if (isBehind && history.has(start) && start.sequence >= log.first - 1)
      return { ...head, position: start, last: null };
    if (history.has(position) && position.sequence >= log.first - 1) return head;
    const shared = history.lastNotAbove(position);
    const isNewWal = !this.#isStorage && isOfEarlierWal(position, history);
    const from = history.at(Math.max(isNewWal ? 0 : shared.sequence, log.first - 1));
    if (from.sequence === 0) session.supersedes = head.last ?? undefined;
    return { ...head, position: from, last: null };
  }
}

/**
 * Returns whether an archived position was written by a router's predecessor, with which it shares no row. Without a state
 * provider, its term can be any. With a new provider it can be the same, which shows only in that this WAL is shorter.
 */
function isOfEarlierWal(position: Position, history: TermHistory): boolean {
  if (history.lastNotAbove(position).term !== position.term) return true;
  return history.end.term === position.term && !history.has(position);
}
