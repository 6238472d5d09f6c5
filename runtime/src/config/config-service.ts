/**
 * Holds this instance's copy of the cluster config, changes it, and keeps it in step with the other instances. A change
 * is a two-phase commit, so it takes effect on all participating instances or on none. With a state provider, it leaves
 * out the instances that are down.
 *
 * Each change is driven by its coordinator (an instance or the Kubernetes operator), which calls the `handlers()` of
 * every participant. A prepared change holds this instance's config lock until the change is committed or aborted. Two
 * background loops work without a coordinator: the resolver finishes a prepared change whose coordinator has vanished,
 * and the catch-up loop fetches a config that was committed without this instance. If the state provider or a peer does
 * not respond, both loops try again later instead of guessing the outcome.
 */

import type {
  ClusterConfig,
  ConfigVersion,
  Sections,
  StateProviderConfig,
} from '../contract/cluster-config.ts';
import type { RaisedIssue } from '../contract/issues/issue-codes.ts';
import { parseBody } from '../contract/parsing/parse-body.ts';
import {
  type Change,
  type ChangeState,
  type ConfigPatch,
  configPatchSchema,
  type PrepareAnswer,
  type PrepareRequest,
  type Refusal,
} from '../contract/two-phase.ts';
import { Condition } from '../foundation/async/condition.ts';
import type { TaskRegistry } from '../foundation/async/task-registry.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError, isErrorCode } from '../foundation/errors.ts';
import type { Logger } from '../foundation/logger.ts';
import type { Random } from '../foundation/random.ts';
import { callOwn, callPeer, type PeerRequest, serve } from '../net/peer-method.ts';
import type { InternalHandlers, Peers } from '../net/peers.ts';
import type { StateProvider } from '../state-provider/state-provider.ts';
import { isProviderTrouble } from '../state-provider/stored-records.ts';
import type { Disk } from '../storage/disk.ts';
import type { AskPeers, ConfigRepair } from './config-repair.ts';
import { ConfigStore } from './config-store.ts';
import { patchSections, patchTo, sameVersion, versionOf } from './core/apply-patch.ts';
import { type PlannedChange, planChange } from './core/plan-change.ts';
import { changesProvider } from './core/provider-change.ts';
import {
  enabledParticipants,
  stateProviderOf,
  timeoutScaleOf,
  topologyOf,
} from './core/read-sections.ts';
import { nameIn, replaceUuids } from './core/topology/names.ts';
import { refusalOfIssues, validateConfig } from './core/topology/validate-config.ts';
import type { KnownDecision } from './core/two-phase/decisions.ts';
import type { Absence } from './core/two-phase/find-needs.ts';
import {
  type Lock,
  type ParticipantOutcome,
  type ParticipantRules,
  SAFE_RULES,
} from './core/two-phase/participant-state.ts';
import { baseOf } from './core/two-phase/plan-prepare.ts';
import { noteLeftOut } from './left-out.ts';
import { configMethods } from './peer-methods.ts';
import { checkNewProvider } from './two-phase/check-new-provider.ts';
import { ConfigCatchUp } from './two-phase/config-catch-up.ts';
import {
  awaitInstalled,
  type CoordinatorOptions,
  findAbsent,
  findSilent,
  runTwoPhase,
  tellLeftOut,
} from './two-phase/config-coordinator.ts';
import { ConfigDecisions } from './two-phase/config-decisions.ts';
import { ConfigParticipant } from './two-phase/config-participant.ts';
import { type CallParticipant, ConfigResolver } from './two-phase/config-resolver.ts';

