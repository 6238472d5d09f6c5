/**
 * The participant's state machine for a two-phase commit of the cluster config.
 *
 *     unlocked ── prepare: validate, store the lock, read the decision ──▶ locked
 *     locked ── the decision `commit` is read ──▶ install ──▶ unlocked, with the next config
 *     locked ── the decision `abort` is read ──▶ remember it, release ──▶ unlocked, with the same config
 *
 * The "lock" is the prepared change, stored on the participant's disk. Four rules make the protocol safe:
 * 1. The lock is durable before the participant responds `prepared`, and only one change holds it at a time.
 * 2. A missing decision does not mean abort. The lock is released only once the decision has been read from the state
 *    provider or, without a usable one, follows from the states of the participants (`decisions.ts`).
 * 3. A `commit` decision is stored before the config is installed, and the config is installed before the participant
 *    acknowledges the commit.
 * 4. An abort is recorded, so that a delayed `prepare` of the aborted change takes no lock.
 *
 * The machine does no I/O. `stepParticipant` takes one event and returns the next effect, whose outcome is the next
 * event, until the effect is `done`. It handles one request at a time, and the caller queues the others.
 */
import type { ClusterConfig } from '../../../contract/cluster-config.ts';
import type {
  ChangeState,
  PrepareAnswer,
  PrepareRequest,
  Refusal,
} from '../../../contract/two-phase.ts';
import { assert, unreachable } from '../../../foundation/assert.ts';
import { versionOf } from '../apply-patch.ts';
import { stateProviderOf, topologyOf } from '../read-sections.ts';
import { nameIn } from '../topology/names.ts';
import {
  awaitsProvider,
  findOutcome,
  type KnownDecision,
  rememberDecision,
  resolveByParticipants,
  resolveDetached,
} from './decisions.ts';
import {
  type Holdings,
  type Lock,
  type ParticipantEffect,
  type ParticipantEvent,
  type ParticipantOutcome,
  type ParticipantRequest,
  type ParticipantRules,
  type ParticipantState,
  type ParticipantStep,
  SAFE_RULES,
} from './participant-state.ts';
import { planPrepare, refuseAuthority } from './plan-prepare.ts';

export function startParticipant(
  self: ParticipantState['self'],
  holdings: Holdings,
  rules: ParticipantRules = SAFE_RULES,
): ParticipantState {
  return { self, ...holdings, rules, task: undefined };
}

/**
 * Returns what this participant knows about a config change, such as whether it is prepared, committed or aborted here.
 */
export function changeState(state: ParticipantState, changeId: string): ChangeState {
  const config = versionOf(state.active);
  const known = knownDecision(state, changeId);
  if (known !== undefined) {
    const outcome = known.decision === 'commit' ? 'committed' : 'aborted';
    return { changeId, state: outcome, reason: known.reason, config };
  }
  const lock = lockOf(state, changeId);
  if (lock === undefined) return { changeId, state: 'unknown', reason: '', config };
  const { isDetached } = lock.change;
  return { changeId, state: 'prepared', reason: '', config, ...(isDetached && { isDetached }) };
}

export function stepParticipant(state: ParticipantState, event: ParticipantEvent): ParticipantStep {
  switch (event.kind) {
    case 'validated':
      return onValidated(state, event.refusal);
    case 'lock-stored':
      return onLockStored(state);
    case 'decision-read':
      return onDecisionRead(state, event);
    case 'decision-failed':
      return done(state, { kind: 'failed', reason: event.reason });
    case 'remembered':
      return onRemembered(state);
    case 'installed':
      return onInstalled(state);
    case 'released':
      return onReleased(state);
    default:
      assert(state.task === undefined, 'a participant handles one request at a time');
      return onRequest(state, event);
  }
}

function onRequest(state: ParticipantState, event: ParticipantRequest): ParticipantStep {
  switch (event.kind) {
    case 'prepare':
      return onPrepare(state, event.request);
    case 'commit':
      return onCommit(state, event.changeId, event.reason);
    case 'abort':
      return onAbort(state, event);
    case 'resolve':
      return onResolve(state, event);
    case 'catch-up':
      return onCatchUp(state, event.config);
    default:
      return unreachable(event);
  }
}

