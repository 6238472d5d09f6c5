/**
 * Commits or aborts a change of the cluster config that this instance has prepared, but whose coordinator is gone.
 * Until then, the change holds this instance's config lock and blocks all other changes. The resolver acts once the
 * coordinator has been silent for a while, or within a second of a call to `lookSoon`.
 *
 * With a state provider, the resolver stores the decision `abort` there unless a decision already exists, and then
 * follows whichever is stored. Without a state provider, it asks all participants for the state of the change. A
 * participant that has never seen the change is told to refuse it permanently, which makes the outcome an abort.
 *
 * While the state provider is unavailable, the resolver follows a participant that knows the outcome. It detaches the
 * change from the provider only for a repair, or for a change that leaves the provider (`core/two-phase/decisions.ts`).
 */

import { type RaisedIssue, raise } from '../../contract/issues/issue-codes.ts';
import type { Change, ChangeState, Participant } from '../../contract/two-phase.ts';
import type { Condition } from '../../foundation/async/condition.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Logger } from '../../foundation/logger.ts';
import type { Random } from '../../foundation/random.ts';
import type { PeerInput, PeerMethod, PeerReply } from '../../net/peer-method.ts';
import { enabledParticipants, topologyOf } from '../core/read-sections.ts';
import { disableCommand, type NameOf, nameIn } from '../core/topology/names.ts';
import { REPAIR_AUTHOR } from '../core/two-phase/decide-participants.ts';
import { awaitsProvider, findOutcome, type ParticipantView } from '../core/two-phase/decisions.ts';
import { extraTimeMs } from '../core/two-phase/extra-time.ts';
import type { Lock, ParticipantOutcome } from '../core/two-phase/participant-state.ts';
import { finishRequestOf } from '../core/two-phase/two-phase.ts';
import { configMethods } from '../peer-methods.ts';
import type { ConfigParticipant } from './config-participant.ts';

export type CallParticipant = <M extends PeerMethod>(
  to: Participant,
  method: M,
  body: PeerInput<M>,
  signal: AbortSignal,
) => Promise<PeerReply<M>>;

export interface ConfigResolverOptions {
  readonly uuid: string;
  readonly participant: Pick<ConfigParticipant, 'state' | 'request'>;
  /** Notified after the participant's state has changed. */
  readonly changes: Condition;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly call: CallParticipant;
  readonly afterMs: number;
}

/** What one attempt to settle a change may do beyond asking. */
interface Means {
  /** Whether participants may be told to refuse the change, or to detach it from the state provider. */
  readonly mayDetach: boolean;
  /** The UUIDs of the instances that an administrator has declared stopped. */
  readonly stopped: readonly string[];
}

const ONLY_ASK: Means = { mayDetach: false, stopped: [] };
const LOOK_EVERY_MS = 1000;
/**
 * The delay before the resolver tries again to commit or abort a prepared change. It is long because the participant
 * that did not respond may be down for hours.
 */
const AGAIN_AFTER_MS = 5000;

export class ConfigResolver {
  readonly #options: ConfigResolverOptions;
  #changeId = '';
  #heardMs = 0;
  #waitMs = 0;
  /** Why the last attempt could neither commit nor abort the prepared change. */
  #stuck: string | undefined;
  /** The UUIDs of the participants that did not respond to that attempt. */
  #silent: readonly string[] = [];
  #soon = false;
  #asksSoon = false;
  #makingWay: Promise<unknown> | undefined;

  constructor(options: ConfigResolverOptions) {
    this.#options = options;
  }

  /**
   * Records that a coordinator is still working on the change, so that this instance waits longer before it commits or
   * aborts the change by itself.
   */
  heard(changeId: string): void {
    const { clock, random, afterMs, participant } = this.#options;
    // While one change holds the config lock, messages about other changes are ignored. Otherwise competing
    // coordinators could postpone the release of an abandoned lock forever.
    const held = participant.state.lock?.change.changeId;
    if (held !== undefined && held !== changeId) return;
    this.#changeId = changeId;
    this.#heardMs = clock.monotonicMs();
    // The jitter keeps the participants from all querying each other at once.
    this.#waitMs = afterMs * (1 + random.fraction() / 2);
  }