export interface ConfigHooks {
  /** Returns a refusal if the instance's state does not allow it to take part in a change. */
  mayPrepare(): Refusal | undefined;
  /** Lets the roles validate the new config. Throwing also rejects it. */
  validate(next: ClusterConfig, previous: ClusterConfig | undefined): Promise<Refusal | undefined>;
  /**
   * Applies a newly committed config, which is already stored as the active one. Calls come in commit order, and one
   * may begin while the previous call is still running. The response to the commit does not wait for this call.
   */
  onCommitted(next: ClusterConfig, previous: ClusterConfig | undefined): Promise<void>;
  openProvider(config: StateProviderConfig): StateProvider;
  /**
   * Runs the roles' `onPatch` hooks, which may modify the patch, and returns the patch to commit. Rejects if a hook
   * refuses the patch.
   */
  amend?(patch: ConfigPatch, active: ClusterConfig): Promise<ConfigPatch>;
  /** Adds what a new cluster gets by itself to the sections of its first config. */
  completeFirst?(sections: Sections): Sections;
  /** Checks a config change before this instance starts to coordinate it, and rejects to prevent the change. */
  review?(change: ProposedChange): Promise<void>;
  /**
   * Returns the instances that gossip considers dead, by UUID. Each value says for how many more milliseconds a config
   * change that needs the instance should wait for it to come back.
   */
  downInstances?(): ReadonlyMap<string, number>;
  /** Returns a refusal if a change needs one of the instances that it would leave out. */
  refuseAbsence?(absence: Absence): Promise<Refusal | undefined>;
  /** Returns the application's roles, so that validation can reject unknown ones. */
  knownRoles?(): readonly string[];
  storesBuckets?(roles: readonly string[]): boolean;
}

export interface ConfigTimings {
  readonly prepareTimeoutMs: number;
  readonly finishTimeoutMs: number;
  readonly callTimeoutMs: number;
  readonly providerTimeoutMs: number;
  /** How long a prepared change may go without a message from its coordinator before this instance resolves it. */
  readonly resolveAfterMs: number;
  readonly catchUpEveryMs: number;
}

export const CONFIG_TIMINGS: ConfigTimings = {
  prepareTimeoutMs: 10_000,
  finishTimeoutMs: 10_000,
  callTimeoutMs: 3000,
  providerTimeoutMs: 2000,
  resolveAfterMs: 15_000,
  catchUpEveryMs: 30_000,
};

const LOCK_POLL_MS = 100;

export interface ConfigServiceOptions {
  readonly uuid: string;
  readonly clusterUuid: string;
  readonly disk: Disk;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Runs the background loops and outgoing messages. Close it before the disk and the peers. */
  readonly tasks: TaskRegistry;
  readonly hooks: ConfigHooks;
  /** Default: damaged files are not repaired. */
  readonly repair?: ConfigRepair;
  readonly timings?: ConfigTimings;
  /** The safety rules of the two-phase commit. Only simulations override them, to break one on purpose. */
  readonly rules?: ParticipantRules;
}

export interface PatchOptions {
  readonly author: string;
  readonly message: string;
  /** The config on which the patch is based. Default: the active config. */
  readonly base?: ConfigVersion;
  /** The UUIDs of instances that are known to be down, and may be left out of the commit. */
  readonly missing?: readonly string[];
  /** Lets the participants decide a repair, because the state provider is unavailable. */
  readonly withoutProvider?: boolean;
  /**
   * Throws if the author is not allowed to make this change. `after` holds only the author's own changes, without those
   * that the roles' `onPatch` hooks add.
   */
  readonly authorize?: ((before: Sections, after: Sections) => void) | undefined;
  /** Allows changing settings that the Kubernetes manifest declares. The operator and repairs set this. */
  readonly overridesOperator?: boolean | undefined;
  /** Allows removing a drained storage that still has unsharded rows or merge conflicts. */
  readonly acceptsDataLoss?: boolean | undefined;
}

type Overrides = Pick<PatchOptions, 'overridesOperator' | 'acceptsDataLoss'>;

export interface ProposedChange extends Overrides {
  readonly before: Sections;
  /** The proposed sections, which have not been validated yet. */
  readonly after: Sections;
}

