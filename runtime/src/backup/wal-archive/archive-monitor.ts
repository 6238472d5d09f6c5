/**
 * Checks that the cluster's current state could be restored from the backup archive. A restore needs a base backup (a
 * full copy of the data) and all the WAL written since then. If something is missing, the monitor takes a new base
 * backup. That happens after a restore, a change of backup destination, a gap in the archived WAL, or damage, and
 * when the key that encrypts backups changes.
 *
 * The leader of one replica set does this for the whole cluster, and only while WAL archiving or encryption is on.
 * Every other leader only looks up the time of the newest backup, for its metrics.
 */

import { hashJson } from '../../config/core/canonical-json.ts';
import { vshardGroupsOf } from '../../config/core/read-sections.ts';
import type { ClusterConfig } from '../../contract/cluster-config.ts';
import type { ArchiveView } from '../../contract/instance-status.ts';
import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import type { Json } from '../../contract/json.ts';
import { ARCHIVE_GAP, ARCHIVE_NO_BACKUP, type BackupJob } from '../../contract/recovery/backup.ts';
import { WakeUp } from '../../foundation/async/wake-up.ts';
import { backoffMs } from '../../foundation/backoff.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Logger } from '../../foundation/logger.ts';
import { Archive } from '../archive.ts';
import { Catalog, timeOf } from '../catalog.ts';
import {
  awaitFirstUploads,
  damagedBackup,
  type FirstUploads,
  type Health,
  healthOf,
  NO_BACKUP,
  otherKey,
} from '../core/archive-health.ts';
import { isKeyMissing, messageOf } from '../core/failure.ts';
import type { Manifest } from '../core/layout.ts';
import { membersOfCluster } from '../core/members.ts';
import {
  type Configured,
  checkingSetOf,
  configuredBackup,
  setsOf,
  takeoverOf,
} from '../core/saved-config.ts';
import { takeoversOf } from '../core/sites.ts';
import type { Stores } from '../object-store.ts';
import { readTimeline } from '../read-evidence.ts';

export interface ArchiveMonitorOptions {
  readonly clusterUuid: string;
  readonly storage: {
    readonly term: { readonly wasWritable: boolean };
    readonly replicaSetUuid: string;
  };
  readonly clock: Clock;
  readonly logger: Logger;
  readonly stores: Stores;
  readonly config: () => ClusterConfig;
  readonly storesBuckets: (roles: readonly string[]) => boolean;
  /**
   * Asks a replica set's leader whether the replica set has no data. Resolves to true only if the leader confirms that.
   */
  readonly isEmpty: (replicaSetUuid: string) => Promise<boolean>;
  /** Takes a backup and resolves when it has ended. Resolves to undefined at once if another backup is running. */
  readonly takeBaseBackup: () => Promise<BackupJob | undefined>;
}

/** The monitor's state for one backup destination, which is kept while this instance leads. */
interface Watch {
  readonly key: string;
  readonly configured: Configured;
  readonly isChecker: boolean;
  /**
   * When the newest complete backup ended. It is 0 if there is no complete backup, and undefined until the destination
   * has been read.
   */
  lastBackupMs?: number;
  /** The object headers that were read since the newest backup, cached by key. */
  known: Map<string, unknown>;
  firstUploads: FirstUploads;
  health?: Health | undefined;
  failure?: string | undefined;
  /** Whether the failure is a missing key. */
  lacksKey?: boolean;
  /** When to take a base backup, on the monotonic clock. It is undefined while no backup is needed. */
  backupDueMs?: number | undefined;
  backups: number;
  backupError?: string | undefined;
}

const CHECK_MS_MAX = 60_000;
/**
 * Each object store request that an archive check makes adds this many milliseconds to the minimum delay before the
 * next check. An archive with a long WAL takes many requests to list, so it is checked less often.
 */
const MS_PER_READ = { healthy: 500, unhealthy: 50 };
const RETRY = { firstMs: 2000, maxMs: 3_600_000 };

export class ArchiveMonitor {
  readonly #options: ArchiveMonitorOptions;
  readonly #wakeUp: WakeUp;
  #watch: Watch | undefined;
  #failures = 0;

  constructor(options: ArchiveMonitorOptions) {
    this.#options = options;
    this.#wakeUp = new WakeUp(options.clock);
  }

