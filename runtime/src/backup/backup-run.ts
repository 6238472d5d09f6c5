/**
 * Coordinates one backup of the whole cluster. Any instance can be the coordinator.
 *
 * 1. One instance of every replica set, preferably a follower, uploads a snapshot. If it fails, another one takes over.
 *    While rows are disputed, it must be a member that a verdict keeps, or else the leader, and its part is marked.
 * 2. When all snapshots are uploaded, each leader reports its current WAL position. The backup ends at these positions,
 *    which are called the *cut*.
 * 3. The instances that uploaded the snapshots upload their WAL up to the cut.
 * 4. The coordinator checks that the destination lists every uploaded object and that every bucket has an owner. It
 *    then writes the manifest, which completes the backup.
 *
 * Buckets may move between replica sets during the backup. `core/settle-buckets.ts` decides which replica set owns each
 * bucket in a restore.
 */
import { sameJson } from '../config/core/canonical-json.ts';
import { enabledServers, topologyOf, vshardGroupsOf } from '../config/core/read-sections.ts';
import type { ClusterConfig, Server } from '../contract/cluster-config.ts';
import type { Position } from '../contract/instance-status.ts';
import type { Json } from '../contract/json.ts';
import type { BackupJob, BackupLocation } from '../contract/recovery/backup.ts';
import type { Clock } from '../foundation/clock.ts';
import type { ClockTrust } from '../foundation/clock-trust.ts';
import type { Logger } from '../foundation/logger.ts';
import type { Random } from '../foundation/random.ts';
import type { PeerInput, PeerMethod, PeerReply } from '../net/peer-method.ts';
import { callPeer } from '../net/peer-method.ts';
import type { Peers } from '../net/peers.ts';
import type { Archive } from './archive.ts';
import { NOT_A_SOURCE } from './core/disputed-rows.ts';
import { backupFailed, messageOf } from './core/failure.ts';
import {
  keys,
  type Manifest,
  objectsOf,
  type Part,
  type SavedConfig,
  type SavedSet,
} from './core/layout.ts';
import { membersOfSaved } from './core/members.ts';
import { configuredBackup, lineageOf, saveConfig } from './core/saved-config.ts';
import type { CopyRequest, CopyState, Cut } from './peer-methods.ts';
import { backupMethods } from './peer-methods.ts';
import { planBackup } from './restore/plan-restore.ts';

export interface Coordinator {
  readonly clusterName: string;
  readonly clusterUuid: string;
  readonly runtimeVersion: string;
  readonly clock: Clock;
  readonly clockTrust?: ClockTrust;
  readonly random: Random;
  readonly logger: Logger;
  /** The client for calls to other instances, which it reaches by their HTTP addresses. */
  readonly peers: Peers;
  readonly config: () => ClusterConfig;
  readonly leaderOf: (replicaSetUuid: string) => string | undefined;
  readonly storesBuckets: (roles: readonly string[]) => boolean;
}

export interface RunOptions {
  /** The job that the admin API reports. The run keeps its progress fields up to date. */
  readonly job: BackupJob;
  readonly archive: Archive;
  readonly location: BackupLocation;
  /** The key that encrypts the backup, if any. */
  readonly keyId: string | undefined;
  readonly signal: AbortSignal;
}

interface SetCopy {
  readonly uuid: string;
  readonly server: Server;
  readonly attempt: string;
  /** When the copy began, or its replica set was last seen to have a leader. */
  ledMs: number;
  state?: CopyState;
  end?: Position;
  disputed?: Cut['disputed'];
}

const POLL_MS = 100;
const CALL_MS = 10_000;
const RETRY_MS = 1000;
/** The backup fails when one replica set has failed this often. The retries outlast a failover or a restart. */
const FAILURES_MAX = 30;
/** During a snapshot, the leader is checked after the first time, and must respond before the second. */
const LEADER_MS = { check: 30_000, max: 90_000 };
/** How many cuts are discarded because a leader has yet to create its buckets. */
const EARLY_CUTS_MAX = 30;

