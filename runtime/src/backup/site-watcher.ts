/**
 * Watches the archive for what other sites have written about this cluster: that a standby follows it, or has taken
 * over. After a takeover the cluster becomes read-only for good, so that a lost site does not come back as a second writer.
 *
 * Without a standby, one leader lists one folder about once a minute. With one, every leader looks at every upload
 * interval, and every instance looks before it starts.
 */
import type { ConfigService } from '../config/config-service.ts';
import { versionOf } from '../config/core/apply-patch.ts';
import { sameJson } from '../config/core/canonical-json.ts';
import { type ClusterConfig, SITE_SECTION } from '../contract/cluster-config.ts';
import type { SealBreakView } from '../contract/instance-status.ts';
import { type RaisedIssue, raise } from '../contract/issues/issue-codes.ts';
import { sealOf } from '../contract/recovery/read-only.ts';
import { siteOf, type Takeover } from '../contract/recovery/site.ts';
import { WakeUp } from '../foundation/async/wake-up.ts';
import { within } from '../foundation/async/within.ts';
import type { Clock } from '../foundation/clock.ts';
import type { Logger } from '../foundation/logger.ts';
import type { Random } from '../foundation/random.ts';
import { Archive } from './archive.ts';
import { isKeyMissing, messageOf } from './core/failure.ts';
import { type Configured, configuredBackup, setsOf, takeoverOf } from './core/saved-config.ts';
import { describeStale, type StandbyNote, siteKeys } from './core/sites.ts';
import { describeUnsealedTakeover } from './core/takeover-message.ts';
import type { Stores } from './object-store.ts';
import { findTakeover, makeClaim, readStandbyNotes } from './site-records.ts';
import { toJson } from './standby/core/follow-config.ts';

export interface SiteWatcherOptions {
  readonly clusterUuid: string;
  readonly storage: {
    readonly isWritable: boolean;
    readonly term: { readonly wasWritable: boolean };
    readonly replicaSetUuid: string;
  };
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly stores: Stores;
  readonly config: () => ClusterConfig;
  readonly patchConfig: ConfigService['patch'];
  readonly storesBuckets: (roles: readonly string[]) => boolean;
}

const POLL_MS = { sealed: 1000, followed: 10_000, alone: 60_000 };
/** An unavailable destination delays the start of an instance by at most this long. */
const START_MS = 5000;

export class SiteWatcher {
  readonly #options: SiteWatcherOptions;
  readonly #wakeUp: WakeUp;
  #successor: Takeover | undefined;
  /** A takeover whose record exists, but needs a key that this instance lacks. */
  #lockedTakeover: { readonly number: number; readonly message: string } | undefined;
  /** Why the notes of the standbys cannot be read, if that is for lack of a key. */
  #lockedNote: string | undefined;
  #sealBreak: SealBreakView | undefined;
  #warnings: readonly string[] = [];
  /** The number of this cluster's own takeover, once the archive is known to have its record. */
  #recorded: number | undefined;

  constructor(options: SiteWatcherOptions) {
    this.#options = options;
    this.#wakeUp = new WakeUp(options.clock);
  }

  /** Whether this instance has seen a takeover from its cluster. It then rejects writes before the config says so. */
  get isReplaced(): boolean {
    const takeover = this.#successor ?? this.#lockedTakeover;
    return takeover !== undefined && takeover.number === this.#nextNumber;
  }

