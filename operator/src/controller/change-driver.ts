/**
 * Drives a two-phase commit of the cluster config, using the same state machine as the instances.
 *
 * The driver keeps no state that must survive a restart. A change's ID is derived from its content, so a restarted
 * operator queries the instances for that ID and continues where the previous operator stopped. In memory, the driver
 * keeps only each cluster's last outcome, its recently rejected changes, and the backoff before the next retry.
 */

import { backoffMs } from '@tonearm/runtime/internal';
import {
  extraTimeMs,
  finishRequestOf,
  isFinished,
  planChange,
  startTwoPhase,
  stepTwoPhase,
  type TwoPhaseEffect,
  type TwoPhaseEvent,
  type TwoPhaseState,
} from '@tonearm/runtime/internal/config';
import type {
  ClusterConfig,
  ConfigPatch,
  PrepareRequest,
  Sections,
} from '@tonearm/runtime/internal/contract';
import type { Clock, Logger } from '@tonearm/runtime/internal/foundation';
import pLimit from 'p-limit';
import { toJson } from '../core/config-draft.ts';
import type { KnownRole, LastChange, RejectedChange } from '../core/snapshot.ts';
import { storesBuckets } from '../core/spec/roles.ts';
import type { ChangeAction } from '../core/verdict.ts';
import { type AdminApi, AdminApiError, type AdminTarget } from '../ports/admin-api.ts';

export interface ChangeDriverOptions {
  readonly admin: AdminApi;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface ChangeRequest {
  readonly key: string;
  readonly clusterUuid: string;
  readonly active: ClusterConfig | undefined;
  readonly roles: readonly KnownRole[];
  readonly action: ChangeAction;
}

interface Remembered {
  readonly outcome: LastChange;
  readonly wish: string;
  readonly aborts: number;
  readonly notBeforeMs: number;
  /** The config locks at the time of the attempt. Once one of them is released, the backoff has lost its reason. */
  readonly locks: readonly string[];
}

/** The operator's name as coordinator of a two-phase commit. It is the same across restarts and operator replicas. */
const COORDINATOR = 'operator';
/** A change is aborted if the prepare phase takes longer than this, so that no instance's config stays locked. */
const PREPARE_MS = 10_000;
/** The time that one reconcile may spend on a change. The next reconcile continues it. */
const BUDGET_MS = 20_000;
/**
 * The limits on concurrent requests to instances. If all requests were started at once, some could use up their timeout
 * just waiting for the others.
 */
const PREPARES_AT_ONCE = 16;
const QUESTIONS_AT_ONCE = 64;
const RETRY = { firstMs: 1000, maxMs: 30_000 };
/**
 * The limit on attempts at one config change. A new attempt is made only after the previous one was aborted, so
 * reaching the limit indicates a persistent fault.
 */
const ATTEMPTS_MAX = 200;

/**
 * The number of rejected config changes to remember, so that they are not tried again. After a rejection, the parts of
 * the change are tried separately (`core/gather-change.ts`), and each may be rejected too. There is room for all of
 * those, and a few more.
 */
const REFUSED_MAX = 10;

/** These error codes report a temporary state of the cluster, not an invalid change, so a retry may succeed. */
const TRANSIENT = [
  'CONFIG_ABORTED',
  'CONFIG_LOCKED',
  'CONFIG_STALE_BASE',
  'CONFIG_UNDECIDED',
  'STATE_FORBIDS',
  'PROVIDER_UNAVAILABLE',
];

export class ChangeDriver {
  readonly #options: ChangeDriverOptions;
  readonly #remembered = new Map<string, Remembered>();
  readonly #refused = new Map<string, readonly RejectedChange[]>();

  constructor(options: ChangeDriverOptions) {
    this.#options = options;
  }

  lastChange(key: string): LastChange {
    return this.#remembered.get(key)?.outcome ?? { kind: 'none' };
  }