  /**
   * Makes the resolver commit or abort this prepared change without the usual wait, for example because its coordinator
   * has given up.
   */
  lookSoon(changeId: string): void {
    if (this.#options.participant.state.lock?.change.changeId === changeId) this.#soon = true;
  }

  /** Makes the resolver ask the other participants for the outcome. It aborts nothing, because the coordinator is alive. */
  askSoon(): void {
    this.#asksSoon = this.#options.participant.state.lock !== undefined;
  }

  issues(): readonly RaisedIssue[] {
    const { lock } = this.#options.participant.state;
    if (lock === undefined || this.#stuck === undefined) return [];
    const silent = this.#silent.map(this.#nameOf(lock));
    const hint = ` Start that instance; if it is lost, run ${disableCommand(silent)}.`;
    const message =
      `Change ${lock.change.changeId.slice(0, 12)} of the cluster config by "${lock.change.author}" is prepared ` +
      `here and cannot be settled: ${this.#stuck}.${silent.length > 0 ? hint : ''}`;
    return [raise('warning', 'config-locked', message)];
  }

  async run(signal: AbortSignal): Promise<void> {
    const { participant, changes, clock } = this.#options;
    const isLocked = (): boolean => participant.state.lock !== undefined;
    for (;;) {
      if (!isLocked()) {
        this.#stuck = undefined;
        await changes.until(isLocked, signal);
      }
      await clock.sleep(LOOK_EVERY_MS, signal);
      const { lock } = participant.state;
      const asks = this.#asksSoon;
      this.#asksSoon = false;
      if (lock === undefined) continue;
      if (this.#isDue(lock)) await this.#resolve(lock, ONLY_ASK, signal);
      else if (asks) await this.#follow(lock, await this.#askAll(lock, ONLY_ASK, signal));
    }
  }

  /**
   * Commits or aborts the prepared change now, even if the `stopped` participants are silent. Returns null if no
   * change is prepared.
   *
   * A stopped participant that does not respond is assumed to have prepared the change. So if all the others have
   * prepared it, the change is committed. Aborting would be unsafe, because the stopped one might have committed it.
   */
  async settleWithout(
    stopped: readonly string[],
    signal: AbortSignal,
  ): Promise<'committed' | 'aborted' | null> {
    const { participant, call, uuid, logger } = this.#options;
    const { lock } = participant.state;
    if (lock === undefined) return null;
    const { changeId, participants } = lock.change;
    const outcome = await this.#resolve(lock, { mayDetach: true, stopped }, signal);
    if (outcome.kind !== 'state' || outcome.state.state === 'prepared') {
      const why = outcome.kind === 'failed' ? outcome.reason : 'it is being settled';
      const message = `The config stays locked: ${why}. Start that instance, or name it too.`;
      throw new ClusterError('CONFIG_LOCKED', { message });
    }
    const isCommitted = outcome.state.state === 'committed';
    logger.warn({ changeId, stopped, isCommitted }, 'a config lock was settled by a repair');
    const method = isCommitted ? configMethods.commit : configMethods.abort;
    const others = participants.filter((one) => one.uuid !== uuid && !stopped.includes(one.uuid));
    // A participant that misses this message later learns the outcome by asking this instance.
    const body = finishRequestOf(lock.change, 'a repair');
    await Promise.allSettled(others.map((one) => call(one, method, body, signal)));
    return isCommitted ? 'committed' : 'aborted';
  }

  /**
   * Tries to settle a prepared change that the state provider should decide, if `coming` does without that provider. It
   * may be lost, and the lock would then keep the cluster from leaving it.
   */
  async makeWayFor(coming: Change, signal: AbortSignal): Promise<void> {
    const { lock } = this.#options.participant.state;
    if (coming.authority !== 'participants' || lock?.change.authority !== 'provider') return;
    const isLeftOut = (uuid: string): boolean =>
      coming.author === REPAIR_AUTHOR && !coming.participants.some((one) => one.uuid === uuid);
    const stopped = lock.change.participants.map(({ uuid }) => uuid).filter(isLeftOut);
    // The coordinator repeats its request while this attempt waits for the provider.
    this.#makingWay ??= this.#resolve(lock, { mayDetach: true, stopped }, signal).finally(() => {
      this.#makingWay = undefined;
    });
    await this.#makingWay;
  }

  #isDue(lock: Lock): boolean {
    if (lock.change.changeId !== this.#changeId) this.heard(lock.change.changeId);
    const dueMs = this.#heardMs + this.#waitMs + extraTimeMs(lock.change);
    const isDue = this.#soon || this.#options.clock.monotonicMs() >= dueMs;
    this.#soon = false;
    return isDue;
  }

  async #resolve(lock: Lock, means: Means, signal: AbortSignal): Promise<ParticipantOutcome> {
    const { changeId } = lock.change;
    const outcome = await this.#settle(lock, means, signal);
    const before = this.#stuck;
    this.#stuck = outcome.kind === 'failed' ? outcome.reason : undefined;
    this.#heardMs = this.#options.clock.monotonicMs();
    this.#waitMs = AGAIN_AFTER_MS;
    if (before !== undefined && before === this.#stuck) return outcome;
    const fields =
      outcome.kind === 'state' ? { changeId, state: outcome.state.state } : { changeId, outcome };
    this.#options.logger.info(fields, 'checked an abandoned config lock');
    return outcome;
  }

  async #settle(lock: Lock, means: Means, signal: AbortSignal): Promise<ParticipantOutcome> {
    const { changeId } = lock.change;
    const resolve = (views: readonly ParticipantView[]): Promise<ParticipantOutcome> =>
      this.#options.participant.request({ kind: 'resolve', changeId, views });
    this.#silent = [];
    if (awaitsProvider(lock.change)) {
      const outcome = await resolve([]);
      if (outcome.kind !== 'failed') return outcome;
      const views = await this.#askAll(lock, { ...means, mayDetach: false }, signal);
      const followed = await this.#follow(lock, views);
      if (followed !== undefined || !means.mayDetach) return followed ?? outcome;
      // Nothing is detached while a participant is silent, so that a provider which returns first can still decide.
      const silent = views.filter(({ state }) => state === 'unreachable');
      if (silent.length > 0) {
        this.#silent = silent.map(({ uuid }) => uuid);
        const names = this.#silent.map(this.#nameOf(lock)).join(', ');
        return { kind: 'failed', reason: `${outcome.reason}, and ${names} is unreachable` };
      }
    }
    const views = await this.#askAll(lock, { ...means, mayDetach: true }, signal);
    this.#silent = views.filter(({ state }) => state === 'unreachable').map(({ uuid }) => uuid);
    return resolve(views);
  }

