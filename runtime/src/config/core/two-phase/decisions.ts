/**
 * The rules for deciding whether a change of the cluster config commits or aborts. Any instance may have to apply them,
 * for example when the change's coordinator has died.
 *
 * With a state provider, the decision is stored there, and can be written only once. `commit` is written in one
 * transaction with the "head" (the provider's record of the current config), and only if the head still names the
 * config on which the change is based. Each config therefore has at most one successor. If the head is missing, the
 * provider has lost its data. A change without a stored decision may then have been decided before the loss.
 *
 * Without a provider, a change commits if and only if all participants have prepared it. A participant that has not
 * prepared the change can refuse it, which means that it will never prepare it. A participant that has prepared it can
 * no longer refuse. So the change is aborted if any participant has refused it. It is committed if any participant has
 * committed it, or if all have prepared it.
 *
 * If the provider is lost while a change is prepared, its decision is lost too. The change would then block the one that
 * leaves the provider, so the participants settle it. Each of them *detaches* it: it durably promises to take the
 * outcome only from the other participants. This is safe even if the provider is merely cut off, or comes back:
 * 1. A config takes effect only where it is installed, and a participant that has installed it reports `committed`
 *    instead of detaching. One such report commits the change everywhere.
 * 2. The change is aborted only if a participant has refused it, or all have detached it. Nobody has installed it then,
 *    and nobody can any more. A `commit` in the provider was never acknowledged, because that follows the installation.
 * 3. A participant whose address another instance has taken, as after a restart without a volume, holds no config. It
 *    counts as detached. A commit that it alone had installed is lost with it.
 * 4. A silent participant may have installed the change, so the others wait for it. Only an administrator can declare it
 *    stopped, and the change is then committed, unless its base already has a successor.
 * 5. A head that names a change which was aborted in this way is void, and is written again like a lost one.
 *
 * The change that leaves the provider, or a repair that is made without it, needs every enabled instance. So it fails
 * on any that has a newer config, and while it is prepared, no change can be prepared for the provider to decide.
 */
import type { ClusterConfig, ConfigVersion } from '../../../contract/cluster-config.ts';
import type { ConfigHead, Decision } from '../../../contract/provider-records.ts';
import type { Change, ChangeState } from '../../../contract/two-phase.ts';
import { sameVersion } from '../apply-patch.ts';
import type { NameOf } from '../topology/names.ts';

export type DecisionKind = Decision['decision'];

export type DecisionPlan =
  /**
   * The state provider's record of the current config names this change, so the change was committed, although its
   * decision record is missing.
   */
  | { readonly kind: 'committed-before' }
  | { readonly kind: 'write'; readonly decision: DecisionKind; readonly reason: string }
  | { readonly kind: 'wait'; readonly reason: string };

export interface DecisionQuestion {
  readonly changeId: string;
  readonly wish: DecisionKind;
  readonly reason: string;
  /**
   * The config on which the change is based. If this instance does not know the change, its own active config is used
   * instead.
   */
  readonly base: ConfigVersion;
  /** The provider's record of the current config, or undefined if it has none. */
  readonly head: ConfigHead | undefined;
}

/**
 * Chooses what to write to the state provider for a config change that has no stored decision yet: `commit`, `abort`,
 * or nothing.
 */
export function planDecision(question: DecisionQuestion): DecisionPlan {
  const { head, base, wish, reason } = question;
  if (head?.changeId === question.changeId) return { kind: 'committed-before' };
  if (head === undefined && base.version > 0) {
    return {
      kind: 'wait',
      reason:
        'the state provider has lost the record of the current config, so it cannot store a decision',
    };
  }
  if (wish === 'abort') return { kind: 'write', decision: 'abort', reason };
  const present = head?.config ?? { version: 0, checksum: '' };
  if (sameVersion(present, base)) return { kind: 'write', decision: 'commit', reason };
  // The record is behind after an offline repair, or if the provider has lost data, until an instance has renewed it.
  const cause =
    present.version < base.version
      ? `the state provider still records version ${present.version}. Try again once all enabled instances have run for a few seconds`
      : `version ${present.version} was committed meanwhile`;
  return {
    kind: 'write',
    decision: 'abort',
    reason: `it is based on config version ${base.version}, and ${cause}`,
  };
}

export interface ParticipantView {
  readonly uuid: string;
  /** `replaced` means that another instance responds at its address. `stopped` is an administrator's word for a silent one. */
  readonly state: ChangeState['state'] | 'detached' | 'replaced' | 'unreachable' | 'stopped';
}