  /**
   * Returns the config changes that the cluster has rejected since it last committed one. A commit clears the list,
   * because the same change may be valid on top of the new config.
   */
  rejectedChanges(key: string): readonly RejectedChange[] {
    return this.#refused.get(key) ?? [];
  }

  forget(key: string): void {
    this.#remembered.delete(key);
    this.#refused.delete(key);
  }

  async drive(request: ChangeRequest, signal: AbortSignal): Promise<LastChange> {
    const { clock, logger } = this.#options;
    const { wish, locks } = request.action;
    const known = this.#remembered.get(request.key);
    const before = known?.wish === wish ? known : undefined;
    const isUnchanged = before?.locks.every((lock) => locks.includes(lock)) === true;
    if (isUnchanged && clock.monotonicMs() < before.notBeforeMs) return before.outcome;
    const outcome = await this.#attempt(request, signal);
    const aborts = outcome.kind === 'aborted' ? (before?.aborts ?? 0) + 1 : 0;
    const delayMs = backoffMs(RETRY, aborts);
    this.#remembered.set(request.key, {
      outcome,
      wish,
      aborts,
      locks,
      notBeforeMs: clock.monotonicMs() + (outcome.kind === 'aborted' ? delayMs : 0),
    });
    if (outcome.kind === 'committed') this.#refused.delete(request.key);
    if (outcome.kind === 'refused') {
      const others = this.rejectedChanges(request.key).slice(1 - REFUSED_MAX);
      this.#refused.set(request.key, [...others, { wish, message: outcome.message }]);
    }
    logger.info({ cluster: request.key, wish, ...outcome }, 'cluster config change');
    return outcome;
  }

  /** Sends the commit message to instances that prepared a change, missed its commit, and so are still locked. */
  async finish(targets: readonly AdminTarget[], changeId: string): Promise<void> {
    const { admin, logger } = this.#options;
    for (const target of targets) {
      try {
        await admin.commit(target, { changeId, reason: 'another instance has committed it' });
      } catch (error) {
        if (!(error instanceof AdminApiError)) throw error;
        // The error is only logged: the instance learns of the commit by itself, or in the next reconcile.
        logger.info(
          { changeId, address: target.address, error: error.message },
          'the commit could not be delivered',
        );
      }
    }
  }

  async #attempt(request: ChangeRequest, signal: AbortSignal): Promise<LastChange> {
    const { wish } = request.action;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const planned = planChange(this.#desiredChangeOf(request, attempt));
      if (planned.kind === 'unchanged') return { kind: 'committed', wish };
      if (planned.kind === 'refused') return judgeRefusal(wish, planned.refusal);
      const { wasAborted, hasBegun, silent } = await this.#askFirst(request, planned.request);
      if (wasAborted) continue;
      // Without a state provider to record the outcome, the change is not started while a participant is unresponsive.
      // The instances that prepared the change would stay locked until that participant returns, which may be never.
      if (planned.request.change.authority === 'participants' && silent.length > 0) {
        const reason = `Without a state provider, a config change needs all instances, but there is no response from ${silent.join(', ')}.`;
        return { kind: 'aborted', wish, reason };
      }
      // A participant that has missed the status request too would hold the reconcile, and so the conditions, for the
      // whole budget. The next reconcile asks again, without a backoff.
      const absent = silent.filter(
        (one) => !request.action.targets.some(({ address }) => address === one),
      );
      if (absent.length > 0 && !hasBegun) {
        const reason = `The config change waits, because there is no response from ${absent.join(', ')}.`;
        return { kind: 'undecided', wish, reason };
      }
      return new ChangeRun(this.#options, request, planned.request).run(signal);
    }
    return {
      kind: 'aborted',
      wish,
      reason: `The config change was aborted ${ATTEMPTS_MAX} times.`,
    };
  }

  #desiredChangeOf(request: ChangeRequest, attempt: number): Parameters<typeof planChange>[0] {
    const { action, active, clusterUuid, roles } = request;
    const wish = {
      clusterUuid,
      active,
      patch: patchBetween(active?.sections ?? {}, action.sections),
      author: COORDINATOR,
      message: action.message,
      time: new Date(this.#options.clock.wallMs()).toISOString(),
      missing: action.missing,
      coordinator: COORDINATOR,
      attempt: String(attempt),
      storesBuckets: (names: readonly string[]): boolean => storesBuckets(names, roles),
    };
    return wish;
  }

  /**
   * Asks the participants whether this change was already aborted, and lists those that do not respond. An abort
   * applies to all participants, so one report of it is enough.
   */
  async #askFirst(
    request: ChangeRequest,
    prepare: PrepareRequest,
  ): Promise<{
    readonly wasAborted: boolean;
    readonly hasBegun: boolean;
    readonly silent: readonly string[];
  }> {
    const { admin } = this.#options;
    const targets = targetsOf(request, prepare).map(([, target]) => target);
    const limit = pLimit(QUESTIONS_AT_ONCE);
    const answers = await Promise.allSettled(
      targets.map((target) => limit(() => admin.changeState(target, prepare.change.changeId))),
    );
    return {
      wasAborted: answers.some(
        (one) => one.status === 'fulfilled' && one.value.state === 'aborted',
      ),
      hasBegun: answers.some((one) => one.status === 'fulfilled' && one.value.state !== 'unknown'),
      silent: targets.filter((_, at) => isSilence(answers[at])).map(({ address }) => address),
    };
  }
}

