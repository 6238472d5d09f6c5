/**
 * Coordinates one two-phase commit of the cluster config. It runs the state machine in `core/two-phase/two-phase.ts`,
 * sends that machine's messages to the participants, and feeds it their responses, failures and deadlines.
 */

import { type Change, type Participant, type PrepareRequest } from '../../contract/two-phase.ts';
import { assert } from '../../foundation/assert.ts';
import type { TaskRegistry } from '../../foundation/async/task-registry.ts';
import { within } from '../../foundation/async/within.ts';
import type { Clock } from '../../foundation/clock.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { extraTimeMs } from '../core/two-phase/extra-time.ts';
import {
  type FinishedTwoPhase,
  finishRequestOf,
  isFinished,
  startTwoPhase,
  stepTwoPhase,
  type TwoPhaseEffect,
  type TwoPhaseEvent,
  type TwoPhaseMessage,
  type TwoPhaseState,
} from '../core/two-phase/two-phase.ts';
import { configMethods } from '../peer-methods.ts';
import type { CallParticipant } from './config-resolver.ts';

export interface CoordinatorOptions {
  readonly clock: Clock;
  readonly tasks: TaskRegistry;
  readonly call: CallParticipant;
  readonly prepareTimeoutMs: number;
  /** The time for committing or aborting, counted from the prepare deadline. */
  readonly finishTimeoutMs: number;
  /**
   * How long the coordinator keeps trying to announce a committed change to the instances that took no part in it. An
   * instance that is not reached in this time finds the new config later, through its own periodic check.
   */
  readonly catchUpEveryMs: number;
}

const UNREADY: readonly string[] = ['STATE_FORBIDS', 'NOT_READY'];
const AGAIN_AFTER_MS = 1000;
/** How long a ping waits for an instance that gossip considers dead. */
const DEAD_PING_MS = 500;

/**
 * Pings each of the instances once, and returns the UUIDs of those that cannot take part in a change: they do not
 * respond, or have not started. Gossip alone is not enough, because it learns of a failure and of a restart late.
 */
export async function findAbsent(
  { changeId, participants }: Change,
  dead: ReadonlyMap<string, number>,
  { clock, tasks: { signal }, call }: CoordinatorOptions,
): Promise<readonly string[]> {
  const answers = participants.map(async (one) => {
    const isReady = call(one, configMethods.state, { changeId, of: one.uuid }, signal).then(
      ({ isUnready }) => isUnready !== true,
      (error: unknown) => isAnswer(error) && !UNREADY.includes((error as ClusterError).code),
    );
    if (dead.has(one.uuid) && !(await within(clock, DEAD_PING_MS, isReady))) return [one.uuid];
    return (await isReady) ? [] : [one.uuid];
  });
  return (await Promise.all(answers)).flat();
}

/**
 * Waits until the participants that respond have installed a committed change and can take part in the next, but no
 * longer than a prepare phase may take. An instance that has joined in that change must start first.
 */
export async function awaitInstalled(
  { changeId, participants, base }: Change,
  { clock, tasks: { signal }, call, prepareTimeoutMs }: CoordinatorOptions,
): Promise<void> {
  const endMs = clock.monotonicMs() + prepareTimeoutMs;
  const lags = (one: Participant): Promise<boolean> =>
    call(one, configMethods.state, { changeId, of: one.uuid }, signal).then(
      ({ config, isUnready }) => isUnready === true || config.version <= base.version,
      () => false,
    );
  while ((await Promise.all(participants.map(lags))).includes(true) && clock.monotonicMs() < endMs)
    await clock.sleep(AGAIN_AFTER_MS, signal);
}

/**
 * Pings each participant until it responds or its `patienceMs` has passed, and returns the UUIDs of those that never
 * responded. Each is pinged at least once.
 */
export async function findSilent(
  { changeId, participants }: Change,
  patienceMs: (uuid: string) => number,
  { clock, tasks: { signal }, call }: CoordinatorOptions,
): Promise<readonly string[]> {
  const startMs = clock.monotonicMs();
  const answers = participants.map(async (one) => {
    const body = { changeId, of: one.uuid };
    const endMs = startMs + patienceMs(one.uuid);
    do {
      if (await call(one, configMethods.state, body, signal).then(() => true, isAnswer)) return [];
      if (clock.monotonicMs() < endMs) await clock.sleep(AGAIN_AFTER_MS, signal);
    } while (clock.monotonicMs() < endMs);
    return [one.uuid];
  });
  return (await Promise.all(answers)).flat();
}

/**
 * Returns whether a failed ping still shows that the participant is alive. An error response normally does, because the
 * participant sent it. But a ping names its intended recipient in the field `of`. An error about that field comes from
 * a different instance, which has taken over the participant's address.
 */
function isAnswer(error: unknown): boolean {
  return error instanceof ClusterError && error.field !== 'of';
}