function onPrepare(state: ParticipantState, request: PrepareRequest): ParticipantStep {
  const { changeId } = request.change;
  const known = knownDecision(state, changeId);
  if (known !== undefined && state.rules.refuseLatePrepare) {
    return prepareAnswer(state, { kind: 'decided', decision: known.decision });
  }
  const plan = planPrepare(state, request);
  switch (plan.kind) {
    case 'answer':
      return prepareAnswer(state, plan.answer);
    case 'locked-already':
      return readAfterLock(state, plan.lock);
    case 'validate':
      return {
        state: { ...state, task: { kind: 'validating', lock: plan.lock } },
        effect: { kind: 'validate', next: plan.lock.next, previous: state.active },
      };
    default:
      return unreachable(plan);
  }
}

function onValidated(state: ParticipantState, refusal: Refusal | undefined): ParticipantStep {
  const { task } = state;
  assert(task?.kind === 'validating', 'nothing was being validated');
  const reason = refusal ?? refuseAuthority(state.active, task.lock);
  if (reason !== undefined) return prepareAnswer(state, { kind: 'refused', refusal: reason });
  return {
    state: { ...state, task: { kind: 'storing-lock', lock: task.lock } },
    effect: { kind: 'store-lock', lock: task.lock },
  };
}

function onLockStored(state: ParticipantState): ParticipantStep {
  const { task } = state;
  if (task?.kind === 'detaching')
    return stateAnswer({ ...state, lock: task.lock }, task.lock.change.changeId, true);
  assert(task?.kind === 'storing-lock', 'no lock was being stored');
  return readAfterLock({ ...state, lock: task.lock }, task.lock);
}

/**
 * Reads the change's decision from the state provider, after the config lock has been stored. This order ensures that
 * no lock is left behind. If the change was decided before this read, the read finds the decision. If it is decided
 * later, the lock already exists when the `commit` or `abort` message arrives, so that message releases the lock.
 */
function readAfterLock(state: ParticipantState, lock: Lock): ParticipantStep {
  if (!awaitsProvider(lock.change) || !state.rules.refuseLatePrepare) {
    return prepareAnswer(state, { kind: 'prepared' });
  }
  const { changeId } = lock.change;
  return {
    state: { ...state, task: { kind: 'deciding', changeId, forPrepare: true } },
    effect: { kind: 'read-decision', changeId },
  };
}

function onCommit(state: ParticipantState, changeId: string, reason: string): ParticipantStep {
  const known = knownDecision(state, changeId);
  if (known !== undefined) return stateAnswer(state, changeId);
  const lock = lockOf(state, changeId);
  if (lock === undefined) {
    // This instance has not prepared the change, so it must not store a commit decision. It may only read a decision
    // that another instance has stored.
    return providerIsKnown(state)
      ? ask(state, { kind: 'read-decision', changeId })
      : stateAnswer(state, changeId, true);
  }
  // Without a provider, the coordinator's message is enough, because it saw that all participants prepared.
  if (lock.change.authority === 'participants') return install(state, lock, reason);
  if (lock.change.isDetached === true) return stateAnswer(state, changeId, true);
  if (!state.rules.storeBeforeInstall) {
    const step = install(state, lock, reason);
    const { task } = step.state;
    assert(task?.kind === 'installing', 'an installation began');
    return { ...step, state: { ...step.state, task: { ...task, decideAfter: true } } };
  }
  return ask(state, { kind: 'decide', changeId, wish: 'commit', reason });
}