  /** The outcome of breaking the seal, if the config asks for that and this instance has tried. */
  sealBreak(): SealBreakView | undefined {
    const { version } = sealOf(this.#options.config().sections) ?? {};
    return this.#sealBreak?.version === version ? this.#sealBreak : undefined;
  }

  issues(): readonly RaisedIssue[] {
    const warnings = this.#warnings.map((message) => raise('warning', 'standby-stale', message));
    if (this.#lockedNote !== undefined)
      warnings.push(raise('warning', 'backup-key-missing', this.#lockedNote));
    const message = this.#describeUncommitted();
    if (message === undefined) return warnings;
    return [raise('critical', 'superseded', message), ...warnings];
  }

  /** A takeover cannot enter the config while an instance is down, and nothing else then says why writes fail. */
  #describeUncommitted(): string | undefined {
    if (!this.isReplaced) return undefined;
    const successor = this.#successor;
    if (successor === undefined)
      return `The cluster rejects writes, because a standby has taken over. ${this.#lockedTakeover?.message}`;
    if (siteOf(this.#options.config().sections).successor !== undefined) return undefined;
    return describeUnsealedTakeover(successor);
  }

  /** Call it after the config or the leadership has changed. */
  wake(): void {
    this.#wakeUp.wake();
  }

  /** Looks for a takeover that happened while this instance was down. Call it before the instance can lead. */
  async beforeStart(signal: AbortSignal): Promise<void> {
    const { config, stores, clock, logger } = this.#options;
    const configured = configuredBackup(config().sections);
    const { has_standby: hasStandby, successor } = siteOf(config().sections);
    if (configured === undefined || hasStandby !== true || successor !== undefined) return;
    const look = async (): Promise<void> => {
      const archive = await Archive.open(stores, configured.location, signal);
      await this.#findSuccessor(archive, this.#nextNumber);
    };
    const warn = (error: unknown): void =>
      logger.warn({ error }, 'it is not known whether a standby has taken over');
    await within(clock, START_MS, look().catch(warn));
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) await this.#wakeUp.sleep(await this.#turn(signal), signal);
  }

  get #nextNumber(): number {
    return takeoverOf(this.#options.config().sections).number + 1;
  }

  /** Whether this is the one leader that acts for the whole cluster. */
  get #isFirst(): boolean {
    const { config, storage, storesBuckets } = this.#options;
    const sets = setsOf(config(), storesBuckets).toSorted((a, b) => (a.uuid < b.uuid ? -1 : 1));
    return (sets.find(({ isStorage }) => isStorage) ?? sets[0])?.uuid === storage.replicaSetUuid;
  }

  /** Looks at the archive if that is this instance's job, and returns the pause before the next look. */
  async #turn(signal: AbortSignal): Promise<number> {
    const { config, storage, stores, logger } = this.#options;
    if (storage.term.wasWritable && !storage.isWritable) return POLL_MS.sealed;
    const configured = storage.isWritable ? configuredBackup(config().sections) : undefined;
    const { has_standby: hasStandby = false, successor } = siteOf(config().sections);
    if (configured === undefined || successor !== undefined || !(hasStandby || this.#isFirst)) {
      this.#warnings = [];
      this.#lockedNote = undefined;
      return Number.POSITIVE_INFINITY;
    }
    try {
      const archive = await Archive.open(stores, configured.location, signal);
      if (this.#isFirst) await this.#act(archive);
      await this.#look(archive);
    } catch (error) {
      // The archiver reports a failing destination, and a config change that failed is tried again.
      logger.debug({ error }, 'the archive was not checked for other sites');
    }
    return this.#pauseMs(configured);
  }

  #pauseMs({ archive_interval: seconds }: Configured): number {
    const { sections } = this.#options.config();
    if (this.isReplaced || (this.#isFirst && sealOf(sections))) return POLL_MS.sealed;
    return siteOf(sections).has_standby === true
      ? Math.min(1000 * seconds, POLL_MS.followed)
      : Math.min(6000 * seconds, POLL_MS.alone);
  }

  async #look(archive: Archive): Promise<void> {
    const { clusterUuid, clock, config, patchConfig } = this.#options;
    const [base, number, wasReplaced] = [config(), this.#nextNumber, this.isReplaced];
    const listed = await archive.list(siteKeys.of(clusterUuid));
    if (listed.includes(siteKeys.takeover(clusterUuid, number)))
      await this.#findSuccessor(archive, number);
    // The other leaders change the config only if the first has not done so by their next look.
    if (!this.#isFirst && !wasReplaced) return;
    const successor = this.isReplaced ? this.#successor : undefined;
    const notes = successor ? [] : await this.#readNotes(archive, listed);
    this.#warnings = notes.flatMap(
      ([key, note]) => describeStale(note, archive.nameOf(key), clock.wallMs()) ?? [],
    );
    const hasStandby = notes.length > 0 || this.#lockedNote !== undefined;
    const site = successor ? toJson({ successor }) : hasStandby ? { has_standby: true } : undefined;
    if (sameJson(base.sections[SITE_SECTION], site)) return;
    const message = successor
      ? `cluster ${successor.cluster_uuid} has taken over`
      : 'the standbys have changed';
    const options = { author: 'standby', message, base: versionOf(base), overridesOperator: true };
    await patchConfig({ [SITE_SECTION]: site ?? null }, options);
  }

  /** That the record exists is enough to stop the writes, even if it cannot be read without a key. */
  async #findSuccessor(archive: Archive, number: number): Promise<void> {
    try {
      this.#successor = await findTakeover(archive, this.#options.clusterUuid, number);
      this.#lockedTakeover = undefined;
    } catch (error) {
      if (isKeyMissing(error)) {
        if (this.#successor?.number !== number) this.#successor = undefined;
        this.#lockedTakeover = { number, message: error.message };
      }
      throw error;
    }
  }

  async #readNotes(
    archive: Archive,
    listed: readonly string[],
  ): Promise<readonly (readonly [string, StandbyNote])[]> {
    try {
      const notes = await readStandbyNotes(archive, this.#options.clusterUuid, listed);
      this.#lockedNote = undefined;
      return [...notes];
    } catch (error) {
      if (!isKeyMissing(error)) throw error;
      this.#lockedNote = error.message;
      return [];
    }
  }

  /** Breaks the seal if the config asks for that, and records a takeover that was made without the destination. */
  async #act(archive: Archive): Promise<void> {
    const { sections } = this.#options.config();
    const seal = sealOf(sections);
    if (seal?.is_breaking === true && this.sealBreak()?.state !== 'broken')
      this.#sealBreak = { version: seal.version, ...(await this.#break(archive, seal.version)) };
    const { unrecorded } = takeoverOf(sections);
    if (unrecorded === undefined || this.#recorded === unrecorded.number) return;
    const { source_uuid: source, number } = unrecorded;
    if ((await archive.peek(siteKeys.takeover(source, number))) === undefined)
      await archive.write(siteKeys.takeover(source, number), unrecorded);
    this.#recorded = number;
  }

  async #break(archive: Archive, seal: number): Promise<Omit<SealBreakView, 'version'>> {
    const { clusterUuid: cluster, random } = this.#options;
    const folder = siteKeys.contest(cluster, this.#nextNumber);
    try {
      const own = { kind: 'break', cluster, seal } as const;
      const rival = await makeClaim(archive, folder, own, random.uuid());
      if (rival === undefined) return { state: 'broken', message: '' };
      return { state: 'used', message: `Cluster ${rival.cluster} has claimed the takeover.` };
    } catch (error) {
      return { state: 'waiting', message: messageOf(error) };
    }
  }
}
