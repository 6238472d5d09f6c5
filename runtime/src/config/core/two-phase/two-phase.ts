/**
 * The coordinator's state machine for a two-phase commit of the cluster config.
 *
 *     preparing ── all prepared ──▶ deciding ── one committed ──▶ committing ── all acked ──▶ committed
 *         │                            │ the decision is abort        ▲   (or given up: some lag)
 *         │                            ▼                              │
 *         └─ a refusal, the deadline ─▶ aborting ─ it was committed ──┘
 *                                          └───── all acked ──▶ aborted (given up with no answer: undecided)
 *
 * `commit` is sent only after every participant has prepared, and at first to only one of them, which stores the
 * decision before it applies the config and responds. The others are told to commit only after that response.
 *
 * An `abort` message does not force an abort. Its recipient responds with the stored decision, and if that is already
 * `commit`, the coordinator commits instead. The coordinator therefore needs no durable state. If it is restarted with
 * the same change, it learns the decision from the participants and continues.
 *
 * The machine does no I/O. `stepTwoPhase` takes one event and returns the effects to carry out, in order. It never
 * waits, never reads a clock, and never throws because of what a peer did.
 */

import { topologySchema } from '../../../contract/cluster-config.ts';
import type {
  Change,
  ChangeState,
  FinishRequest,
  PrepareAnswer,
  PrepareRequest,
  Refusal,
} from '../../../contract/two-phase.ts';
import { unreachable } from '../../../foundation/assert.ts';
import { backoffMs } from '../../../foundation/backoff.ts';
import { nameIn } from '../topology/names.ts';

export type TwoPhaseMessage = 'prepare' | 'prepare-full' | 'commit' | 'abort';

export type TwoPhaseEffect =
  /** Sends the message after `delayMs`, and reports the response or the failure as an event. */
  {
    readonly kind: 'send';
    readonly to: string;
    readonly message: TwoPhaseMessage;
    readonly delayMs: number;
  };

export type TwoPhaseEvent =
  | { readonly kind: 'prepare-answered'; readonly from: string; readonly answer: PrepareAnswer }
  /** The response to a commit or an abort. */
  | { readonly kind: 'finish-answered'; readonly from: string; readonly answer: ChangeState }
  /** A message timed out or failed with an error, so it may or may not have arrived. */
  | {
      readonly kind: 'failed';
      readonly from: string;
      readonly message: TwoPhaseMessage;
      readonly reason: string;
    }
  /** Not all participants have prepared in time. */
  | { readonly kind: 'deadline' }
  /** The coordinator stops waiting for the remaining participants. */
  | { readonly kind: 'give-up' };

export type TwoPhaseState = TwoPhaseCommon &
  (
    | { readonly phase: 'preparing'; readonly prepared: readonly string[] }
    | { readonly phase: 'deciding'; readonly decider: string }
    | { readonly phase: 'committing'; readonly pending: readonly string[] }
    | {
        readonly phase: 'aborting';
        readonly pending: readonly string[];
        readonly refusal: Refusal;
        /** True once some participant has confirmed that the decision is `abort`. */
        readonly decided: boolean;
      }
    | { readonly phase: 'committed'; readonly lagging: readonly string[] }
    | { readonly phase: 'aborted'; readonly refusal: Refusal }
    | { readonly phase: 'undecided'; readonly refusal: Refusal }
  );

interface TwoPhaseCommon {
  readonly request: PrepareRequest;
  /** Each participant's consecutive failures, for the retry delay and for the error message at the deadline. */
  readonly failures: Readonly<Record<string, Failure>>;
}

interface Failure {
  readonly count: number;
  readonly reason: string;
}

export interface TwoPhaseStep {
  readonly state: TwoPhaseState;
  readonly effects: readonly TwoPhaseEffect[];
}