function onAbort(
  state: ParticipantState,
  { changeId, reason, withoutProvider }: Extract<ParticipantRequest, { kind: 'abort' }>,
): ParticipantStep {
  if (knownDecision(state, changeId) !== undefined) return stateAnswer(state, changeId);
  const lock = lockOf(state, changeId);
  // Without a state provider, a participant that has prepared a change may not abort it on request, because the others
  // may have committed it. It must ask them for the outcome instead.
  if (lock !== undefined && !awaitsProvider(lock.change)) return stateAnswer(state, changeId, true);
  if (lock !== undefined && withoutProvider === true) return detach(state, lock);
  if (lock !== undefined || (providerIsKnown(state) && withoutProvider !== true))
    return ask(state, { kind: 'decide', changeId, wish: 'abort', reason });
  return remember(state, { changeId, decision: 'abort', reason }, false);
}

function onResolve(
  state: ParticipantState,
  event: Extract<ParticipantRequest, { kind: 'resolve' }>,
): ParticipantStep {
  const { changeId } = event;
  const lock = lockOf(state, changeId);
  if (lock === undefined) return stateAnswer(state, changeId);
  if (!state.rules.keepLockWhileUndecided) return release(state, changeId, false);
  const { views } = event;
  const nameOf = nameIn(topologyOf(lock.next), topologyOf(state.active));
  const resolveAmong =
    lock.change.authority === 'provider' ? resolveDetached : resolveByParticipants;
  // The caller has asked nobody if it expected the provider to decide, but the change was detached meanwhile.
  if (views.length === 0 && !awaitsProvider(lock.change)) return stateAnswer(state, changeId, true);
  const resolution = (awaitsProvider(lock.change) ? findOutcome : resolveAmong)(views, nameOf);
  if (resolution === undefined) {
    const reason = 'it was not finished in time';
    return ask(state, { kind: 'decide', changeId, wish: 'abort', reason });
  }
  if (resolution.kind === 'stay') return done(state, { kind: 'failed', reason: resolution.reason });
  if (resolution.decision === 'commit') return install(state, lock, resolution.reason);
  return remember(state, { changeId, decision: 'abort', reason: resolution.reason }, false);
}

function onCatchUp(state: ParticipantState, config: ClusterConfig): ParticipantStep {
  const isNewer = config.meta.version > versionOf(state.active).version;
  const isOurs = config.meta.clusterUuid === state.self.clusterUuid;
  // The config is not installed while a change is prepared here. That change must be resolved first, because it may be
  // the one that produced this config.
  if (!isNewer || !isOurs || state.lock !== undefined) {
    return stateAnswer(state, config.meta.changeId);
  }
  return {
    state: {
      ...state,
      task: {
        kind: 'installing',
        config,
        from: 'peer',
        reason: 'caught up with the other instances',
        forPrepare: false,
      },
    },
    effect: { kind: 'install', from: 'peer', config },
  };
}

function onDecisionRead(
  state: ParticipantState,
  event: Extract<ParticipantEvent, { kind: 'decision-read' }>,
): ParticipantStep {
  const { task } = state;
  assert(task?.kind === 'deciding', 'no decision was requested');
  const { changeId, forPrepare } = task;
  if (task.installedAlready === true) return stateAnswer(state, changeId);
  const lock = lockOf(state, changeId);
  if (event.decision === 'none') {
    return forPrepare ? prepareAnswer(state, { kind: 'prepared' }) : stateAnswer(state, changeId);
  }
  if (event.decision === 'abort') {
    return remember(state, { changeId, decision: 'abort', reason: event.reason }, forPrepare);
  }
  if (lock !== undefined) return install(state, lock, event.reason, forPrepare);
  // The other instances committed the change without this instance, which must now fetch the new config from them.
  const config = versionOf(state.active);
  return done(state, {
    kind: 'state',
    state: { changeId, state: 'committed', reason: event.reason, config },
    look: true,
  });
}

function onRemembered(state: ParticipantState): ParticipantStep {
  const { task } = state;
  assert(task?.kind === 'remembering', 'no outcome was being recorded');
  const { decision, forPrepare } = task;
  const next = { ...state, decisions: task.decisions };
  // The abort is recorded before the lock is released, so a crash in between leaves a lock whose decision is known.
  if (decision.decision === 'abort' && lockOf(state, decision.changeId) !== undefined) {
    return release(next, decision.changeId, forPrepare);
  }
  return answerDecision(next, decision.changeId, forPrepare);
}