  /** Adopts the outcome that a participant knows, if one does. */
  async #follow(
    { change: { changeId } }: Lock,
    views: readonly ParticipantView[],
  ): Promise<ParticipantOutcome | undefined> {
    if (findOutcome(views) === undefined) return undefined;
    return this.#options.participant.request({ kind: 'resolve', changeId, views });
  }

  async #askAll(
    lock: Lock,
    means: Means,
    signal: AbortSignal,
  ): Promise<readonly ParticipantView[]> {
    const views = await Promise.all(
      lock.change.participants.map(async (one): Promise<ParticipantView> => {
        const state = await this.#ask(lock, one, means, signal);
        const isStopped = state === 'unreachable' && means.stopped.includes(one.uuid);
        return { uuid: one.uuid, state: isStopped ? 'stopped' : state };
      }),
    );
    const isStopped = ({ state }: ParticipantView): boolean => state === 'stopped';
    if (!means.mayDetach || !views.some(isStopped) || !(await this.#isOvertaken(lock, signal)))
      return views;
    return views.map((view) => (isStopped(view) ? { ...view, state: 'aborted' } : view));
  }

  /** Whether an instance that the change left out has a newer config, which committing the change would contradict. */
  async #isOvertaken({ change }: Lock, signal: AbortSignal): Promise<boolean> {
    const { participant, call } = this.#options;
    const { changeId, participants, base, authority } = change;
    if (authority !== 'provider') return false;
    const answers = await Promise.allSettled(
      enabledParticipants(topologyOf(participant.state.active))
        .filter(({ uuid }) => !participants.some((one) => one.uuid === uuid))
        .map((one) => call(one, configMethods.state, { changeId }, signal)),
    );
    return answers.some(
      (one) => one.status === 'fulfilled' && one.value.config.version > base.version,
    );
  }

  async #ask(
    { change }: Lock,
    to: Participant,
    { mayDetach }: Means,
    signal: AbortSignal,
  ): Promise<ParticipantView['state']> {
    const { call, logger } = this.#options;
    const { uuid } = to;
    const body = { changeId: change.changeId, reason: 'other instances are resolving its outcome' };
    try {
      const first = viewOf(await call(to, configMethods.state, { ...body, of: uuid }, signal));
      const isOpen =
        first === 'unknown' || (first === 'prepared' && change.authority === 'provider');
      if (!isOpen || !mayDetach) return first;
      return viewOf(
        await call(to, configMethods.abort, { ...body, withoutProvider: true }, signal),
      );
    } catch (error) {
      if (error instanceof ClusterError && error.field === 'of') return 'replaced';
      // A peer that does not respond may have committed or refused the change, so it is reported as unreachable, which
      // decides nothing.
      logger.debug({ uuid, error }, 'a participant did not report the state of the change');
      return 'unreachable';
    }
  }

  #nameOf({ next }: Lock): NameOf {
    return nameIn(topologyOf(this.#options.participant.state.active), topologyOf(next));
  }
}

function viewOf({ state, isDetached }: ChangeState): ParticipantView['state'] {
  return isDetached === true ? 'detached' : state;
}