function isSilence(answer: PromiseSettledResult<unknown> | undefined): boolean {
  if (answer?.status !== 'rejected') return false;
  return answer.reason instanceof AdminApiError && answer.reason.code === 'UNREACHABLE';
}

/** One run of the two-phase state machine. Its effects become HTTP calls, and their results become events. */
class ChangeRun {
  readonly #options: ChangeDriverOptions;
  readonly #desiredChange: string;
  readonly #request: PrepareRequest;
  readonly #patchOnly: PrepareRequest;
  readonly #targets: ReadonlyMap<string, AdminTarget>;
  readonly #events: TwoPhaseEvent[] = [];
  readonly #prepares = pLimit(PREPARES_AT_ONCE);
  #wake: () => void = () => undefined;

  constructor(options: ChangeDriverOptions, request: ChangeRequest, prepare: PrepareRequest) {
    this.#options = options;
    this.#desiredChange = request.action.wish;
    this.#request = prepare;
    this.#patchOnly = { change: prepare.change, result: prepare.result, patch: prepare.patch };
    this.#targets = new Map(targetsOf(request, prepare));
  }

  async run(signal: AbortSignal): Promise<LastChange> {
    const ended = new AbortController();
    const running = AbortSignal.any([signal, ended.signal]);
    const pending = new Set<Promise<void>>();
    const start = (work: Promise<void>): void => {
      const tracked = work.finally(() => pending.delete(tracked));
      pending.add(tracked);
    };
    const extraMs = extraTimeMs(this.#request.change);
    start(this.#after(PREPARE_MS + extraMs, { kind: 'deadline' }, running));
    start(this.#after(BUDGET_MS + extraMs, { kind: 'give-up' }, running));
    let { state, effects } = startTwoPhase(this.#request);
    for (;;) {
      for (const effect of effects) start(this.#send(effect, running));
      if (isFinished(state) || signal.aborted) break;
      const event = await this.#next(signal);
      if (event === undefined) break;
      ({ state, effects } = stepTwoPhase(state, event));
    }
    ended.abort(new Error('the change has ended'));
    await Promise.all(pending);
    return this.#judge(state);
  }

  async #next(signal: AbortSignal): Promise<TwoPhaseEvent | undefined> {
    const stop = (): void => this.#wake();
    signal.addEventListener('abort', stop, { once: true });
    while (this.#events.length === 0 && !signal.aborted) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    signal.removeEventListener('abort', stop);
    return this.#events.shift();
  }

  #emit(event: TwoPhaseEvent): void {
    this.#events.push(event);
    this.#wake();
  }

  async #after(delayMs: number, event: TwoPhaseEvent, signal: AbortSignal): Promise<void> {
    try {
      await this.#options.clock.sleep(delayMs, signal);
    } catch {
      return; // The two-phase commit ended during the sleep.
    }
    this.#emit(event);
  }

  async #send(effect: TwoPhaseEffect, signal: AbortSignal): Promise<void> {
    const { to: from, message } = effect;
    if (effect.delayMs > 0) {
      try {
        await this.#options.clock.sleep(effect.delayMs, signal);
      } catch {
        return; // The two-phase commit ended during the sleep.
      }
    }
    try {
      const call = async (): Promise<void> => this.#emit(await this.#call(effect));
      if (message === 'commit' || message === 'abort') await call();
      else await this.#prepares(async () => (signal.aborted ? undefined : call()));
    } catch (error) {
      if (!(error instanceof AdminApiError)) throw error;
      this.#emit({ kind: 'failed', from, message, reason: error.message });
    }
  }

  async #call({ to: from, message }: TwoPhaseEffect): Promise<TwoPhaseEvent> {
    const { admin } = this.#options;
    const target = this.#targets.get(from);
    if (target === undefined) throw new AdminApiError('UNREACHABLE', 'it has no address');
    switch (message) {
      case 'prepare':
      case 'prepare-full': {
        const request = message === 'prepare' ? this.#patchOnly : this.#request;
        return { kind: 'prepare-answered', from, answer: await admin.prepare(target, request) };
      }
      case 'commit':
      case 'abort': {
        const request = finishRequestOf(this.#request.change, 'the operator');
        return { kind: 'finish-answered', from, answer: await admin[message](target, request) };
      }
      default:
        return message satisfies never;
    }
  }

  #judge(state: TwoPhaseState): LastChange {
    const wish = this.#desiredChange;
    if (state.phase === 'committed') return { kind: 'committed', wish };
    if (state.phase === 'aborted') return judgeRefusal(wish, state.refusal);
    const reason =
      state.phase === 'undecided'
        ? state.refusal.message
        : 'The operator stopped in the middle of the config change.';
    return { kind: 'undecided', wish, reason };
  }
}

function judgeRefusal(
  wish: string,
  refusal: { readonly code: string; readonly message: string },
): LastChange {
  if (TRANSIENT.includes(refusal.code)) return { kind: 'aborted', wish, reason: refusal.message };
  return { kind: 'refused', wish, message: refusal.message };
}

/**
 * Returns each participant's UUID and target. A pod's current address is preferred, because the config may still have
 * an old one.
 */
function targetsOf(
  { action, key, clusterUuid }: ChangeRequest,
  { change }: PrepareRequest,
): readonly (readonly [string, AdminTarget])[] {
  return change.participants.map(({ uuid, httpUri }) => {
    const address = action.targets.find((target) => target.uuid === uuid)?.address ?? httpUri;
    return [uuid, { address, cluster: key, clusterUuid }] as const;
  });
}

/** Returns the patch that turns `from` into `to`. A removed section is set to null. */
export function patchBetween(from: Sections, to: Sections): ConfigPatch {
  const patch = new Map<string, ConfigPatch[string]>();
  for (const name of Object.keys(from)) if (!Object.hasOwn(to, name)) patch.set(name, null);
  for (const [name, value] of Object.entries(to)) {
    const before = from[name];
    if (before !== undefined && JSON.stringify(toJson(before)) === JSON.stringify(toJson(value))) {
      continue;
    }
    // In a patch, the key `<name>.yml` refers to a section that holds structured data. If such a section becomes a
    // plain string, the patch must delete that key as well as set `<name>`.
    if (typeof value === 'string' && before !== undefined && typeof before !== 'string') {
      patch.set(`${name}.yml`, null);
    }
    patch.set(name, value);
  }
  return Object.fromEntries(patch);
}