export class BackupRun {
  readonly #cluster: Coordinator;
  readonly #options: RunOptions;
  readonly #copies = new Map<string, SetCopy>();
  /**
   * For each replica set, how often an instance has been chosen to upload its data. The count makes each retry pick the
   * next instance.
   */
  readonly #turns = new Map<string, number>();
  readonly #failures = new Map<string, number>();
  readonly #empty = new Set<string>();
  #earlyCuts = 0;

  constructor(cluster: Coordinator, options: RunOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  async run(): Promise<Manifest> {
    const { clock, clusterUuid, clusterName: cluster, runtimeVersion } = this.#cluster;
    const { job, archive, keyId } = this.#options;
    const encrypted = keyId === undefined ? {} : { keyId };
    archive.encryptWith(keyId);
    const startedMs = clock.wallMs();
    const leadMs = this.#cluster.clockTrust?.tie?.leadMs ?? 0;
    const prefix = keys.data(clusterUuid, job.id);
    const configKey = keys.backupConfig(clusterUuid, job.id);
    // Writing the config first makes the backup fail at once if the destination is not writable. It also makes listings
    // show the backup as incomplete until its manifest is written.
    await archive.write(configKey, this.#config());
    let cut: { config: SavedConfig; finishedMs: number } | undefined;
    while (cut === undefined) cut = await this.#round();
    await archive.write(configKey, cut.config);
    const manifest: Manifest = {
      ...{ id: job.id, cluster, clusterUuid, runtimeVersion, startedMs },
      finishedMs: cut.finishedMs,
      config: configKey,
      configVersion: cut.config.version,
      parts: cut.config.sets.flatMap((set) => this.#partOf(set) ?? []),
      members: membersOfSaved(cut.config),
      archivesWal: this.#archivesWal(),
      ...(leadMs > 0 && { leadMs }),
      ...encrypted,
      ...lineageOf(this.#cluster.config().sections),
    };
    const listed = new Set(await archive.list(prefix));
    const missing = objectsOf(manifest).find((key) => !listed.has(key));
    if (missing !== undefined) {
      throw backupFailed(
        `${archive.nameOf(missing)} was written by another instance and is not visible here: all instances must share the destination.`,
      );
    }
    await planBackup(archive, manifest);
    await archive.write(keys.manifest(clusterUuid, job.id), manifest);
    const receipt = { finishedMs: manifest.finishedMs, ...encrypted };
    await archive.write(keys.receipt(clusterUuid, job.id), receipt);
    return manifest;
  }

  #partOf({ uuid, name }: SavedSet): Part | undefined {
    const { state, disputed } = this.#copies.get(uuid) ?? {};
    if (state?.part === undefined || disputed === undefined) return state?.part;
    return { ...state.part, disputed: { replicaSet: name, places: disputed.places } };
  }

  #archivesWal(): boolean {
    const configured = configuredBackup(this.#cluster.config().sections);
    const { destination } = this.#options.location;
    return (
      configured?.archive_wal === true &&
      sameJson(configured.destination as Json, destination as Json)
    );
  }

  /**
   * Makes one attempt to upload every replica set's snapshot and WAL. Returns undefined if a step failed, or if replica
   * sets were added or removed meanwhile. If that happens before the WAL upload, the next attempt reuses the finished
   * snapshots. If the WAL upload fails, the next attempt uploads everything again.
   */
  async #round(): Promise<{ config: SavedConfig; finishedMs: number } | undefined> {
    const { clock } = this.#cluster;
    while (!(await this.#copyAll())) await clock.sleep(POLL_MS, this.#options.signal);
    const config = this.#config();
    const sets = config.sets.filter(({ uuid }) => !this.#empty.has(uuid));
    if (sets.some(({ uuid }) => this.#copies.get(uuid)?.state?.state !== 'copied'))
      return undefined;
    const ends = await Promise.all(sets.map((set) => this.#try(set, () => this.#endOf(set))));
    const finishedMs = clock.wallMs();
    if (ends.includes(undefined) || (await this.#awaitsBuckets(sets, ends))) return undefined;
    for (const [index, { uuid }] of sets.entries()) {
      Object.assign(this.#copies.get(uuid) ?? {}, {
        end: ends[index]?.end,
        disputed: ends[index]?.disputed,
      });
    }
    for (;;) {
      const states = await Promise.all(sets.map((set) => this.#poll(set)));
      if (states.every((state) => state === 'complete')) return { config, finishedMs };
      if (states.includes(undefined)) break;
      await clock.sleep(POLL_MS, this.#options.signal);
    }
    // A WAL upload failed, so all uploads are discarded and every replica set starts over. Each upload is tied to the
    // end position that was chosen in this attempt, and the next attempt chooses new ones.
    this.#copies.clear();
    return undefined;
  }

  /**
   * A leader creates its first buckets only after the config has assigned them, and until then they have no owner. After a
   * cut that is too early for them, this pauses and returns true.
   */
  async #awaitsBuckets(
    sets: readonly SavedSet[],
    ends: readonly (Cut | undefined)[],
  ): Promise<boolean> {
    const isEarly = sets.some((set, index) => this.#lacksBuckets(set, ends[index]));
    if (!isEarly || this.#earlyCuts++ >= EARLY_CUTS_MAX) return false;
    await this.#cluster.clock.sleep(RETRY_MS, this.#options.signal);
    return true;
  }

  #lacksBuckets({ uuid }: SavedSet, cut: Cut | undefined): boolean {
    const assigned = Object.values(vshardGroupsOf(this.#cluster.config()))
      .flatMap(({ assignment }) => assignment)
      .filter((range) => range.replicaset_uuid === uuid)
      .reduce((sum, { first, last }) => sum + last - first + 1, 0);
    return (cut?.bucketRows ?? assigned) < assigned;
  }

  async #copyAll(): Promise<boolean> {
    const done = await Promise.all(
      this.#config().sets.map(async (set) => {
        if (!set.isStorage && !this.#copies.has(set.uuid) && (await this.#isEmpty(set)))
          return true;
        await this.#requireLeader(set);
        return (await this.#poll(set)) === 'copied';
      }),
    );
    const states = [...this.#copies.values()].flatMap(({ state }) => state ?? []);
    const { job } = this.#options;
    job.copiedBytes = states.reduce((sum, { copiedBytes }) => sum + copiedBytes, 0);
    job.totalBytes = states.reduce((sum, { totalBytes }) => sum + totalBytes, 0);
    return done.every(Boolean);
  }

  /** A follower's snapshot waits until its rows are acknowledged, so without a leader it neither ends nor fails. */
  async #requireLeader(set: SavedSet): Promise<void> {
    const { clock } = this.#cluster;
    const copy = this.#copies.get(set.uuid);
    if (copy?.state?.totalBytes !== 0 || clock.monotonicMs() - copy.ledMs < LEADER_MS.check) return;
    try {
      await this.#cut(set);
      copy.ledMs = clock.monotonicMs();
    } catch (error) {
      const message = `Replica set ${set.name} could not be backed up. ${messageOf(error)}`;
      if (clock.monotonicMs() - copy.ledMs >= LEADER_MS.max) throw backupFailed(message, error);
      await clock.sleep(RETRY_MS, this.#options.signal);
    }
  }

  async #isEmpty(set: SavedSet): Promise<boolean> {
    if (this.#empty.has(set.uuid)) return true;
    const cut = await this.#try(set, () => this.#cut(set));
    if (cut?.hasData !== false) return false;
    this.#empty.add(set.uuid);
    return true;
  }

  async #poll(set: SavedSet): Promise<CopyState['state'] | undefined> {
    const { job, location, keyId } = this.#options;
    const state = await this.#try(set, async () => {
      const copy = this.#copies.get(set.uuid) ?? this.#choose(set);
      const { server, attempt, end } = copy;
      const mayStart = copy.state === undefined;
      const request: CopyRequest = { id: job.id, attempt, location, mayStart, ...(end && { end }) };
      copy.state = await (keyId === undefined
        ? this.#call(server, backupMethods.copy, request)
        : this.#call(server, backupMethods.copyEncrypted, { ...request, keyId }));
      return copy.state.state;
    });
    if (state === undefined) this.#copies.delete(set.uuid);
    return state;
  }

  /** Chooses the instance that uploads a replica set's data: followers first, and the next one after each failure. */
  #choose({ uuid }: SavedSet): SetCopy {
    const { clock, config, leaderOf, random } = this.#cluster;
    const leader = leaderOf(uuid);
    const members = enabledServers(topologyOf(config()))
      .filter(([, server]) => server.replicaset_uuid === uuid)
      .toSorted(([a], [b]) => Number(a === leader) - Number(b === leader));
    const turn = this.#turns.get(uuid) ?? 0;
    this.#turns.set(uuid, turn + 1);
    const member = members[turn % members.length];
    if (member === undefined) throw backupFailed('It has no enabled instance.');
    const copy = {
      uuid: member[0],
      server: member[1],
      attempt: random.uuid(),
      ledMs: clock.monotonicMs(),
    };
    this.#copies.set(uuid, copy);
    return copy;
  }

  /** The uploading member may not have known of a dispute, which can also begin or be decided during the upload. */
  async #endOf(set: SavedSet): Promise<Cut> {
    const cut = await this.#cut(set);
    // Readers reject unencrypted WAL after an encrypted backup.
    const isEncrypted = configuredBackup(this.#cluster.config().sections)?.encryption;
    if (isEncrypted && this.#options.keyId !== undefined && !cut.isEncrypting)
      throw backupFailed('Its leader has not turned encryption on yet.');
    if (cut.disputed?.sources.includes(this.#copies.get(set.uuid)?.uuid ?? '') !== false)
      return cut;
    this.#copies.delete(set.uuid);
    throw backupFailed(NOT_A_SOURCE);
  }

  async #cut({ uuid }: SavedSet): Promise<Cut> {
    const { config, leaderOf } = this.#cluster;
    const leader = topologyOf(config()).servers[leaderOf(uuid) ?? ''];
    if (typeof leader !== 'object') throw backupFailed('It has no leader.');
    return this.#call(leader, backupMethods.cut, {});
  }

  async #call<M extends PeerMethod>(
    { alias, http_uri: address }: Server,
    method: M,
    body: PeerInput<M>,
  ): Promise<PeerReply<M>> {
    const options = { timeoutMs: CALL_MS, signal: this.#options.signal };
    return callPeer(this.#cluster.peers, address, method, body, options).catch((error: unknown) => {
      throw backupFailed(`${alias}: ${messageOf(error)}`, error);
    });
  }

  /**
   * Runs one step for a replica set. After a failure it pauses and returns undefined, so that the caller retries. It
   * throws once the replica set has failed `FAILURES_MAX` times.
   */
  async #try<T>({ uuid, name }: SavedSet, work: () => Promise<T>): Promise<T | undefined> {
    const { clock, logger } = this.#cluster;
    try {
      return await work();
    } catch (error) {
      const failures = (this.#failures.get(uuid) ?? 0) + 1;
      this.#failures.set(uuid, failures);
      const message = `Replica set ${name} could not be backed up. ${messageOf(error)}`;
      if (failures >= FAILURES_MAX) throw backupFailed(message, error);
      logger.warn({ backup: this.#options.job.id, reason: message }, 'a backup step is retried');
      await clock.sleep(RETRY_MS, this.#options.signal);
      return undefined;
    }
  }

  #config(): SavedConfig {
    return saveConfig(this.#cluster.config(), this.#cluster.storesBuckets);
  }
}