type Preparing = Extract<TwoPhaseState, { phase: 'preparing' }>;
type Deciding = Extract<TwoPhaseState, { phase: 'deciding' }>;
type Committing = Extract<TwoPhaseState, { phase: 'committing' }>;
type Aborting = Extract<TwoPhaseState, { phase: 'aborting' }>;

const RETRY = { firstMs: 100, maxMs: 1000 };

/**
 * Starts a change by sending `prepare` to all participants. `request.full` must be set, because the whole config is
 * sent to participants whose config is older than the base.
 */
export function startTwoPhase(request: PrepareRequest): TwoPhaseStep {
  const state: TwoPhaseState = { phase: 'preparing', request, failures: {}, prepared: [] };
  return { state, effects: sendAll(participantsOf(state), 'prepare') };
}

/** Returns the body of a `commit` or an `abort`. The recipient may not know the change, and so who decides it. */
export function finishRequestOf({ changeId, authority }: Change, reason: string): FinishRequest {
  return { changeId, reason, ...(authority === 'participants' && { withoutProvider: true }) };
}

export type FinishedTwoPhase = Extract<
  TwoPhaseState,
  { phase: 'committed' | 'aborted' | 'undecided' }
>;

export function isFinished(state: TwoPhaseState): state is FinishedTwoPhase {
  return state.phase === 'committed' || state.phase === 'aborted' || state.phase === 'undecided';
}

export function stepTwoPhase(state: TwoPhaseState, event: TwoPhaseEvent): TwoPhaseStep {
  switch (state.phase) {
    case 'preparing':
      return stepPreparing(state, event);
    case 'deciding':
      return stepDeciding(state, event);
    case 'committing':
      return stepCommitting(state, event);
    case 'aborting':
      return stepAborting(state, event);
    case 'committed':
    case 'aborted':
    case 'undecided':
      return ignored(state);
    default:
      return unreachable(state);
  }
}

function stepPreparing(state: Preparing, event: TwoPhaseEvent): TwoPhaseStep {
  switch (event.kind) {
    case 'prepare-answered':
      return stepPrepareAnswer(state, event.from, event.answer);
    case 'failed':
      return event.message === 'prepare' || event.message === 'prepare-full'
        ? retry(state, event)
        : ignored(state);
    case 'deadline':
      return abort(state, missedDeadline(state));
    case 'finish-answered':
    case 'give-up':
      return ignored(state);
    default:
      return unreachable(event);
  }
}

function stepPrepareAnswer(state: Preparing, from: string, answer: PrepareAnswer): TwoPhaseStep {
  switch (answer.kind) {
    case 'prepared': {
      if (state.prepared.includes(from)) return ignored(state);
      const prepared = [...state.prepared, from];
      const all = participantsOf(state);
      if (prepared.length < all.length) return { state: { ...state, prepared }, effects: [] };
      return decide(state, all[0] ?? from);
    }
    case 'base-differs':
      return { state, effects: [send(from, 'prepare-full')] };
    case 'refused':
      return abort(state, answer.refusal);
    case 'decided':
      return answer.decision === 'commit'
        ? commit(state, [])
        : abort(state, abortedRefusal('it had been aborted before'), [from]);
    default:
      return unreachable(answer);
  }
}

/**
 * Sends `commit` to one participant, the decider, which stores the commit decision. Any participant can be the decider,
 * because a change's decision can be written only once.
 */
function decide(state: TwoPhaseState, decider: string): TwoPhaseStep {
  return {
    state: { phase: 'deciding', request: state.request, failures: {}, decider },
    effects: [send(decider, 'commit')],
  };
}