  /** Starts, restarts or stops monitoring as needed. Call it after the config or the leadership has changed. */
  wake(): void {
    const { config, storage, storesBuckets } = this.#options;
    const configured = storage.term.wasWritable ? configuredBackup(config().sections) : undefined;
    if (configured === undefined) {
      this.#watch = undefined;
      return;
    }
    const checker = checkingSetOf(config(), storesBuckets);
    const isChecker =
      (configured.archive_wal || Boolean(configured.encryption)) &&
      checker === storage.replicaSetUuid;
    const key = JSON.stringify([configured, isChecker]);
    if (this.#watch?.key === key) return;
    this.#watch = {
      key,
      configured,
      isChecker,
      known: new Map(),
      firstUploads: new Map(),
      backups: 0,
    };
    this.#wakeUp.wake();
  }

  /**
   * Triggers a check of the archive now. Call it when a backup has completed, or when a leader's WAL upload has skipped
   * rows or has resumed after a failure.
   */
  checkSoon(): void {
    this.#wakeUp.wake();
  }

  async run(signal: AbortSignal): Promise<void> {
    this.wake();
    while (!signal.aborted) await this.#wakeUp.sleep(await this.check(signal), signal);
  }

  /** Checks the archive once, takes a base backup if one is due, and returns the time until the next check. */
  async check(signal: AbortSignal): Promise<number> {
    const watch = this.#watch;
    if (watch === undefined) return CHECK_MS_MAX;
    const { location, archive_interval: seconds } = watch.configured;
    const intervalMs = Math.min(1000 * seconds, CHECK_MS_MAX);
    try {
      const archive = await Archive.open(this.#options.stores, location, signal);
      await this.#read(archive, watch);
      Object.assign(watch, { failure: undefined, lacksKey: false });
      if (!watch.isChecker) return CHECK_MS_MAX;
      await this.#backUpIfDue(watch, intervalMs);
      return watch.health?.state === 'restorable'
        ? Math.max(Math.min(6 * intervalMs, CHECK_MS_MAX), MS_PER_READ.healthy * archive.reads)
        : Math.max(Math.min(intervalMs, RETRY.firstMs), MS_PER_READ.unhealthy * archive.reads);
    } catch (error) {
      if (!signal.aborted) this.#failures += 1;
      Object.assign(watch, { failure: messageOf(error), health: undefined });
      watch.lacksKey = isKeyMissing(error);
      return intervalMs;
    }
  }

  /** The values for metrics. They are undefined unless this instance leads and a backup destination is configured. */
  get figures():
    | { lastBackupMs: number | undefined; hasGap: boolean; failures: number }
    | undefined {
    if (this.#watch === undefined) return undefined;
    const { lastBackupMs, health } = this.#watch;
    const hasGap = isTrouble(health);
    return { lastBackupMs, hasGap, failures: this.#failures };
  }

  /**
   * Returns the archive's state for the instance status, or undefined unless this instance leads and archiving is on.
   */
  view(): Omit<ArchiveView, 'isUploading'> | undefined {
    const watch = this.#watch;
    if (watch?.configured.archive_wal !== true) return undefined;
    const destination = hashJson(watch.configured.destination as Json);
    return { destination, ...(watch.isChecker && { verdict: verdictOf(watch) }) };
  }

  issues(): readonly RaisedIssue[] {
    const watch = this.#watch;
    if (watch?.lacksKey === true && watch.isChecker)
      return [raise('warning', 'wal-archive-key-missing', verdictOf(watch).message)];
    if (watch === undefined || !isTrouble(watch.health)) return [];
    const state = watch.health?.state;
    // No issue is reported merely because the cluster has no backup yet, since the first one is taken automatically. An
    // issue is reported only if that attempt has failed.
    if (state === 'no-backup' && watch.backupError === undefined) return [];
    const code = state === 'no-backup' ? ARCHIVE_NO_BACKUP : ARCHIVE_GAP;
    return [raise('warning', code, verdictOf(watch).message)];
  }

  async #read(archive: Archive, watch: Watch): Promise<void> {
    const { clusterUuid, clock, config } = this.#options;
    const nowMs = clock.wallMs();
    const catalog = await Catalog.open(archive, clusterUuid);
    const found = await catalog.newest(clusterUuid, Infinity, membersOfCluster(config()));
    const lastBackupMs = found?.manifest === undefined ? 0 : timeOf(found);
    if (lastBackupMs !== watch.lastBackupMs) watch.known = new Map();
    watch.lastBackupMs = lastBackupMs;
    if (!watch.isChecker) return;
    if (found?.manifest === undefined) {
      watch.health = found?.damage === undefined ? NO_BACKUP : damagedBackup(found.damage);
      return;
    }
    watch.health = await this.#judge(archive, watch, found.manifest, nowMs);
  }

  async #judge(archive: Archive, watch: Watch, manifest: Manifest, nowMs: number): Promise<Health> {
    const { clock, config } = this.#options;
    if (manifest.keyId !== archive.keyId)
      return otherKey(archive.keyId, watch.backupError !== undefined);
    if (!watch.configured.archive_wal)
      return { state: 'restorable', message: '', needsBackup: false };
    // A cluster that has been a standby in between cannot be restored from its earlier backups to a later time.
    if (takeoversOf(manifest) < takeoverOf(config().sections).number) return NO_BACKUP;
    const timeline = await readTimeline(archive, manifest, {
      known: watch.known,
      isCondensed: true,
    });
    const intervalMs = 1000 * watch.configured.archive_interval;
    const readMs = clock.monotonicMs();
    const due = awaitFirstUploads(watch.firstUploads, timeline.evidence, readMs, intervalMs);
    watch.firstUploads = due;
    const health = healthOf(timeline, nowMs, intervalMs, (uuid) => readMs < (due.get(uuid) ?? 0));
    const isEmpty =
      health.mayBeEmpty !== undefined && (await this.#options.isEmpty(health.mayBeEmpty));
    return isEmpty ? { ...health, needsBackup: true } : health;
  }

  /**
   * Takes a base backup if the cluster could not otherwise be restored, with a backoff between attempts. If the cause
   * is a gap in the archived WAL, it waits for two upload intervals first. In that time, a new replica set or a lagging
   * leader may still upload the missing rows.
   */
  async #backUpIfDue(watch: Watch, intervalMs: number): Promise<void> {
    const { clock, logger, takeBaseBackup } = this.#options;
    const { health } = watch;
    if (health?.needsBackup !== true) {
      watch.backupDueMs = undefined;
      if (health?.state === 'restorable')
        Object.assign(watch, { backups: 0, backupError: undefined });
      return;
    }
    const isUrgent = ['no-backup', 'checking'].includes(health.state);
    watch.backupDueMs ??= clock.monotonicMs() + (isUrgent ? 0 : 2 * intervalMs);
    if (clock.monotonicMs() < watch.backupDueMs || !this.#isBootstrapped()) return;
    try {
      const job = await takeBaseBackup();
      if (job === undefined) return;
      logger.info({ backup: job.id, reason: health.message }, 'a base backup was needed');
      watch.backupError = job.error ?? undefined;
    } catch (error) {
      // A backup that is refused before it starts, as while an instance is down, is too cheap to need a backoff.
      watch.backupError = messageOf(error);
      watch.backupDueMs = clock.monotonicMs() + RETRY.firstMs;
      return;
    }
    const delayMs = backoffMs(RETRY, watch.backups++);
    watch.backupDueMs = clock.monotonicMs() + delayMs;
  }

  /**
   * Returns whether the vshard buckets have been created, or the cluster has no storage replica sets. The automatic
   * first backup waits until then. An earlier backup would contain little. It would also be followed by a period in
   * which the buckets have no owner yet, and that period would be reported as a gap that cannot be restored.
   */
  #isBootstrapped(): boolean {
    const { config, storesBuckets } = this.#options;
    const groups = vshardGroupsOf(config());
    const storages = setsOf(config(), storesBuckets).filter(({ isStorage }) => isStorage);
    return storages.length === 0 || storages.some(({ group }) => groups[group]?.bootstrapped);
  }
}

function isTrouble(health: Health | undefined): boolean {
  return health !== undefined && health.state !== 'restorable' && health.state !== 'checking';
}

function verdictOf({ health, failure, backupError }: Watch): NonNullable<ArchiveView['verdict']> {
  if (health === undefined) {
    const message =
      failure === undefined
        ? 'The archive is being checked.'
        : `The archive cannot be checked: ${failure}`;
    return { state: 'checking', message };
  }
  const { state, message, needsBackup } = health;
  if (!needsBackup) return { state, message };
  const remedy =
    backupError === undefined
      ? 'A base backup is taken automatically.'
      : `The automatic base backup failed, and is retried: ${backupError}`;
  return { state, message: `${message} ${remedy}` };
}
