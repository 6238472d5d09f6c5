/**
 * Fetches a newer cluster config that was committed without this instance, for example while it was down. The state
 * provider's record of the current config (the "head") holds only the version and checksum, so the content comes from a
 * peer, and is checked against the head.
 *
 * A head that is missing, or older than this instance's config, means that the state provider has lost data. This
 * instance then writes the head again, but only after every enabled peer has reported its config, so that the new head
 * names the newest committed config.
 */

import { type ClusterConfig } from '../../contract/cluster-config.ts';
import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import type { ConfigHead } from '../../contract/provider-records.ts';
import { type Participant } from '../../contract/two-phase.ts';
import { Condition } from '../../foundation/async/condition.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { inTurn } from '../../foundation/in-turn.ts';
import type { Logger } from '../../foundation/logger.ts';
import { isProviderTrouble } from '../../state-provider/stored-records.ts';
import { checksumSections, sameVersion, versionOf } from '../core/apply-patch.ts';
import { changesProvider } from '../core/provider-change.ts';
import { enabledParticipants, stateProviderOf, topologyOf } from '../core/read-sections.ts';
import { nameIn } from '../core/topology/names.ts';
import { awaitsProvider, isVoid } from '../core/two-phase/decisions.ts';
import type { Lock } from '../core/two-phase/participant-state.ts';
import { configMethods } from '../peer-methods.ts';
import { type ConfigDecisions, DECISIONS_KEPT, type StoredHead } from './config-decisions.ts';
import { ConfigDoubt, TICK_MS } from './config-doubt.ts';
import type { ConfigParticipant } from './config-participant.ts';
import type { CallParticipant } from './config-resolver.ts';

export interface ConfigCatchUpOptions {
  readonly uuid: string;
  readonly participant: ConfigParticipant;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly call: CallParticipant;
  readonly everyMs: number;
  /** It is notified after each step of the participant. */
  readonly changes: Condition;
  /** Returns the instances that gossip considers dead, by UUID. */
  readonly dead: () => ReadonlyMap<string, unknown>;
  readonly decisionsOf: (config: ClusterConfig) => ConfigDecisions | undefined;
}

interface LostHead {
  readonly decisions: ConfigDecisions;
  readonly found: StoredHead;
  /** The instances that may have a newer config. */
  readonly peers: readonly Participant[];
}

const LOOK_EVERY_MS = 1000;
/**
 * The most peers that are asked for a newer config when the state provider does not respond. All instances may find it
 * slow at the same time, and must not then all call each other.
 */
const PEERS_ASKED_MAX = 16;

export class ConfigCatchUp {
  readonly #options: ConfigCatchUpOptions;
  readonly #hints: Condition;
  readonly #doubt: ConfigDoubt;
  #isSettled = false;
  #isUrgent = false;
  #soon = true;
  #behind: string | undefined;
  #hasLooked = false;
  #isOld = false;
  /**
   * The version of a committed config that changed the state provider's settings, for as long as the new provider may
   * lack a record of that config. Such a change commits without writing to any provider, so the record is written
   * afterwards (see `recordProviderChange`).
   */
  #unrecorded: number | undefined;
  #prunedAt = DECISIONS_KEPT;
  #samples = 0;
  /** The answer of `#hasProvider` is cached, because every request of a user needs it. */
  #provider: { readonly of: ClusterConfig | undefined; readonly exists: boolean } | undefined;

