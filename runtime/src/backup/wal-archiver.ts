/**
 * Archives a replica set's WAL while this instance leads it, up to the last row that all in-sync members have.
 *
 * A new leader continues from the head that it finds in the store. While the store is down the WAL is kept as for a
 * lagging follower, and under the same limit: beyond it the archive gets a gap, which the next backup closes.
 */
import { ARCHIVE_FAILING, ARCHIVE_GAP } from '../contract/backup.ts';
import type { ClusterConfig } from '../contract/cluster-config.ts';
import type { Issue, Position } from '../contract/instance-status.ts';
import type { Clock } from '../foundation/clock.ts';
import { Exclusive } from '../foundation/exclusive.ts';
import type { Logger } from '../foundation/logger.ts';
import { WakeUp } from '../foundation/wake-up.ts';
import { within } from '../foundation/within.ts';
import type { StorageService } from '../replication/storage-service.ts';
import { BEFORE_ALL } from '../storage/wal/core/term-history.ts';
import { Archive } from './archive.ts';
import { readSetArchive } from './catalog.ts';
import { isDamage, messageOf } from './core/failure.ts';
import { backupOfKey, headSchema, keys, manifestSchema } from './core/layout.ts';
import { Marks } from './core/marks.ts';
import { type Configured, configuredBackup, saveConfig } from './core/saved-config.ts';
import { walSourceOf } from './core/wal-source.ts';
import type { Stores } from './object-store.ts';
import { hasData, uploadWal } from './upload-wal.ts';

export interface WalArchiverOptions {
  readonly clusterUuid: string;
  readonly storage: StorageService;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly stores: Stores;
  readonly config: () => ClusterConfig;
  readonly storesBuckets: (roles: readonly string[]) => boolean;
}

/** Reported by leaders of replica sets with data, while a destination is configured. */
export interface BackupFigures {
  /** When the newest complete backup ended: 0 if there is none, undefined until the store has responded. */
  readonly lastBackupMs: number | undefined;
  /** Undefined if the WAL is not archived. */
  readonly archive: { readonly lagMs: number; readonly hasGap: boolean } | undefined;
  readonly failures: number;
}

/** What is known of one destination, in one term. */
interface Session {
  readonly key: string;
  cursor: { readonly position: Position; readonly last: string | null } | undefined;
  /** The key of the last config that was archived. */
  config: string | undefined;
  /** Wall time up to which everything is archived, or when the session began. */
  archivedMs: number;
  /** Monotonic. */
  surveyedMs: number;
  lastBackupMs: number | undefined;
  /** The manifest from which the chain was last followed. */
  followed: string | undefined;
  hasGap: boolean;
  failure: string | undefined;
}

/** The precision of a point-in-time restore. */
const MARK_MS = 50;
const IDLE_MS = 60_000;
const SURVEY_MS = 60_000;
/** A stopping instance must not wait long for the store. */
const FLUSH_MS = 3000;

export class WalArchiver {
  readonly #options: WalArchiverOptions;
  readonly #marks = new Marks();
  readonly #work = new Exclusive();
  readonly #toMark: WakeUp;
  readonly #toArchive: WakeUp;
  #configured: Configured | undefined;
  #session: Session | undefined;
  #failures = 0;

  constructor(options: WalArchiverOptions) {
    this.#options = options;
    this.#toMark = new WakeUp(options.clock);
    this.#toArchive = new WakeUp(options.clock);
    options.storage.copies.keepWalAfter(() => {
      const session = this.#configured?.archive_wal === true ? this.#current() : undefined;
      return session && (session.cursor?.position.sequence ?? 0);
    });
  }