function stepDeciding(state: Deciding, event: TwoPhaseEvent): TwoPhaseStep {
  switch (event.kind) {
    case 'finish-answered':
      if (event.answer.state === 'committed') return commit(state, ackedBy(state, event));
      if (event.answer.state === 'aborted') {
        return abort(state, abortedRefusal(event.answer.reason), [event.from]);
      }
      return askNextDecider(state, event.from, `it answered "${event.answer.state}"`);
    case 'failed':
      return event.message === 'commit'
        ? askNextDecider(state, event.from, event.reason)
        : ignored(state);
    case 'prepare-answered':
      // The response to a retried `prepare` may reveal the change's outcome before the participant that was asked to
      // store the decision has responded.
      if (event.answer.kind !== 'decided') return ignored(state);
      return event.answer.decision === 'commit'
        ? commit(state, [])
        : abort(state, abortedRefusal('it had been aborted before'), [event.from]);
    case 'give-up':
      return finish({ ...state, phase: 'undecided', refusal: undecidedRefusal(state) });
    case 'deadline':
      return ignored(state);
    default:
      return unreachable(event);
  }
}

function askNextDecider(state: Deciding, from: string, reason: string): TwoPhaseStep {
  if (from !== state.decider) return ignored(state);
  const all = participantsOf(state);
  const decider = all[(all.indexOf(from) + 1) % all.length] ?? from;
  const failures = countFailure(state, from, reason);
  return {
    state: { ...state, decider, failures },
    effects: [{ ...send(decider, 'commit'), delayMs: retryDelayMs(failures[from]) }],
  };
}

function commit(state: TwoPhaseState, acked: readonly string[]): TwoPhaseStep {
  const pending = participantsOf(state).filter((uuid) => !acked.includes(uuid));
  const { request } = state;
  if (pending.length === 0) {
    return finish({ phase: 'committed', request, failures: {}, lagging: [] });
  }
  return {
    state: { phase: 'committing', request, failures: {}, pending },
    effects: sendAll(pending, 'commit'),
  };
}

function stepCommitting(state: Committing, event: TwoPhaseEvent): TwoPhaseStep {
  if (event.kind === 'give-up') {
    return finish({ ...state, phase: 'committed', lagging: state.pending });
  }
  if (event.kind === 'failed' && event.message === 'commit') return retry(state, event);
  if (event.kind !== 'finish-answered' || !state.pending.includes(event.from)) {
    return ignored(state);
  }
  const acked = ackedBy(state, event);
  if (acked.length === 0) {
    const reason = `it answered "${event.answer.state}"`;
    return retry(state, { from: event.from, message: 'commit', reason });
  }
  const pending = state.pending.filter((uuid) => !acked.includes(uuid));
  if (pending.length > 0) return { state: { ...state, pending }, effects: [] };
  return finish({ ...state, phase: 'committed', lagging: [] });
}

/** Sends `abort` to every participant, prepared or not, because a `prepare` may still be in flight. */
function abort(
  state: TwoPhaseState,
  refusal: Refusal,
  abortedAlready: readonly string[] = [],
): TwoPhaseStep {
  const pending = participantsOf(state).filter((uuid) => !abortedAlready.includes(uuid));
  const { request } = state;
  const decided = abortedAlready.length > 0;
  if (pending.length === 0) return finish({ phase: 'aborted', request, failures: {}, refusal });
  return {
    state: { phase: 'aborting', request, failures: {}, pending, refusal, decided },
    effects: sendAll(pending, 'abort'),
  };
}

function stepAborting(state: Aborting, event: TwoPhaseEvent): TwoPhaseStep {
  if (event.kind === 'give-up') {
    if (state.decided) return finish({ ...state, phase: 'aborted' });
    return finish({ ...state, phase: 'undecided', refusal: unheardAbort(state) });
  }
  if (event.kind === 'prepare-answered' && event.answer.kind === 'decided') {
    return event.answer.decision === 'commit' ? commit(state, []) : ignored(state);
  }
  if (event.kind === 'failed' && event.message === 'abort') return retry(state, event);
  if (event.kind !== 'finish-answered') return ignored(state);
  if (event.answer.state === 'committed') return commit(state, ackedBy(state, event));
  if (event.answer.state !== 'aborted') {
    const reason = `it answered "${event.answer.state}"`;
    return retry(state, { from: event.from, message: 'abort', reason });
  }
  const pending = state.pending.filter((uuid) => uuid !== event.from);
  if (pending.length > 0) return { state: { ...state, pending, decided: true }, effects: [] };
  return finish({ ...state, phase: 'aborted' });
}