function onInstalled(state: ParticipantState): ParticipantStep {
  const { task } = state;
  assert(task?.kind === 'installing', 'nothing was being installed');
  const { config, forPrepare, reason } = task;
  const lock = task.from === 'lock' ? undefined : state.lock;
  const next = { ...state, active: config, lock };
  const { changeId } = config.meta;
  if (task.decideAfter === true) {
    return {
      state: { ...next, task: { kind: 'deciding', changeId, forPrepare, installedAlready: true } },
      effect: { kind: 'decide', changeId, wish: 'commit', reason },
    };
  }
  return remember(next, { changeId, decision: 'commit', reason }, forPrepare);
}

function onReleased(state: ParticipantState): ParticipantStep {
  const { task } = state;
  assert(task?.kind === 'releasing', 'no lock was being released');
  return answerDecision({ ...state, lock: undefined }, task.changeId, task.forPrepare);
}

function ask(
  state: ParticipantState,
  effect: Extract<ParticipantEffect, { kind: 'read-decision' | 'decide' }>,
): ParticipantStep {
  const task = { kind: 'deciding', changeId: effect.changeId, forPrepare: false } as const;
  return { state: { ...state, task }, effect };
}

function install(
  state: ParticipantState,
  lock: Lock,
  reason: string,
  forPrepare = false,
): ParticipantStep {
  return {
    state: {
      ...state,
      task: { kind: 'installing', config: lock.next, from: 'lock', reason, forPrepare },
    },
    effect: { kind: 'install', from: 'lock', config: lock.next },
  };
}

function detach(state: ParticipantState, { change, next }: Lock): ParticipantStep {
  const lock: Lock = { change: { ...change, isDetached: true }, next };
  return {
    state: { ...state, task: { kind: 'detaching', lock } },
    effect: { kind: 'detach-lock', lock },
  };
}

function release(state: ParticipantState, changeId: string, forPrepare: boolean): ParticipantStep {
  return {
    state: { ...state, task: { kind: 'releasing', changeId, forPrepare } },
    effect: { kind: 'release' },
  };
}

function remember(
  state: ParticipantState,
  what: Omit<KnownDecision, 'version'>,
  forPrepare: boolean,
): ParticipantStep {
  const decision = { ...what, version: versionOf(state.active).version };
  const decisions = rememberDecision(state.decisions, decision);
  return {
    state: { ...state, task: { kind: 'remembering', decisions, decision, forPrepare } },
    effect: { kind: 'remember', decisions },
  };
}

function answerDecision(
  state: ParticipantState,
  changeId: string,
  forPrepare: boolean,
): ParticipantStep {
  const known = knownDecision(state, changeId);
  if (!forPrepare) return stateAnswer(state, changeId);
  return prepareAnswer(state, { kind: 'decided', decision: known?.decision ?? 'abort' });
}

function stateAnswer(state: ParticipantState, changeId: string, look = false): ParticipantStep {
  return done(state, { kind: 'state', state: changeState(state, changeId), look });
}

function prepareAnswer(state: ParticipantState, answer: PrepareAnswer): ParticipantStep {
  return done(state, { kind: 'prepare-answer', answer });
}

function done(state: ParticipantState, outcome: ParticipantOutcome): ParticipantStep {
  return { state: { ...state, task: undefined }, effect: { kind: 'done', outcome } };
}

function lockOf(state: ParticipantState, changeId: string): Lock | undefined {
  return state.lock?.change.changeId === changeId ? state.lock : undefined;
}

function knownDecision(state: ParticipantState, changeId: string): KnownDecision | undefined {
  return state.decisions.find((decision) => decision.changeId === changeId);
}

/** Returns whether this instance has a state provider to ask, according to its active or prepared config. */
function providerIsKnown(state: ParticipantState): boolean {
  return stateProviderOf(state.active ?? state.lock?.next) !== undefined;
}