  /** The config or the leadership has changed. */
  wake(): void {
    this.#configured = configuredBackup(this.#options.config().sections);
    this.#toMark.wake();
    this.#toArchive.wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    this.wake();
    await Promise.all([this.#mark(signal), this.#archive(signal)]);
  }

  /** Before this instance stops: there may be no next leader to archive the rest. */
  async flush(signal: AbortSignal): Promise<void> {
    if (this.#configured?.archive_wal !== true) return;
    await within(this.#options.clock, FLUSH_MS, this.round(signal));
  }

  issues(): readonly Issue[] {
    const session = this.#configured?.archive_wal === true ? this.#current() : undefined;
    const issues: Issue[] = [];
    if (session?.failure !== undefined) {
      const message = `The WAL is not being archived, and writes continue: ${session.failure}`;
      issues.push({ level: 'warning', topic: ARCHIVE_FAILING, message });
    }
    if (session?.hasGap === true) {
      const message =
        'The archived WAL has a gap since the last backup, so later writes cannot be restored. Take a new backup.';
      issues.push({ level: 'warning', topic: ARCHIVE_GAP, message });
    }
    return issues;
  }

  figures(): BackupFigures | undefined {
    const session = this.#current();
    if (session === undefined) return undefined;
    const { lastBackupMs, archivedMs, hasGap } = session;
    const dueMs = archivedMs + 1000 * (this.#configured?.archive_interval ?? 0);
    const lagMs = Math.max(0, this.#options.clock.wallMs() - dueMs);
    const archive = this.#configured?.archive_wal === true ? { lagMs, hasGap } : undefined;
    return { lastBackupMs, archive, failures: this.#failures };
  }

  /** Followers take marks too: after a failover, they date the rows that the old leader had not archived. */
  async #mark(signal: AbortSignal): Promise<void> {
    const { clock, storage } = this.#options;
    while (!signal.aborted) {
      const isOn = this.#configured?.archive_wal === true;
      if (isOn) this.#marks.note(clock.wallMs(), storage.copies.inSyncEnd);
      await this.#toMark.sleep(isOn ? MARK_MS : IDLE_MS, signal);
    }
  }

  async #archive(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.round(signal);
      const seconds = this.#configured?.archive_interval;
      await this.#toArchive.sleep(seconds === undefined ? IDLE_MS : 1000 * seconds, signal);
    }
  }

  /** Uploads what is new. Failures become an issue. */
  round(signal: AbortSignal): Promise<void> {
    const { stores, logger } = this.#options;
    return this.#work.run(async () => {
      const configured = this.#configured;
      const session = this.#current();
      if (configured === undefined || session === undefined) return;
      try {
        const archive = await Archive.open(stores, configured.location, signal);
        if (configured.archive_wal) await this.#upload(archive, session);
        await this.#survey(archive, session);
        session.failure = undefined;
      } catch (error) {
        if (signal.aborted) return;
        if (session.failure === undefined) logger.warn({ error }, 'the backup destination fails');
        session.failure = messageOf(error);
        this.#failures += 1;
      }
    });
  }

  #current(): Session | undefined {
    const { storage, clock } = this.#options;
    const destination = this.#configured?.destination;
    if (destination === undefined || !storage.isWritable) return undefined;
    if (!hasData(storage.copies.store)) return undefined;
    const key = JSON.stringify([destination, storage.promisedTerm]);
    if (this.#session?.key === key) return this.#session;
    this.#session = {
      ...{ key, cursor: undefined, config: undefined, archivedMs: clock.wallMs() },
      ...{ surveyedMs: Number.NEGATIVE_INFINITY, lastBackupMs: undefined, followed: undefined },
      ...{ hasGap: false, failure: undefined },
    };
    return this.#session;
  }

  async #upload(archive: Archive, session: Session): Promise<void> {
    const { storage, clock, clusterUuid, config, storesBuckets } = this.#options;
    const { store } = storage.copies;
    const { replicaSetUuid } = storage;
    session.cursor ??= await this.#readHead(archive);
    if (this.#current() !== session) return;
    const untilMs = clock.wallMs();
    const until = store.history.at(storage.copies.inSyncEnd);
    this.#marks.note(untilMs, until.sequence);
    const active = config();
    const configKey = keys.config(
      clusterUuid,
      active.meta.version,
      Date.parse(active.meta.time) || 0,
    );
    if (configKey !== session.config)
      await archive.write(configKey, saveConfig(active, storesBuckets));
    session.config = configKey;
    this.#skipLostRows(session, session.cursor.position);
    const { position: from, last: previous } = session.cursor;
    const prefix = keys.wal(clusterUuid, replicaSetUuid);
    const range = { from, previous, until, untilMs, marks: this.#marks };
    for await (const { key, to } of uploadWal({ archive, store, prefix, ...range })) {
      session.cursor = { position: to, last: key };
    }
    if (this.#current() !== session) return;
    await archive.write(keys.head(clusterUuid, replicaSetUuid), {
      ...session.cursor,
      untilMs,
      config: configKey,
    });
    session.archivedMs = untilMs;
  }

  async #readHead(archive: Archive): Promise<NonNullable<Session['cursor']>> {
    const { clusterUuid, storage } = this.#options;
    const key = keys.head(clusterUuid, storage.replicaSetUuid);
    const found = await archive.find(key, headSchema).catch(ignoreDamage);
    if (found !== undefined) return { position: found.header.position, last: found.header.last };
    // Before the first chunk: chunks without a head mean that it was lost.
    await archive.write(key, { position: BEFORE_ALL, last: null, untilMs: 0 });
    return { position: BEFORE_ALL, last: null };
  }

  /** The WAL after the cursor was trimmed, or a forced promotion has replaced archived rows. */
  #skipLostRows(session: Session, position: Position): void {
    const { history, log } = this.#options.storage.copies.store;
    if (history.has(position) && position.sequence >= log.first - 1) return;
    const shared = history.lastNotAbove(position).sequence;
    const from = history.at(Math.max(shared, log.first - 1));
    session.cursor = { position: from, last: null };
    session.followed = undefined;
    session.surveyedMs = Number.NEGATIVE_INFINITY;
  }

  /** Finds the newest backup, and whether the archive continues it. */
  async #survey(archive: Archive, session: Session): Promise<void> {
    const { clock, clusterUuid, storage, config, storesBuckets } = this.#options;
    const isUrgent = session.hasGap || session.lastBackupMs === 0;
    if (!isUrgent && clock.monotonicMs() - session.surveyedMs < SURVEY_MS) return;
    const listed = await archive.list(keys.manifests(clusterUuid));
    const newest = listed.findLast((key) => backupOfKey(key) !== undefined);
    session.surveyedMs = clock.monotonicMs();
    if (newest !== undefined && newest === session.followed) return;
    const found =
      newest === undefined
        ? undefined
        : await archive.find(newest, manifestSchema).catch(ignoreDamage);
    session.lastBackupMs = found?.header.finishedMs ?? 0;
    session.hasGap = false;
    if (found === undefined) return;
    const { sets } = saveConfig(config(), storesBuckets);
    const set = sets.find(({ uuid }) => uuid === storage.replicaSetUuid);
    const archived = await readSetArchive(archive, clusterUuid, storage.replicaSetUuid);
    session.hasGap = set !== undefined && walSourceOf(set, found.header, archived).chain.isBroken;
    session.followed = newest;
  }
}

function ignoreDamage(error: unknown): undefined {
  if (!isDamage(error)) throw error;
}
