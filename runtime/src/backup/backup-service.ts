/** The admin operations that start, track and list backups. The retention policy is applied after each backup. */

import { enabledParticipants, topologyOf } from '../config/core/read-sections.ts';
import {
  type BackupDestination,
  type BackupJob,
  type BackupLocation,
  type BackupOverview,
  type BackupRequest,
  type BackupRetention,
  backupIdOf,
  destinationSchema,
} from '../contract/recovery/backup.ts';
import type { KeyUses } from '../contract/recovery/backup-keys.ts';
import { standbyOf } from '../contract/recovery/site.ts';
import type { Events } from '../events/events.ts';
import type { TaskRegistry } from '../foundation/async/task-registry.ts';
import { within } from '../foundation/async/within.ts';
import type { ClockTrust } from '../foundation/clock-trust.ts';
import { ClusterError } from '../foundation/errors.ts';
import {
  callPeer,
  type PeerInput,
  type PeerMethod,
  type PeerReply,
  serve,
} from '../net/peer-method.ts';
import type { InternalHandlers } from '../net/peers.ts';
import type { Disk } from '../storage/disk.ts';
import { JsonFile } from '../storage/small-files/json-file.ts';
import { Archive } from './archive.ts';
import { archivedUntilMs } from './archived-until.ts';
import { BackupRun, type Coordinator } from './backup-run.ts';
import { Catalog, timeOf } from './catalog.ts';
import { backupEvent, FAILURES_LISTED, failedBackups } from './core/backup-events.ts';
import { disputeWarning } from './core/disputed-rows.ts';
import { messageOf } from './core/failure.ts';
import { isoTime, keys, type Manifest, manifestSchema, totalOf } from './core/layout.ts';
import { membersOfCluster } from './core/members.ts';
import { configuredHash } from './core/retention-outcomes.ts';
import { backupSettingsOf } from './core/saved-config.ts';
import { delegateBackup } from './delegate-backup.ts';
import { readKeyUses, renewLastingObjects } from './encryption/key-uses.ts';
import type { Stores } from './object-store.ts';
import { type ClosedPeriods, overviewOf } from './overview.ts';
import { backupMethods } from './peer-methods.ts';
import { applyRetention, IncompleteRetention } from './retention/apply-retention.ts';
import { RetentionRecord } from './retention/retention-record.ts';

export interface BackupServiceOptions extends Coordinator {
  readonly disk: Disk;
  readonly stores: Stores;
  readonly tasks: TaskRegistry;
  readonly events: Pick<Events, 'record' | 'list'>;
  /** Returns the ID of the key for a backup that starts now, if it is to be encrypted. */
  readonly keyForBackup: () => string | undefined;
}

/** The file that stores the last backup's destination. Listings use that destination if the config names none. */
const LAST_DESTINATION = new JsonFile('backup-destination.json', {
  schema: destinationSchema,
  layout: 'no-newline',
  ifDamaged: 'throw',
});
const JOBS_KEPT = 32;
const PEER_MS = 2000;
/**
 * How long the listing of older backups is cached. The Web UI lists the backups every few seconds, and only the newest
 * ones are read again each time.
 */
const CLOSED_PERIODS_MS = 600_000;
/** How long a listing that may be partial waits for the destination. With the peers, it fits the Web UI's timeout. */
const PARTIAL_MS = 10_000;
const NO_BACKUPS = { backups: [], recoverable: [], gaps: [] };

export class BackupService {
  readonly retention: RetentionRecord;
  readonly #options: BackupServiceOptions;
  readonly #jobs = new Map<string, BackupJob>();
  #closed: { readonly name: string; readonly sinceMs: number; periods: ClosedPeriods } | undefined;
  #onChange: () => void = () => undefined;