export type Resolution =
  | { readonly kind: 'decided'; readonly decision: DecisionKind; readonly reason: string }
  | { readonly kind: 'stay'; readonly reason: string };

/**
 * Works out whether a config change is committed, aborted or still open in a cluster without a state provider. `views`
 * holds the state that each participant, including this instance, reports for the change.
 */
export function resolveByParticipants(
  views: readonly ParticipantView[],
  nameOf: NameOf = String,
): Resolution {
  const known = findOutcome(views, nameOf) ?? awaitAll(views, 'prepared', nameOf);
  if (known !== undefined) return known;
  // A replaced participant may have refused the change, and its successor does so if the coordinator asks it.
  const replaced = views.find((view) => view.state === 'replaced');
  if (replaced === undefined)
    return { kind: 'decided', decision: 'commit', reason: 'all participants have prepared it' };
  return {
    kind: 'decided',
    decision: 'abort',
    reason: `${nameOf(replaced.uuid)} has lost its data`,
  };
}

/** Works out the outcome of a change that the state provider should have decided, and that this instance has detached. */
export function resolveDetached(
  views: readonly ParticipantView[],
  nameOf: NameOf = String,
): Resolution {
  const known = findOutcome(views, nameOf) ?? awaitAll(views, 'detached', nameOf);
  if (known !== undefined) return known;
  const stopped = views.find((view) => view.state === 'stopped');
  if (stopped !== undefined) {
    const reason = `${nameOf(stopped.uuid)} may have committed it`;
    return { kind: 'decided', decision: 'commit', reason };
  }
  const reason = 'the state provider is unavailable, and no instance has committed it';
  return { kind: 'decided', decision: 'abort', reason };
}

/** Waits unless every participant that can still act has reached this state. */
function awaitAll(
  views: readonly ParticipantView[],
  wanted: ParticipantView['state'],
  nameOf: NameOf,
): Resolution | undefined {
  const open = views.filter(({ state }) => ![wanted, 'replaced', 'stopped'].includes(state));
  if (open.length === 0) return undefined;
  const who = open.map((view) => `${nameOf(view.uuid)} is ${view.state}`).join(', ');
  return { kind: 'stay', reason: `the outcome depends on all participants, and ${who}` };
}

/** Returns the outcome that some participant already knows. It is final, whoever decides the change. */
export function findOutcome(
  views: readonly ParticipantView[],
  nameOf: NameOf = String,
): Resolution | undefined {
  const committed = views.find((view) => view.state === 'committed');
  if (committed !== undefined) {
    return {
      kind: 'decided',
      decision: 'commit',
      reason: `${nameOf(committed.uuid)} has committed it`,
    };
  }
  const aborted = views.find((view) => view.state === 'aborted');
  if (aborted !== undefined) {
    return { kind: 'decided', decision: 'abort', reason: `${nameOf(aborted.uuid)} has refused it` };
  }
  return undefined;
}

/** Whether this participant takes the outcome of its prepared change from the state provider. */
export function awaitsProvider({ authority, isDetached }: Change): boolean {
  return authority === 'provider' && isDetached !== true;
}

/** Whether the head names a change that the participants have aborted while the state provider was unavailable. */
export function isVoid(
  { changeId }: ConfigHead,
  active: ClusterConfig,
  known: readonly KnownDecision[],
): boolean {
  if (changeId === active.meta.changeId) return false;
  return known.some((one) => one.changeId === changeId && one.decision === 'abort');
}

export interface KnownDecision {
  readonly changeId: string;
  readonly decision: DecisionKind;
  readonly reason: string;
  /** This instance's config version when it learned of the decision. */
  readonly version: number;
}

const DECISIONS_KEPT = 200;

/**
 * Adds a decision to the list, which keeps the last 200 decisions and all that were made at the current config version.
 *
 * An abort is remembered so that this instance refuses a delayed `prepare` of the aborted change. That matters only
 * while the config on which the change is based is still active. Afterwards the `prepare` is refused as outdated
 * anyway, so decisions from earlier config versions can safely be forgotten.
 */
export function rememberDecision(
  known: readonly KnownDecision[],
  decision: KnownDecision,
): readonly KnownDecision[] {
  const others = known.filter((other) => other.changeId !== decision.changeId);
  const all = [...others, decision];
  const surplus = all.length - DECISIONS_KEPT;
  return all.filter((one, index) => index >= surplus || one.version >= decision.version);
}