export interface PatchResult {
  readonly config: ConfigVersion;
  /** The UUIDs of participants that have not acknowledged the commit yet. They finish it on their own. */
  readonly lagging: readonly string[];
}

export class ConfigService {
  readonly #options: ConfigServiceOptions;
  readonly #timings: ConfigTimings;
  readonly #store: ConfigStore;
  readonly #participant: ConfigParticipant;
  readonly #resolver: ConfigResolver;
  readonly #catchUp: ConfigCatchUp;
  readonly #providers = new Map<string, StateProvider>();
  readonly #handlers: InternalHandlers;
  #applied: Promise<void> = Promise.resolve();
  #isPatching = false;
  /**
   * Resolves to true if this instance's active config was the newest committed one at the time of the call. False means
   * that a newer config exists or may exist.
   */
  readonly isNewest = (): Promise<boolean> => this.#catchUp.isNewest();
  readonly isUnchallenged = (): Promise<boolean> => this.#catchUp.isUnchallenged();
  /**
   * Returns undefined if logins may be checked against the active config. Otherwise this instance may have missed a
   * change, and the promise resolves when it has looked. It rejects with NOT_READY if it cannot fetch what it has missed.
   */
  readonly confirm = (): Promise<void> | undefined =>
    this.#participant.isLoaded ? this.#catchUp.confirm(this.#options.tasks.signal) : undefined;