/** Announces a commit to the instances that took no part in it, since they may now have to step down or exit. */
export function tellLeftOut(
  before: readonly Participant[],
  { changeId, participants }: Change,
  { clock, tasks, call, catchUpEveryMs }: CoordinatorOptions,
): void {
  const endMs = clock.monotonicMs() + catchUpEveryMs;
  for (const one of before) {
    if (participants.some(({ uuid }) => uuid === one.uuid)) continue;
    tasks.run('notify an instance that was left out', async (signal) => {
      const tell = (): Promise<boolean> =>
        call(one, configMethods.commit, { changeId }, signal).then(
          () => true,
          () => false,
        );
      while (!(await tell()) && clock.monotonicMs() < endMs)
        await clock.sleep(AGAIN_AFTER_MS, signal);
    });
  }
}

export async function runTwoPhase(
  request: PrepareRequest,
  options: CoordinatorOptions,
): Promise<FinishedTwoPhase> {
  const run = new CoordinatorRun(request, options);
  return run.finished();
}

class CoordinatorRun {
  readonly #options: CoordinatorOptions;
  readonly #request: PrepareRequest;
  /** Cancels the remaining sends and timers when the change has ended. */
  readonly #end = new AbortController();
  readonly #finished: Promise<FinishedTwoPhase>;
  #resolve: (state: FinishedTwoPhase) => void = () => undefined;
  #reject: (error: Error) => void = () => undefined;
  #state: TwoPhaseState;

  constructor(request: PrepareRequest, options: CoordinatorOptions) {
    this.#options = options;
    this.#request = request;
    this.#finished = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    const { state, effects } = startTwoPhase(request);
    this.#state = state;
    this.#perform(effects);
    const prepareMs = options.prepareTimeoutMs + extraTimeMs(request.change);
    this.#after(prepareMs, { kind: 'deadline' });
    this.#after(prepareMs + options.finishTimeoutMs, { kind: 'give-up' });
  }

  finished(): Promise<FinishedTwoPhase> {
    return this.#finished;
  }

  #handle(event: TwoPhaseEvent): void {
    if (this.#end.signal.aborted) return;
    const { state, effects } = stepTwoPhase(this.#state, event);
    this.#state = state;
    this.#perform(effects);
    if (!isFinished(state)) return;
    this.#resolve(state);
    this.#end.abort(new Error('the change has ended'));
  }

  #perform(effects: readonly TwoPhaseEffect[]): void {
    for (const effect of effects) {
      this.#background('send a message of a config change', async () => {
        if (effect.delayMs > 0) await this.#options.clock.sleep(effect.delayMs, this.#end.signal);
        this.#handle(await this.#send(effect.to, effect.message));
      });
    }
  }

  #after(delayMs: number, event: TwoPhaseEvent): void {
    this.#background('wait for the deadline of a config change', async () => {
      await this.#options.clock.sleep(delayMs, this.#end.signal);
      this.#handle(event);
    });
  }

  #background(name: string, work: () => Promise<void>): void {
    this.#options.tasks.run(name, async (closing) => {
      const end = (): void => this.#close(closing.reason);
      closing.addEventListener('abort', end, { once: true });
      try {
        await work();
      } catch (error) {
        // Errors are expected from work that was cancelled because the change or the process ended.
        if (!this.#end.signal.aborted && !closing.aborted) throw error;
      } finally {
        closing.removeEventListener('abort', end);
      }
    });
  }

  #close(reason: unknown): void {
    this.#reject(reason instanceof Error ? reason : new Error('closing'));
    this.#end.abort(reason);
  }

  async #send(to: string, message: TwoPhaseMessage): Promise<TwoPhaseEvent> {
    try {
      return await this.#exchange(to, message);
    } catch (error) {
      // The failure becomes an event, so that the state machine decides whether to retry or abort.
      const reason = error instanceof Error ? error.message : String(error);
      return { kind: 'failed', from: to, message, reason };
    }
  }

  async #exchange(to: string, message: TwoPhaseMessage): Promise<TwoPhaseEvent> {
    const { change, result, patch } = this.#request;
    const participant = change.participants.find((one) => one.uuid === to);
    assert(participant !== undefined, 'messages are sent only to participants');
    const { signal } = this.#end;
    const { call } = this.#options;

    if (message === 'commit' || message === 'abort') {
      const reason = message === 'abort' ? this.#abortReason() : `requested by ${change.author}`;
      const body = finishRequestOf(change, reason.slice(0, 1000));
      const answer = await call(participant, configMethods[message], body, signal);
      return { kind: 'finish-answered', from: to, answer };
    }
    const body = message === 'prepare-full' ? this.#request : { change, result, patch };
    const answer = await call(participant, configMethods.prepare, body, signal);
    return { kind: 'prepare-answered', from: to, answer };
  }

  #abortReason(): string {
    return this.#state.phase === 'aborting' ? this.#state.refusal.message : 'given up';
  }
}
