/**
 * This instance's part in the two-phase commits of the cluster config. It runs the participant's state machine, one
 * request at a time, and performs that machine's disk writes, config validation and state provider calls.
 */
import type { ClusterConfig } from '../../contract/cluster-config.ts';
import type { ChangeState, Refusal } from '../../contract/two-phase.ts';
import { assert, unreachable } from '../../foundation/assert.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { ConfigStore } from '../config-store.ts';
import { versionOf } from '../core/apply-patch.ts';
import { findUnkeepable } from '../core/config-files.ts';
import type {
  ParticipantEffect,
  ParticipantEvent,
  ParticipantOutcome,
  ParticipantRequest,
  ParticipantRules,
  ParticipantState,
} from '../core/two-phase/participant-state.ts';
import {
  changeState,
  startParticipant,
  stepParticipant,
} from '../core/two-phase/two-phase-participant.ts';
import type { ConfigDecisions } from './config-decisions.ts';

export interface ConfigParticipantOptions {
  readonly self: ParticipantState['self'];
  readonly store: ConfigStore;
  readonly rules: ParticipantRules;
  readonly validate: (
    next: ClusterConfig,
    previous: ClusterConfig | undefined,
  ) => Promise<Refusal | undefined>;
  /**
   * Returns the object that reads and writes commit decisions in the state provider that `config` names, or undefined
   * if it names none.
   */
  readonly decisionsOf: (config: ClusterConfig) => ConfigDecisions | undefined;
  readonly onInstalled: (next: ClusterConfig, previous: ClusterConfig | undefined) => void;
  /** Called after each step of the state machine. */
  readonly onStep?: () => void;
  /** Called after a disk failure. The state of the disk is then unknown, so the instance must stop. */
  readonly onFailure: (error: unknown) => void;
}

type Outcome = Exclude<ParticipantEvent, ParticipantRequest>;
type WriteEffect = Extract<
  ParticipantEffect,
  { kind: 'store-lock' | 'detach-lock' | 'remember' | 'install' | 'release' }
>;