  constructor(options: ConfigCatchUpOptions) {
    this.#options = options;
    this.#hints = new Condition(options.clock);
    const lookNow = (): void => {
      this.#isUrgent = this.#hasProvider;
      if (this.#isUrgent) this.lookSoon();
    };
    this.#doubt = new ConfigDoubt({ ...options, lookNow });
  }

  /** See `ConfigDoubt.confirm`. Without a state provider, no change leaves out an enabled instance. */
  confirm(signal: AbortSignal): Promise<void> | undefined {
    return this.#hasProvider ? this.#doubt.confirm(signal) : undefined;
  }

  /** Looks for a newer config at once, and holds back logins until then. */
  noteMissedChange(): void {
    this.#doubt.raise();
  }

  /** Fetches a newer config if the state provider names one. Resolves to false if a known one is out of reach. */
  async refresh(signal: AbortSignal): Promise<boolean> {
    try {
      if (!(await this.isUnchallenged())) this.noteMissedChange();
    } catch (error) {
      if (!isProviderTrouble(error)) throw error;
    }
    const confirmed = this.confirm(signal) ?? Promise.resolve();
    return confirmed.then(
      () => true,
      () => false,
    );
  }

  /**
   * Asks for a check whenever this instance may have been left out of a change: after a freeze, while it is cut off from
   * half of the cluster, and when an instance that seemed dead is heard again.
   */
  async watch(signal: AbortSignal): Promise<void> {
    const { clock, participant } = this.#options;
    for (let before: readonly string[] = []; ;) {
      await clock.sleep(TICK_MS, signal);
      this.#doubt.tick();
      const { active } = participant.state;
      if (active === undefined || !this.#hasProvider) continue;
      const dead = this.#options.dead();
      if (dead.size === 0 && before.length === 0) continue;
      const peers = this.#peers(active).map(({ uuid }) => uuid);
      const now = peers.filter((uuid) => dead.has(uuid));
      const isCutOff = now.length * 2 > peers.length;
      if (isCutOff || before.some((uuid) => !dead.has(uuid))) this.lookSoon();
      before = now;
    }
  }

  get #hasProvider(): boolean {
    const { active } = this.#options.participant.state;
    if (this.#provider?.of !== active)
      this.#provider = { of: active, exists: stateProviderOf(active) !== undefined };
    return this.#provider?.exists === true;
  }

  lookSoon(): void {
    this.#soon = true;
    this.#hints.notify();
  }

  /**
   * True if a newer config is known to exist, or this process has not checked for one yet. It is always false without a
   * state provider, because every enabled instance then takes part in every change, unless an administrator has
   * declared it stopped.
   */
  get mayBeOld(): boolean {
    const { active } = this.#options.participant.state;
    if (active === undefined || this.#options.decisionsOf(active) === undefined) return false;
    return this.#isOld || !this.#hasLooked;
  }

  /**
   * Resolves to true if this instance's active config was the newest committed one at the time of the call. False means
   * that a newer config exists or may exist.
   */
  async isNewest(): Promise<boolean> {
    const { active, lock } = this.#options.participant.state;
    if (active === undefined || lock !== undefined) return false;
    const decisions = this.#options.decisionsOf(active);
    // Without a state provider, no change can commit unless this instance has prepared it. It holds no prepared change,
    // so its config is the newest.
    if (decisions === undefined) return true;
    try {
      const { head } = await decisions.readHead();
      if (head?.config.version === active.meta.version) return true;
    } catch (error) {
      if (!isProviderTrouble(error)) throw error;
    }
    this.lookSoon();
    return false;
  }

  /**
   * Resolves to true if the state provider names no newer config, and rejects if it does not respond. Unlike `isNewest`,
   * this needs no peer: restoring a lost head or deciding a prepared change may have to wait for one that is down.
   */
  async isUnchallenged(): Promise<boolean> {
    const { active } = this.#options.participant.state;
    if (active === undefined) return false;
    const found = await this.#options.decisionsOf(active)?.readHead();
    return (found?.head?.config.version ?? 0) <= active.meta.version;
  }

  /**
   * After a change of the state provider, records the new config as the current one in both the new and the old
   * provider. The next config change needs the record in the new provider, and instances that missed this change look
   * in the old one.
   */
  async recordProviderChange(previous: ClusterConfig, next: ClusterConfig): Promise<void> {
    this.#unrecorded = next.meta.version;
    this.lookSoon();
    const record = async (config: ClusterConfig): Promise<void> => {
      try {
        const decisions = this.#options.decisionsOf(config);
        const found = await decisions?.readHead();
        if (found === undefined || (found.head?.config.version ?? 0) >= next.meta.version) return;
        await decisions?.restoreHead(next, found);
      } catch (error) {
        // A provider failure is ignored: the old provider may be gone, and the next check retries the new one.
        if (!isProviderTrouble(error)) throw error;
      }
    };
    await record(next);
    if (this.#isFirst(next)) await record(previous);
  }

  issues(): readonly RaisedIssue[] {
    if (this.#behind === undefined) return [];
    return [raise('warning', 'config-behind', this.#behind)];
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, everyMs } = this.#options;
    const stepMs = Math.min(LOOK_EVERY_MS, everyMs);
    for (;;) {
      // Until a check for a newer config succeeds, it is repeated every second instead of at the normal interval,
      // because an instance that is cut off from the state provider may be missing a change.
      const restMs = this.#isSettled ? everyMs - stepMs : 0;
      const beganMs = clock.monotonicMs();
      await this.#hints.until(() => this.#soon, signal, restMs);
      // Even after `lookSoon`, the check waits for the next multiple of `stepMs` on this instance's own schedule. That
      // keeps instances that were notified together from all querying at once.
      const leftMs = stepMs - ((clock.monotonicMs() - beganMs) % stepMs);
      await this.#hints.until(() => this.#isUrgent, signal, leftMs);
      signal.throwIfAborted();
      const isNotified = this.#soon;
      this.#soon = false;
      this.#isUrgent = false;
      await this.#doubt.during(() => this.#look(isNotified, signal));
      this.#hasLooked = true;
    }
  }

  async #look(isNotified: boolean, signal: AbortSignal): Promise<void> {
    this.#isSettled = false;
    const { active, lock } = this.#options.participant.state;
    if (active === undefined) return;
    if (lock !== undefined) return this.#lookWhileLocked(active, lock, signal);
    const decisions = this.#options.decisionsOf(active);
    if (decisions === undefined) {
      this.#isSettled = await this.#askPeers(active, this.#peers(active), signal);
      return;
    }
    try {
      await this.#compare(active, decisions, signal);
      this.#isSettled = this.#behind === undefined;
      if (this.#isSettled && active.meta.version > this.#prunedAt && this.#isFirst(active)) {
        await decisions.prune();
        this.#prunedAt = active.meta.version;
      }
    } catch (error) {
      // The state provider could not be read, which says nothing about whether a newer config exists. The next check
      // tries again.
      if (!isProviderTrouble(error)) throw error;
      this.#options.logger.debug({ error }, 'the head of the config could not be read');
      // An unreadable record needs an administrator. It is reported as an issue, and the config stays as it is.
      if (error instanceof ClusterError) this.#behind = error.message;
      // While the state provider is unavailable, the peers are asked for a newer config instead. That is safe because a
      // peer's active config is always a committed one. They are asked only if `lookSoon` has hinted at a change.
      // Otherwise every instance would poll all the others throughout an outage. A disabled instance asks even without
      // a hint. It takes no part in changes, so the cluster may have switched to another provider without telling it.
      if (isNotified || this.#isDisabled(active))
        await this.#askPeers(active, this.#somePeers(active), signal);
    }
  }

  /**
   * A prepared change cannot be decided without the head, and it may have locked every instance. So a locked instance
   * restores a missing head too. It also asks the instances that the change adds, because one may have installed it.
   */
  async #lookWhileLocked(
    active: ClusterConfig,
    { change }: Lock,
    signal: AbortSignal,
  ): Promise<void> {
    const decisions = awaitsProvider(change) ? this.#options.decisionsOf(active) : undefined;
    if (decisions === undefined) return;
    try {
      const found = await this.#readHead(active, decisions);
      if (found.head !== undefined) {
        const { version } = found.head.config;
        if (version <= change.base.version) return;
        // The change is decided, because the config on which it is based has a successor.
        const { participant } = this.#options;
        this.#doubt.found(version);
        await participant.request({ kind: 'resolve', changeId: change.changeId, views: [] });
        const { active: now = active, lock } = participant.state;
        if (lock === undefined && now.meta.version < version)
          await this.#fetch(now, found.head, signal);
        return;
      }
      const all = [...this.#peers(active), ...change.participants];
      const peers = [...new Map(all.map((peer) => [peer.uuid, peer])).values()];
      await this.#restore(active, { decisions, found, peers }, signal);
    } catch (error) {
      // The resolver reports why the change stays prepared.
      if (!isProviderTrouble(error)) throw error;
    }
  }

  /**
   * Asks the peers for a newer config, and installs the newest. Returns true if the responses show that no newer config
   * exists.
   */
  async #askPeers(
    active: ClusterConfig,
    peers: readonly Participant[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const { changeId, version } = active.meta;
    const answers = peers.map(async (peer) => {
      try {
        const answer = await this.#options.call(peer, configMethods.state, { changeId }, signal);
        return { peer, version: answer.config.version };
      } catch {
        // An unreachable peer is skipped, since others may have the config.
        return { peer, version: -1 };
      }
    });
    const [newest] = (await Promise.all(answers)).toSorted((a, b) => b.version - a.version);
    if (newest === undefined || newest.version <= version) {
      return newest === undefined || newest.version >= 0;
    }
    this.#doubt.found(newest.version);
    const answer = await this.#ask(newest.peer, signal);
    if (answer.kind === 'config')
      await this.#options.participant.request({ kind: 'catch-up', config: answer.config });
    return false;
  }

  /** A void head counts as a missing one. */
  async #readHead(active: ClusterConfig, decisions: ConfigDecisions): Promise<StoredHead> {
    const found = await decisions.readHead();
    const known = this.#options.participant.state.decisions;
    return found.head && isVoid(found.head, active, known) ? { ...found, head: undefined } : found;
  }

  async #compare(
    active: ClusterConfig,
    decisions: ConfigDecisions,
    signal: AbortSignal,
  ): Promise<void> {
    const found = await this.#readHead(active, decisions);
    const { head } = found;
    const own = versionOf(active);
    this.#doubt.found(head?.config.version ?? 0);
    this.#isOld = head !== undefined && head.config.version > own.version;
    if (head === undefined || head.config.version < own.version) {
      const isKnownNewest = this.#unrecorded === active.meta.version;
      const peers = isKnownNewest ? [] : this.#peers(active);
      await this.#restore(active, { decisions, found, peers }, signal);
    } else if (head.config.version > own.version) {
      await this.#fetch(active, head, signal);
    } else {
      this.#unrecorded = undefined;
      this.#behind = undefined;
    }
  }

  async #fetch(active: ClusterConfig, head: ConfigHead, signal: AbortSignal): Promise<void> {
    const dead = this.#options.dead();
    const rank = ({ uuid }: Participant): number => (dead.has(uuid) ? 1 : 0);
    for (const peer of this.#peers(active).toSorted((a, b) => rank(a) - rank(b))) {
      const answer = await this.#ask(peer, signal);
      if (answer.kind !== 'config') continue;
      const { config } = answer;
      const isHead =
        sameVersion(versionOf(config), head.config) &&
        checksumSections(config.sections) === head.config.checksum;
      // A peer's config is accepted if it matches the state provider's record of the current config. A config that is
      // not older than that record is accepted too if it names another provider, because the old provider is no longer
      // updated after such a change.
      const hasMoved =
        config.meta.version >= head.config.version && changesProvider(active, config);
      if (!isHead && !hasMoved) continue;
      await this.#options.participant.request({ kind: 'catch-up', config });
      this.#isOld = false;
      this.#behind = undefined;
      const version = head.config.version;
      this.#options.logger.info({ version, peer: peer.uuid }, 'caught up with the cluster config');
      return;
    }
    this.#behind =
      `Version ${head.config.version} of the cluster config was committed, this instance has version ` +
      `${active.meta.version}, and no instance that has the newer one is reachable. Start one that has it.`;
  }

  async #restore(
    active: ClusterConfig,
    { decisions, found, peers }: LostHead,
    signal: AbortSignal,
  ): Promise<void> {
    let newest = active;
    for (const peer of peers) {
      const answer = await this.#ask(peer, signal);
      if (answer.kind === 'silent') {
        this.#behind =
          'The state provider has lost the record of the current cluster config. It is restored as soon as every instance ' +
          `has reported its version; ${nameIn(topologyOf(active))(peer.uuid)} does not respond.`;
        return;
      }
      if (answer.kind === 'config' && answer.config.meta.version > newest.meta.version) {
        newest = answer.config;
      }
    }
    const isRestored = await decisions.restoreHead(newest, found);
    this.#behind = undefined;
    const { version } = newest.meta;
    this.#options.logger.warn(
      { version, isRestored },
      'the state provider had lost the record of the current config',
    );
  }

  async #ask(
    peer: Participant,
    signal: AbortSignal,
  ): Promise<{ kind: 'config'; config: ClusterConfig } | { kind: 'none' } | { kind: 'silent' }> {
    try {
      const answer = await this.#options.call(peer, configMethods.get, {}, signal);
      return { kind: 'config', config: answer };
    } catch (error) {
      // Only CONFIG_MISSING proves that the peer has no config. Any other failure proves nothing.
      const isEmpty = error instanceof ClusterError && error.code === 'CONFIG_MISSING';
      return { kind: isEmpty ? 'none' : 'silent' };
    }
  }

  /**
   * Returns whether this instance has the lowest UUID among the enabled ones. Only that instance does shared
   * housekeeping in the state provider, such as deleting old commit decisions.
   */
  #isFirst(config: ClusterConfig): boolean {
    return enabledParticipants(topologyOf(config))[0]?.uuid === this.#options.uuid;
  }

  #isDisabled(config: ClusterConfig): boolean {
    const server = topologyOf(config).servers[this.#options.uuid];
    return typeof server === 'object' && server.disabled;
  }

  /** Returns the next few peers in UUID order, starting after this instance and continuing with each call. */
  #somePeers(active: ClusterConfig): readonly Participant[] {
    const peers = this.#peers(active);
    const before = peers.filter(({ uuid }) => uuid < this.#options.uuid).length;
    return inTurn(peers, before + PEERS_ASKED_MAX * this.#samples++, PEERS_ASKED_MAX);
  }

  #peers(active: ClusterConfig): readonly Participant[] {
    return enabledParticipants(topologyOf(active)).filter(
      (participant) => participant.uuid !== this.#options.uuid,
    );
  }
}