/**
 * Returns `[event.from]` if that participant has installed the new config, and otherwise an empty list. The
 * participant's config version is checked, because the state `committed` means only that the participant knows the
 * decision.
 */
function ackedBy(
  state: TwoPhaseState,
  event: { readonly from: string; readonly answer: ChangeState },
): readonly string[] {
  return event.answer.config.version >= state.request.result.version ? [event.from] : [];
}

function retry(
  state: Preparing | Committing | Aborting,
  failed: { readonly from: string; readonly message: TwoPhaseMessage; readonly reason: string },
): TwoPhaseStep {
  const failures = countFailure(state, failed.from, failed.reason);
  const delayMs = retryDelayMs(failures[failed.from]);
  return {
    state: { ...state, failures },
    effects: [{ kind: 'send', to: failed.from, message: failed.message, delayMs }],
  };
}

function countFailure(
  state: TwoPhaseState,
  from: string,
  reason: string,
): Readonly<Record<string, Failure>> {
  const count = (state.failures[from]?.count ?? 0) + 1;
  return { ...state.failures, [from]: { count, reason } };
}

function retryDelayMs(failure: Failure | undefined): number {
  return backoffMs(RETRY, (failure?.count ?? 1) - 1);
}

function missedDeadline(state: Preparing): Refusal {
  const waiting = participantsOf(state)
    .filter((uuid) => !state.prepared.includes(uuid))
    .map((uuid) => `${nameOf(state, uuid)} (${state.failures[uuid]?.reason ?? 'no answer yet'})`);
  const canDisable = state.request.change.authority === 'provider';
  const remedy = canDisable ? 'Bring it back, disable or expel it' : 'Bring it back';
  return abortedRefusal(
    `not every instance prepared in time: ${waiting.join(', ')}. ${remedy}, and try again`,
  );
}

const ABORTED = 'The change was aborted: ';

function abortedRefusal(reason: string): Refusal {
  // The reason may be an earlier abort message, whose prefix must not be repeated.
  const why = reason.replace(ABORTED, '').replace(/\.$/, '');
  return { code: 'CONFIG_ABORTED', message: `${ABORTED}${why}.` };
}

function unheardAbort(state: Aborting): Refusal {
  return {
    code: 'CONFIG_UNDECIDED',
    message:
      `${state.refusal.message} No instance has confirmed the abort yet; ` +
      'the instances will resolve it on their own. Read the config again in a minute.',
  };
}

function undecidedRefusal(state: TwoPhaseState): Refusal {
  const reasons = Object.entries(state.failures).map(
    ([uuid, { reason }]) => `${nameOf(state, uuid)}: ${reason}`,
  );
  return {
    code: 'CONFIG_UNDECIDED',
    message:
      `All instances have prepared, but none has stored the decision yet (${reasons.join('; ')}). ` +
      'They will resolve it on their own. Read the config again in a minute.',
  };
}

function nameOf({ request }: TwoPhaseState, uuid: string): string {
  // The topology is parsed without throwing, because the participants may not have validated the new config yet.
  return nameIn(topologySchema.safeParse(request.full?.sections['topology']).data)(uuid);
}

function participantsOf(state: TwoPhaseState): readonly string[] {
  return state.request.change.participants.map((participant) => participant.uuid);
}

function sendAll(to: readonly string[], message: TwoPhaseMessage): readonly TwoPhaseEffect[] {
  return to.map((uuid) => send(uuid, message));
}

function send(to: string, message: TwoPhaseMessage): TwoPhaseEffect {
  return { kind: 'send', to, message, delayMs: 0 };
}

function finish(state: TwoPhaseState): TwoPhaseStep {
  return { state, effects: [] };
}

function ignored(state: TwoPhaseState): TwoPhaseStep {
  return { state, effects: [] };
}