  constructor(options: ConfigServiceOptions) {
    this.#options = options;
    this.#timings = options.timings ?? CONFIG_TIMINGS;
    this.#store = new ConfigStore(options.disk);
    const changes = new Condition(options.clock);
    this.#participant = new ConfigParticipant({
      self: { uuid: options.uuid, clusterUuid: options.clusterUuid },
      store: this.#store,
      rules: options.rules ?? SAFE_RULES,
      validate: (next, previous) => this.#validate(next, previous),
      decisionsOf: (config) => this.#decisionsOf(config),
      onStep: () => changes.notify(),
      onInstalled: (next, previous) => this.#apply(next, previous),
      onFailure: (error) => options.tasks.run('store the config', () => fail(error)),
    });
    const { clock, random, logger } = options;
    const call = this.#call;
    const common = { uuid: options.uuid, participant: this.#participant, clock, logger, call };
    this.#resolver = new ConfigResolver({
      ...common,
      changes,
      random,
      afterMs: this.#timings.resolveAfterMs,
    });
    this.#catchUp = new ConfigCatchUp({
      ...common,
      changes,
      everyMs: this.#timings.catchUpEveryMs,
      dead: () => options.hooks.downInstances?.() ?? new Map(),
      decisionsOf: (config) => this.#decisionsOf(config),
    });
    this.#handlers = new Map([
      serve(
        configMethods.prepare,
        this.#ifLoaded((request) => this.#onPrepare(request)),
      ),
      serve(
        configMethods.commit,
        this.#ifLoaded((request) => this.#onFinish('commit', request)),
      ),
      serve(
        configMethods.abort,
        this.#ifLoaded((request) => this.#onFinish('abort', request)),
      ),
      serve(
        configMethods.state,
        this.#ifLoaded((request) => this.#onState(request)),
      ),
      serve(configMethods.get, () => this.#onGet()),
    ]);
  }

  /** Loads the config from disk and starts the loops. The caller is responsible for applying the active config. */
  async open(askPeers?: AskPeers): Promise<void> {
    await this.#options.repair?.recover(askPeers);
    await this.#participant.load();
    // The outcome of a change that was prepared before the restart has probably been announced in the meantime.
    if (this.lock !== undefined) this.#resolver.lookSoon(this.lock.change.changeId);
    this.#options.tasks.run('resolve config locks', (signal) => this.#resolver.run(signal));
    this.#options.tasks.run('catch up with the config', (signal) => this.#catchUp.run(signal));
    this.#options.tasks.run('notice an absence', (signal) => this.#catchUp.watch(signal));
  }

  /** Rewrites the config files that no longer match what is in memory. */
  async checkFiles(): Promise<void> {
    const participant = this.#participant;
    if (participant.isLoaded)
      await participant.betweenRequests(async () =>
        this.#options.repair?.restore(participant.state),
      );
  }

  /** Closes the state provider clients. It must be called after the task registry has been closed. */
  async close(): Promise<void> {
    for (const provider of this.#providers.values()) await provider.close();
    this.#providers.clear();
  }

  get active(): ClusterConfig | undefined {
    return this.#participant.isLoaded ? this.#participant.state.active : undefined;
  }

  /** True if this instance may have missed a config change. It could, for example, be disabled without knowing it. */
  get mayBeOld(): boolean {
    return this.#participant.isLoaded && this.#catchUp.mayBeOld;
  }

  get lock(): Lock | undefined {
    return this.#participant.isLoaded ? this.#participant.state.lock : undefined;
  }

  /** The outcomes of the most recent changes that this instance knows of, oldest first. */
  get decisions(): readonly KnownDecision[] {
    return this.#participant.state.decisions;
  }

  handlers(): InternalHandlers {
    return this.#handlers;
  }

  /** Returns the most recent configs with their author, time and message, newest first. */
  history(): Promise<readonly ClusterConfig[]> {
    return this.#store.history();
  }

  /** Resolves when every config committed so far has been applied, and rejects if `onCommitted` failed. */
  applied(): Promise<void> {
    return this.#applied;
  }

  issues(): readonly RaisedIssue[] {
    // If the config files could not be loaded, no issue is added, because the instance's error state already says so.
    if (!this.#participant.isLoaded) return [];
    return [...this.#resolver.issues(), ...this.#catchUp.issues()];
  }

  /**
   * Commits or aborts the config change that is prepared on this instance, without waiting for the `stopped` instances
   * to respond. Repair commands use this.
   */
  async settleWithout(stopped: readonly string[]): Promise<'committed' | 'aborted' | null> {
    const { lock } = this;
    const outcome = await this.#resolver.settleWithout(stopped, this.#options.tasks.signal);
    if (lock === undefined || outcome !== 'committed') return outcome;
    const participants = lock.change.participants.filter(({ uuid }) => !stopped.includes(uuid));
    await awaitInstalled({ ...lock.change, participants }, this.#coordinator);
    return outcome;
  }

  /** Resolves to true if the config names a state provider, and this instance cannot read it. */
  async lacksProvider(): Promise<boolean> {
    try {
      await this.#catchUp.isUnchallenged();
      return false;
    } catch (error) {
      if (!isProviderTrouble(error)) throw error;
      return true;
    }
  }

  /** Changes the config on all participants or on none. Throws a `ClusterError` that explains a failure. */
  async patch(patch: ConfigPatch, options: PatchOptions): Promise<PatchResult> {
    if (this.#isPatching) {
      throw new ClusterError('CONFIG_LOCKED', {
        message:
          'This instance is coordinating another config change. Try again when it has finished.',
      });
    }
    this.#isPatching = true;
    try {
      return await this.#change(parseBody(configPatchSchema, patch), options);
    } finally {
      this.#isPatching = false;
    }
  }

  /** Returns the request that `patch` would send to the instances, without changing anything. */
  async plan(patch: ConfigPatch, options: PatchOptions): Promise<PrepareRequest | undefined> {
    const before = this.active;
    const wanted = parseBody(configPatchSchema, patch);
    const planned = this.#plan(before, await this.#admit(wanted, before, options), options);
    if (planned.kind === 'refused') throw toError(planned.refusal);
    return planned.kind === 'change' ? planned.request : undefined;
  }

  /**
   * Validates `next` as this instance would during a config change, and throws if it would be rejected. It does not
   * take the config lock.
   */
  async check(next: ClusterConfig): Promise<void> {
    if (!this.#participant.isLoaded) throw new ClusterError('STATE_FORBIDS');
    const refusal = await this.#participant.validate(next, this.active);
    if (refusal !== undefined) throw toError(refusal);
  }

  /**
   * Installs `committed` if it is newer than the active config, and then applies the active config again. If a change
   * is still prepared on this instance, it is first committed or aborted. It cannot simply be dropped, because other
   * instances may have committed it.
   */
  async reapply(committed: ClusterConfig): Promise<void> {
    if (this.active === undefined) throw new ClusterError('CONFIG_MISSING');
    const { clock, tasks } = this.#options;
    const endMs = clock.monotonicMs() + this.#timings.prepareTimeoutMs;
    const held = this.lock?.change.changeId;
    if (held !== undefined) this.#resolver.lookSoon(held);
    while (held !== undefined && this.lock?.change.changeId === held) {
      if (clock.monotonicMs() > endMs) throw new ClusterError('CONFIG_LOCKED');
      await clock.sleep(LOCK_POLL_MS, tasks.signal);
    }
    await this.#participant.request({ kind: 'catch-up', config: committed });
    this.#catchUp.lookSoon();
    this.#apply(this.active, this.active);
  }

  /**
   * Authorizes a patch, runs the hooks that amend and review it, and returns the patch to commit. A patch that is
   * malformed or based on an outdated config is returned unchanged, because `planChange` rejects it afterwards.
   */
  async #admit(
    wanted: ConfigPatch,
    active: ClusterConfig | undefined,
    { authorize, overridesOperator, acceptsDataLoss, base = versionOf(active) }: PatchOptions,
  ): Promise<ConfigPatch> {
    const before = active?.sections ?? {};
    const asked = patchSections(before, wanted);
    if (asked.kind === 'refused' || !sameVersion(base, versionOf(active))) return wanted;
    authorize?.(before, asked.sections);
    if (active !== undefined)
      return this.#amendAndReview(wanted, active, { overridesOperator, acceptsDataLoss });
    const completed = this.#options.hooks.completeFirst?.(asked.sections) ?? asked.sections;
    return completed === asked.sections ? wanted : patchTo(before, completed);
  }

  async #amendAndReview(
    wanted: ConfigPatch,
    active: ClusterConfig,
    overrides: Overrides,
  ): Promise<ConfigPatch> {
    const { hooks } = this.#options;
    const before = active.sections;
    const patch = (await hooks.amend?.(wanted, active)) ?? wanted;
    const amended = patchSections(before, patch);
    if (amended.kind === 'patched')
      await hooks.review?.({ before, after: amended.sections, ...overrides });
    return patch;
  }

  #plan(
    active: ClusterConfig | undefined,
    patch: ConfigPatch,
    options: PatchOptions,
  ): PlannedChange {
    const { clock, random, uuid, clusterUuid, hooks } = this.#options;
    return planChange({
      ...options,
      missing: options.missing ?? [],
      patch,
      clusterUuid,
      active,
      time: new Date(clock.wallMs()).toISOString(),
      coordinator: uuid,
      self: uuid,
      attempt: random.uuid(),
      storesBuckets: hooks.storesBuckets?.bind(hooks),
    });
  }

  async #change(wanted: ConfigPatch, options: PatchOptions): Promise<PatchResult> {
    const { logger } = this.#options;
    const before = this.active;
    const patch = await this.#admit(wanted, before, options);
    const given = options.missing ?? [];
    const plan = (down: readonly string[]): PlannedChange =>
      this.#plan(before, patch, { ...options, missing: [...given, ...down] });
    const coordinator = this.#coordinator;
    for (let planned = await this.#choose(before, plan), isFirst = true; ; isFirst = false) {
      if (planned.kind === 'refused') throw toNamedError(planned.refusal, before);
      if (planned.kind === 'unchanged') return this.#confirmUnchanged(patch, options);
      const { request } = planned;
      const { changeId, participants } = request.change;
      const outcome = await runTwoPhase(request, coordinator);
      if (outcome.phase === 'committed') {
        const { lagging } = outcome;
        const topology = topologyOf(request.full);
        const leftOut = [...absentFrom(request), ...lagging].map(
          nameIn(topology, topologyOf(before)),
        );
        const { version } = request.result;
        logger.info({ changeId, version, lagging, leftOut }, 'a config change was committed');
        noteLeftOut(leftOut);
        tellLeftOut(enabledParticipants(topologyOf(before)), request.change, coordinator);
        return { config: request.result, lagging };
      }
      const { phase, refusal } = outcome;
      logger.warn({ changeId, phase, refusal }, 'a config change failed');
      if (refusal.code === 'CONFIG_STALE_BASE') this.#catchUp.lookSoon();
      // A participant may have gone down after its ping. The change is then made once more, without it.
      const mayRepeat =
        isFirst && refusal.code === 'CONFIG_ABORTED' && request.change.authority === 'provider';
      if (mayRepeat) planned = await this.#choose(before, plan);
      if (
        planned.kind !== 'change' ||
        planned.request.change.participants.length >= participants.length
      )
        throw toNamedError(refusal, before);
    }
  }

  /**
   * Plans a change without the instances that are down. They are found before any instance is locked, because a change
   * that needs one would otherwise fail only at its deadline, and without a provider would stay locked until it returns.
   */
  async #choose(
    before: ClusterConfig | undefined,
    plan: (down: readonly string[]) => PlannedChange,
  ): Promise<PlannedChange> {
    const { uuid, hooks } = this.#options;
    const withAll = plan([]);
    if (withAll.kind !== 'change') return withAll;
    const without = async (down: readonly string[]): Promise<PlannedChange> => {
      if (down.length === 0) return withAll;
      const planned = plan(down);
      if (planned.kind !== 'change') return planned;
      const refusal = await hooks.refuseAbsence?.({
        before: before?.sections ?? {},
        after: planned.request.full?.sections ?? {},
        absent: absentFrom(planned.request),
      });
      return refusal === undefined ? planned : { kind: 'refused', refusal };
    };
    const { change } = withAll.request;
    const dead = hooks.downInstances?.() ?? new Map<string, number>();
    const among = (isAsked: (uuid: string) => boolean): Change => ({
      ...change,
      participants: change.participants.filter((one) => isAsked(one.uuid)),
    });
    // An instance that the change needs gets time to come back from a restart.
    const silentOf = (isAsked: (uuid: string) => boolean): Promise<readonly string[]> =>
      findSilent(
        among(isAsked),
        (one) => dead.get(one) ?? this.#timings.prepareTimeoutMs,
        this.#coordinator,
      );
    if (change.authority === 'participants') {
      const refused = await without(await silentOf((one) => dead.has(one)));
      if (refused.kind === 'refused') return refused;
      // Mistaking a slow instance for a lost one is costly here: a change that expels it can replace it as leader.
      const patienceMs = (): number => this.#timings.prepareTimeoutMs;
      return without(await findSilent(change, patienceMs, this.#coordinator));
    }
    const { servers } = topologyOf(before);
    const members = among((one) => one !== uuid && Object.hasOwn(servers, one));
    const absent = await findAbsent(members, dead, this.#coordinator);
    const planned = await without(absent);
    if (planned.kind !== 'refused') return planned;
    return without(await silentOf((one) => absent.includes(one)));
  }

  /** Checks that a patch which changes nothing here would not change a newer config that this instance has missed. */
  async #confirmUnchanged(patch: ConfigPatch, options: PatchOptions): Promise<PatchResult> {
    const isCurrent = await this.#catchUp.refresh(this.#options.tasks.signal);
    const planned = this.#plan(this.active, patch, { ...options, base: versionOf(this.active) });
    if (isCurrent && planned.kind === 'unchanged')
      return { config: versionOf(planned.config), lagging: [] };
    throw new ClusterError('CONFIG_STALE_BASE', {
      message: 'This instance had missed a config change. Try again in a few seconds.',
    });
  }

  get #coordinator(): CoordinatorOptions {
    const { clock, tasks } = this.#options;
    return { clock, tasks, call: this.#call, ...this.#timings };
  }

  /** Calls a participant. A call to this instance goes straight to its handlers, so the response cannot be lost. */
  readonly #call: CallParticipant = (to, method, body, signal) => {
    if (to.uuid === this.#options.uuid) return callOwn(this.#handlers, method, body);
    const { callTimeoutMs: timeoutMs } = this.#timings;
    return callPeer(this.#options.peers, to.httpUri, method, body, { timeoutMs, signal });
  };

  /** Wraps a handler so that it responds with an error if this instance could not load its config. */
  #ifLoaded<Request, Result>(
    handler: (request: Request) => Promise<Result>,
  ): (request: Request) => Promise<Result> {
    return async (request) => {
      if (this.#participant.isLoaded) return handler(request);
      const refusal = this.#options.hooks.mayPrepare();
      throw refusal === undefined ? new ClusterError('STATE_FORBIDS') : toError(refusal);
    };
  }

  async #onPrepare(request: PeerRequest<typeof configMethods.prepare>): Promise<PrepareAnswer> {
    this.#resolver.heard(request.change.changeId);
    await this.#resolver.makeWayFor(request.change, this.#options.tasks.signal);
    const outcome = await this.#participant.request({ kind: 'prepare', request });
    if (outcome.kind === 'prepare-answer') return outcome.answer;
    throw this.#undecided(outcome);
  }

  async #onFinish(
    kind: 'commit' | 'abort',
    request: PeerRequest<typeof configMethods.commit>,
  ): Promise<ChangeState> {
    const { changeId } = request;
    this.#resolver.heard(changeId);
    const outcome = await this.#participant.request({ kind, ...request });
    if (outcome.kind !== 'state') {
      // The provider has failed, but another participant knows the outcome if this is not the first `commit`.
      if (kind === 'commit') this.#resolver.askSoon();
      this.#catchUp.lookSoon();
      throw this.#undecided(outcome);
    }
    if (outcome.look) {
      this.#resolver.lookSoon(changeId);
      this.#catchUp.lookSoon();
      if (outcome.state.state === 'committed') this.#catchUp.noteMissedChange();
    }
    return outcome.state;
  }

  async #onState(request: PeerRequest<typeof configMethods.state>): Promise<ChangeState> {
    const { uuid } = this.#options;
    const { changeId, of = uuid } = request;
    if (of === uuid) {
      const isUnready = request.of !== undefined && this.#options.hooks.mayPrepare() !== undefined;
      return { ...this.#participant.changeState(changeId), ...(isUnready && { isUnready }) };
    }
    const nameOf = nameIn(topologyOf(this.active));
    const message = `The request is for instance ${nameOf(of)}, but ${nameOf(uuid)} is running at its address.`;
    throw new ClusterError('REQUEST_INVALID', { message, field: 'of' });
  }

  async #onGet(): Promise<ClusterConfig> {
    // The caller may be restoring the head, and must not miss a commit that this instance is still installing.
    if (this.lock !== undefined) await this.#participant.settled();
    if (this.active === undefined) throw new ClusterError('CONFIG_MISSING');
    return this.active;
  }

  #undecided(outcome: ParticipantOutcome): ClusterError {
    const reason = outcome.kind === 'failed' ? outcome.reason : 'unexpected outcome';
    return new ClusterError('PROVIDER_UNAVAILABLE', { message: `Nothing was decided: ${reason}.` });
  }

  async #validate(
    next: ClusterConfig,
    previous: ClusterConfig | undefined,
  ): Promise<Refusal | undefined> {
    const { hooks, uuid } = this.#options;
    const issues = validateConfig(next.sections, {
      previous: baseOf(previous, next),
      knownRoles: hooks.knownRoles?.(),
      storesBuckets: hooks.storesBuckets?.bind(hooks),
      // `self` names an instance that the new config must contain. That is required only of a joining instance, which
      // has no previous config. An existing instance must be able to accept the change that expels it.
      self: previous === undefined ? uuid : undefined,
      judge: uuid,
    });
    return (
      hooks.mayPrepare() ??
      refusalOfIssues(issues) ??
      (changesProvider(baseOf(previous, next), next)
        ? await this.#checkProvider(next)
        : undefined) ??
      (await hooks.validate(next, previous))
    );
  }

  async #checkProvider(next: ClusterConfig): Promise<Refusal | undefined> {
    const { hooks, clusterUuid } = this.#options;
    const wanted = stateProviderOf(next);
    if (wanted === undefined) return undefined;
    const provider = hooks.openProvider(wanted);
    try {
      const timeoutMs = this.#timings.providerTimeoutMs;
      return await checkNewProvider(provider, { clusterUuid, timeoutMs });
    } finally {
      await provider.close();
    }
  }

  async #leaveProvider(previous: ClusterConfig, next: ClusterConfig): Promise<void> {
    if (baseOf(previous, next) !== undefined)
      await this.#catchUp.recordProviderChange(previous, next);
    const inUse = JSON.stringify(stateProviderOf(this.active));
    for (const [key, provider] of [...this.#providers]) {
      if (key === inUse) continue;
      this.#providers.delete(key);
      await provider.close();
    }
  }

  #decisionsOf(config: ClusterConfig): ConfigDecisions | undefined {
    const wanted = stateProviderOf(config);
    if (wanted === undefined) return undefined;
    const key = JSON.stringify(wanted);
    const provider = this.#providers.get(key) ?? this.#options.hooks.openProvider(wanted);
    this.#providers.set(key, provider);
    const timeoutMs = this.#timings.providerTimeoutMs * timeoutScaleOf(config);
    return new ConfigDecisions(provider, { by: this.#options.uuid, timeoutMs });
  }

  #apply(next: ClusterConfig, previous: ClusterConfig | undefined): void {
    if (previous !== undefined && changesProvider(previous, next)) {
      this.#options.tasks.run('change the state provider', () =>
        this.#leaveProvider(previous, next),
      );
    }
    const one = Promise.resolve().then(() => this.#options.hooks.onCommitted(next, previous));
    const all = Promise.all([this.#applied, one]).then(() => undefined);
    this.#applied = all;
    this.#options.tasks.run('apply the config', () => all);
  }
}

/** Returns the UUIDs of the instances that are enabled in a change's new config, but take no part in the change. */
function absentFrom({ change, full }: PrepareRequest): readonly string[] {
  return enabledParticipants(topologyOf(full))
    .map(({ uuid }) => uuid)
    .filter((uuid) => !change.participants.some((one) => one.uuid === uuid));
}

function toError(refusal: Refusal): ClusterError {
  const code = isErrorCode(refusal.code) ? refusal.code : 'CONFIG_INVALID';
  const { message, field } = refusal;
  return new ClusterError(code, field === undefined ? { message } : { message, field });
}

async function fail(error: unknown): Promise<never> {
  throw error;
}

/**
 * Converts a refusal to an error. In a `CONFIG_ABORTED` message, instance UUIDs are replaced with names. Such a message
 * arrives here with UUIDs if a peer wrote it, or if the change had no topology in which to look up names.
 */
function toNamedError(refusal: Refusal, config: ClusterConfig | undefined): ClusterError {
  if (refusal.code !== 'CONFIG_ABORTED') return toError(refusal);
  return toError({
    ...refusal,
    message: replaceUuids(refusal.message, nameIn(topologyOf(config))),
  });
}