export class ConfigParticipant {
  readonly #options: ConfigParticipantOptions;
  #state: ParticipantState | undefined;
  #failure: { readonly error: unknown } | undefined;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(options: ConfigParticipantOptions) {
    this.#options = options;
  }

  async load(): Promise<void> {
    const holdings = await this.#options.store.load();
    this.#state = startParticipant(this.#options.self, holdings, this.#options.rules);
  }

  /**
   * False if this instance's config files could not be read. The instance then takes no part in config changes, and
   * only reports that error.
   */
  get isLoaded(): boolean {
    return this.#state !== undefined;
  }

  get state(): ParticipantState {
    assert(this.#state !== undefined, 'the config was loaded');
    return this.#state;
  }

  changeState(changeId: string): ChangeState {
    return changeState(this.state, changeId);
  }

  /** Runs a request through the state machine. Requests are queued, so that each ends before the next begins. */
  request(request: ParticipantRequest): Promise<ParticipantOutcome> {
    return this.betweenRequests(() => this.#run(request));
  }

  /** Runs `work` while no request runs, and so while the state and the disk agree. */
  betweenRequests<T>(work: () => Promise<T>): Promise<T> {
    const running = this.#queue.then(() => {
      this.#requireDisk();
      return work();
    });
    // Only this request's caller sees its failure. The next request runs regardless.
    this.#queue = running.catch(() => undefined);
    return running;
  }

  /** Waits for the queued requests, and throws if one has left the state of the disk unknown. */
  async settled(): Promise<void> {
    await this.#queue;
    this.#requireDisk();
  }

  #requireDisk(): void {
    if (this.#failure !== undefined) {
      throw new ClusterError('STORAGE_FAILED', { cause: this.#failure.error });
    }
  }

  async #run(request: ParticipantRequest): Promise<ParticipantOutcome> {
    let event: ParticipantEvent = request;
    for (;;) {
      const before = this.state.active;
      const { state, effect } = stepParticipant(this.state, event);
      this.#state = state;
      this.#options.onStep?.();
      const { active } = state;
      // `#state` must be updated before `onInstalled` is called, because that listener reads the active config back
      // from this participant.
      if (active !== undefined && active !== before) this.#options.onInstalled(active, before);
      if (effect.kind === 'done') return effect.outcome;
      event = await this.#performOrForget(effect);
    }
  }

  /** Performs an effect. If it throws, the current task is cleared, so that the next request finds the machine idle. */
  async #performOrForget(effect: Exclude<ParticipantEffect, { kind: 'done' }>): Promise<Outcome> {
    try {
      return await this.#perform(effect);
    } catch (error) {
      this.#state = { ...this.state, task: undefined };
      throw error;
    }
  }

  async #perform(effect: Exclude<ParticipantEffect, { kind: 'done' }>): Promise<Outcome> {
    switch (effect.kind) {
      case 'validate':
        return { kind: 'validated', refusal: await this.validate(effect.next, effect.previous) };
      case 'read-decision':
        return this.#decisions(effect.changeId).read(effect.changeId);
      case 'decide':
        return this.#decide(effect);
      case 'store-lock':
      case 'detach-lock':
      case 'remember':
      case 'install':
      case 'release':
        return this.#write(effect);
      default:
        return unreachable(effect);
    }
  }

  async #decide(effect: Extract<ParticipantEffect, { kind: 'decide' }>): Promise<Outcome> {
    const { lock, active } = this.state;
    const isLocked = lock?.change.changeId === effect.changeId;
    return this.#decisions(effect.changeId).decide({
      ...effect,
      base: isLocked ? lock.change.base : versionOf(active),
      next: isLocked ? lock.next : undefined,
    });
  }

  async #write(effect: WriteEffect): Promise<Outcome> {
    try {
      return await this.#store(effect);
    } catch (error) {
      // A failed write is never retried. The instance stops, and reads its disk again at the next start.
      this.#failure = { error };
      this.#options.onFailure(error);
      throw new ClusterError('STORAGE_FAILED', { cause: error });
    }
  }

  async #store(effect: WriteEffect): Promise<Outcome> {
    const { store } = this.#options;
    switch (effect.kind) {
      case 'store-lock':
        await store.storeLock(effect.lock);
        return { kind: 'lock-stored' };
      case 'detach-lock':
        await store.detachLock(effect.lock);
        return { kind: 'lock-stored' };
      case 'remember':
        await store.storeDecisions(effect.decisions);
        return { kind: 'remembered' };
      case 'install':
        if (effect.from === 'lock') await store.installLock(effect.config);
        else await store.installFetched(effect.config);
        return { kind: 'installed' };
      case 'release':
        await store.releaseLock();
        return { kind: 'released' };
      default:
        return unreachable(effect);
    }
  }

  /**
   * Validates a proposed config without taking the config lock or storing anything. Returns a refusal if the config is
   * invalid.
   */
  async validate(
    next: ClusterConfig,
    previous: ClusterConfig | undefined,
  ): Promise<Refusal | undefined> {
    try {
      return refuseUnkeepable(next, previous) ?? (await this.#options.validate(next, previous));
    } catch (error) {
      // A role that throws rejects the config, and its message goes to the change's author.
      const reason = error instanceof Error ? error.message : String(error);
      return { code: 'CONFIG_INVALID', message: `The config could not be validated: ${reason}` };
    }
  }

  /**
   * Returns the object that reads and writes a change's commit decision in the state provider. If the change is
   * prepared on this instance, the provider is taken from the change's new config, because this instance's active
   * config may be too old to name the current provider.
   */
  #decisions(changeId: string): ConfigDecisions {
    const { lock, active } = this.state;
    const config = lock?.change.changeId === changeId ? lock.next : (active ?? lock?.next);
    const decisions = config === undefined ? undefined : this.#options.decisionsOf(config);
    assert(
      decisions !== undefined,
      'a change that the state provider decides must name the provider',
    );
    return decisions;
  }
}

/** Rejects a config that could not be read back from disk, because it would prevent every instance from restarting. */
function refuseUnkeepable(next: ClusterConfig, previous?: ClusterConfig): Refusal | undefined {
  const name = findUnkeepable(next, previous);
  if (name === undefined) return undefined;
  return {
    code: 'CONFIG_INVALID',
    field: `sections.${name}`,
    message:
      `Section "${name}" cannot be stored in a file: it contains a string that UTF-8 or YAML cannot ` +
      'represent, such as an unpaired surrogate or a byte order mark. Remove it.',
  };
}