  constructor(options: BackupServiceOptions) {
    this.#options = options;
    this.retention = new RetentionRecord({
      ...options,
      exchange: async (outcomes) =>
        (await this.#askAll(backupMethods.retention, { outcomes })).flatMap((one) => one ?? []),
    });
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(backupMethods.jobs, async () => [...this.#jobs.values()]),
      serve(backupMethods.base, async ({ configVersion }) => {
        // An older config may name another destination.
        if (this.#options.config().meta.version < configVersion)
          throw new ClusterError('NOT_READY');
        return (await this.#start(this.#baseTarget())).job;
      }),
      serve(backupMethods.retention, ({ outcomes }) => this.retention.merge(outcomes)),
      serve(backupMethods.changed, async () => {
        this.#onChange();
        return {};
      }),
      serve(backupMethods.destination, async (destination) => {
        await LAST_DESTINATION.write(this.#options.disk, destination);
        return {};
      }),
    ]);
  }

  async start(request: BackupRequest): Promise<BackupJob> {
    return (await this.#start(this.#resolve(request), request.id)).job;
  }

  /**
   * Takes an automatic base backup and resolves when it has ended, or resolves to undefined if another backup is
   * running. It skips retention, so that a backup that nobody asked for never causes an older one to be deleted.
   */
  async takeBase(): Promise<BackupJob | undefined> {
    const isBusy = async (): Promise<boolean> =>
      (await this.#allJobs()).some(({ state }) => state === 'running');
    if (await isBusy()) return undefined;
    const delegated = await delegateBackup(this.#options, this.#options.tasks.signal);
    if (delegated?.state === 'complete') return delegated;
    // A failed backup is repeated here, because the storages may be the only instances that can reach the destination.
    if (await isBusy()) return undefined;
    const { job, ended } = await this.#start(this.#baseTarget());
    await ended;
    return job;
  }

  #baseTarget(): Target {
    return { ...this.#resolve({}), retention: undefined };
  }

  /**
   * Asks a replica set's leader whether the replica set has no data. Resolves to true only if the leader confirms that.
   */
  async isEmpty(replicaSetUuid: string): Promise<boolean> {
    const { config, leaderOf, peers } = this.#options;
    const leader = topologyOf(config()).servers[leaderOf(replicaSetUuid) ?? ''];
    if (typeof leader !== 'object') return false;
    const answer = await callPeer(
      peers,
      leader.http_uri,
      backupMethods.cut,
      {},
      { timeoutMs: PEER_MS },
    ).catch(() => undefined);
    return answer?.hasData === false;
  }

  /** Sets the listener that is called whenever any instance calls `announceChange`. */
  onChange(listener: () => void): void {
    this.#onChange = listener;
  }

  /**
   * Tells every instance that the backup archive has changed, so that the leaders check again whether it can be
   * restored.
   */
  announceChange(): void {
    this.#options.tasks.run('announce a change of the archive', async () => {
      await this.#askAll(backupMethods.changed, {});
    });
  }

  async #start(
    { location, retention }: Target,
    wantedId?: string,
  ): Promise<{ readonly job: BackupJob; readonly ended?: Promise<void> }> {
    const { clock, clockTrust, random, tasks } = this.#options;
    const keyId = this.#options.keyForBackup();
    if (clockTrust !== undefined) await this.#awaitTime(clockTrust, location);
    const id = wantedId ?? backupIdOf(clock.wallMs(), random.uuid());
    const earlier = wantedId === undefined ? undefined : await this.#find(id, location);
    const known = this.#jobs.get(id) ?? earlier;
    if (known !== undefined) return { job: known };
    const progress = { copiedBytes: 0, totalBytes: 0, bytes: 0, rows: 0 };
    const job: BackupJob = { id, state: 'running', ...progress, finishedAt: null, error: null };
    const over = [...this.#jobs.values()].filter(({ state }) => state !== 'running');
    for (const old of over.slice(0, -JOBS_KEPT)) this.#jobs.delete(old.id);
    this.#jobs.set(id, job);
    const ended = this.#run(job, { location, retention }, keyId);
    tasks.run('backup', () => ended);
    return { job, ended };
  }

  /** Restores and retention choose backups by their times, so none is taken at an unknown time, or before an earlier one. */
  async #awaitTime(trust: ClockTrust, location: BackupLocation): Promise<void> {
    const { stores, clusterUuid, tasks } = this.#options;
    await trust.settled('archive', tasks.signal);
    if (trust.timeFor('archive') === undefined) {
      const message =
        "The other instances have not confirmed this instance's clock. Try again, and check that the clocks agree.";
      throw new ClusterError('STATE_FORBIDS', { message });
    }
    if ((trust.tie?.leadMs ?? 0) === 0) return;
    const archive = await Archive.open(stores, location, tasks.signal);
    const newest = await (await Catalog.open(archive, clusterUuid)).newest(clusterUuid);
    trust.notBefore(await archivedUntilMs(archive, clusterUuid));
    if (newest !== undefined) trust.notBefore(timeOf(newest));
  }

  async job(id: string): Promise<BackupJob> {
    const job = await this.#find(id, await this.#listedLocation());
    if (job !== undefined) return job;
    throw new ClusterError('NOT_FOUND', {
      message: `Backup ${id} is neither running nor complete. The instance that ran it may have stopped.`,
    });
  }

  /** With `allowPartial`, a destination that cannot be read is reported in `unreadable`, beside the failed backups. */
  async overview(allowPartial = false): Promise<BackupOverview> {
    const { events, config } = this.#options;
    const [location, jobs] = await Promise.all([this.#listedLocation(), this.#allJobs()]);
    const overview = await (location === undefined
      ? { destination: null, ...NO_BACKUPS }
      : allowPartial
        ? this.#listIfPossible(location)
        : this.#list(location));
    for (const backup of overview.backups.filter(({ state }) => state === 'incomplete')) {
      const job = jobs.find(({ id }) => id === backup.id);
      if (job?.state === 'running') backup.state = 'running';
      backup.error = job?.error ?? null;
    }
    const recorded = events.list({ kinds: ['backup.failed'], limit: FAILURES_LISTED }).events;
    const failed = failedBackups(recorded, jobs, overview.backups);
    const isConfigured = backupSettingsOf(config().sections) !== undefined;
    return {
      ...overview,
      ...(failed.length > 0 && { failed }),
      ...(location && { source: { ...accessTo(location.destination), isConfigured } }),
    };
  }

  async #list(location: BackupLocation): Promise<BackupOverview> {
    const { stores, clusterUuid, tasks, config, clock } = this.#options;
    const nowMs = clock.wallMs();
    const archive = await Archive.open(stores, location, tasks.signal);
    const [closed, members] = [this.#closedPeriods(archive), membersOfCluster(config())];
    return overviewOf(archive, { clusterUuid, closed, members, nowMs });
  }

  async #listIfPossible(location: BackupLocation): Promise<BackupOverview> {
    const without = (unreadable: string): BackupOverview => ({
      ...{ destination: null, ...NO_BACKUPS },
      unreadable,
    });
    const listing = this.#list(location).catch((error: unknown) => without(messageOf(error)));
    if (await within(this.#options.clock, PARTIAL_MS, listing)) return listing;
    return without(`The destination was not listed within ${PARTIAL_MS / 1000} s.`);
  }

  /** Opens the destination that `overview` lists. */
  async openArchive(signal: AbortSignal | undefined): Promise<Archive> {
    const { stores, tasks } = this.#options;
    const location = await this.#listedLocation();
    if (location !== undefined) return Archive.open(stores, location, signal ?? tasks.signal);
    const message =
      'The cluster has no backup destination, so its past is not archived. Set spec.backup.';
    throw new ClusterError('STATE_FORBIDS', { message });
  }

  async keyUses(signal: AbortSignal | undefined): Promise<KeyUses> {
    return readKeyUses(await this.openArchive(signal), this.#options.keyForBackup());
  }

  #closedPeriods(archive: Archive): ClosedPeriods {
    // What can be restored depends on the keys too.
    const name = [archive.name, ...archive.presentKeyIds()].join(' ');
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#closed?.name !== name || nowMs - this.#closed.sinceMs > CLOSED_PERIODS_MS) {
      this.#closed = { name, sinceMs: nowMs, periods: new Map() };
    }
    return this.#closed.periods;
  }

  /**
   * Returns the destination and retention for a request, with the config as the default. The configured credentials are
   * never sent to a destination that the request names.
   */
  #resolve({ destination, credentials, retention }: BackupRequest): Target {
    if (standbyOf(this.#options.config().sections) !== undefined) {
      const message = 'A standby takes no backups until it is promoted. Back up its source.';
      throw new ClusterError('STATE_FORBIDS', { message });
    }
    if (destination !== undefined) return { location: { destination, credentials }, retention };
    const configured = backupSettingsOf(this.#options.config().sections);
    if (configured !== undefined) {
      return { location: configured.location, retention: retention ?? configured.retention };
    }
    throw new ClusterError('REQUEST_INVALID', {
      field: 'destination',
      message: 'The cluster has no backup destination: name one, or set spec.backup.',
    });
  }

  async #run(job: BackupJob, { location, retention }: Target, keyId?: string): Promise<void> {
    const { stores, logger, tasks } = this.#options;
    const { signal } = tasks;
    try {
      const archive = await Archive.open(stores, location, signal);
      const run = new BackupRun(this.#options, { job, archive, location, keyId, signal });
      const manifest = await run.run();
      await this.#renew(archive, manifest);
      // Every instance is told to remember this destination, so that backups can be listed later without naming it. A
      // destination that needs credentials is not remembered, because the credentials are not stored.
      if (location.credentials === undefined)
        await this.#askAll(backupMethods.destination, location.destination);
      const retentionError = await this.#retain(archive, { location, retention });
      Object.assign(job, completed(manifest), retentionError === null ? {} : { retentionError });
      this.announceChange();
      logger.info({ backup: job.id, bytes: job.bytes }, 'a backup is complete');
    } catch (error) {
      Object.assign(job, { state: 'failed', error: messageOf(error) });
      logger.error({ backup: job.id, error }, 'a backup failed');
    }
    this.#options.events.record(backupEvent(job));
  }

  /** If this fails, an old key only stays needed until the next backup. */
  async #renew(archive: Archive, manifest: Manifest): Promise<void> {
    const { stores, logger } = this.#options;
    if (!archive.hasKeys || manifest.keyId !== stores.keys?.wanted) return;
    await renewLastingObjects(archive, manifest).catch((error: unknown) =>
      logger.warn({ error }, 'some objects of the archive still need an older key'),
    );
  }

  /** Applies the retention policy, and resolves with the reason if that fails. */
  async #retain(archive: Archive, { location, retention }: Target): Promise<string | null> {
    if (retention === undefined) return null;
    const { clusterUuid, clock, clockTrust, config, logger, tasks } = this.#options;
    await clockTrust?.settled('retention', tasks.signal);
    const nowMs = clockTrust ? clockTrust.timeFor('retention') : clock.wallMs();
    if (nowMs === undefined)
      return 'Retention is paused, because the clock of the instance that took the backup is in doubt.';
    const last = (await this.retention.sync()).find((one) => one.destination === archive.name);
    const running = (await this.#allJobs())
      .filter(({ state }) => state === 'running')
      .map(({ id }) => id);
    const members = membersOfCluster(config());
    const scope = { clusterUuid, members, nowMs, running, leftovers: last?.leftovers ?? [] };
    const result = await applyRetention(archive, retention, scope).then(
      () => ({ error: null, leftovers: [] }),
      (error: unknown) => {
        logger.error({ error }, 'old backups could not be deleted');
        const { leftovers } = error instanceof IncompleteRetention ? error : scope;
        return { error: messageOf(error), leftovers: [...leftovers] };
      },
    );
    // A shutdown interrupts the run, which says nothing about the destination.
    if (tasks.signal.aborted) return result.error;
    const configured = configuredHash(backupSettingsOf(config().sections), location.destination);
    await this.retention.add({
      ...result,
      destination: archive.name,
      configured,
      atMs: clock.wallMs(),
    });
    return result.error;
  }

  async #find(id: string, location: BackupLocation | undefined): Promise<BackupJob | undefined> {
    const { stores, clusterUuid, tasks } = this.#options;
    const job = this.#jobs.get(id) ?? (await this.#allJobs()).find((one) => one.id === id);
    if (job !== undefined || location === undefined) return job;
    const archive = await Archive.open(stores, location, tasks.signal);
    const found = await archive.find(keys.manifest(clusterUuid, id), manifestSchema);
    return found && { id, copiedBytes: 0, totalBytes: 0, ...completed(found.header) };
  }

  async #listedLocation(): Promise<BackupLocation | undefined> {
    const { config, disk } = this.#options;
    const configured = backupSettingsOf(config().sections);
    if (configured !== undefined) return configured.location;
    const destination = await LAST_DESTINATION.read(disk);
    return destination && { destination };
  }

  async #allJobs(): Promise<readonly BackupJob[]> {
    const answers = await this.#askAll(backupMethods.jobs, {});
    return answers.flatMap((answer) => answer ?? []);
  }

  /** Calls a method on every enabled instance, including this one. A failed call gives undefined in the result. */
  #askAll<M extends PeerMethod>(
    method: M,
    body: PeerInput<M>,
  ): Promise<readonly (PeerReply<M> | undefined)[]> {
    const { config, peers } = this.#options;
    return Promise.all(
      enabledParticipants(topologyOf(config())).map(({ httpUri }) =>
        callPeer(peers, httpUri, method, body, { timeoutMs: PEER_MS }).catch(() => undefined),
      ),
    );
  }
}

interface Target {
  readonly location: BackupLocation;
  readonly retention: BackupRetention | undefined;
}

function accessTo(
  destination: BackupDestination,
): Omit<NonNullable<BackupOverview['source']>, 'isConfigured'> {
  if (destination.kind !== 's3') return { kind: destination.kind };
  const { kind, endpoint, region, addressing_style: addressingStyle } = destination;
  return { kind, endpoint, region, addressingStyle };
}

function completed(manifest: Manifest): Omit<BackupJob, 'id' | 'copiedBytes' | 'totalBytes'> {
  return {
    state: 'complete',
    bytes: totalOf(manifest, 'bytes'),
    rows: totalOf(manifest, 'rows'),
    finishedAt: isoTime(manifest.finishedMs),
    error: null,
    ...(manifest.keyId !== undefined && { keyId: manifest.keyId }),
    ...disputeWarning(manifest),
  };
}
