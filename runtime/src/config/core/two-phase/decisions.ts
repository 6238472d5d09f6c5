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
 */
import type { ConfigVersion } from '../../../contract/cluster-config.ts';
import type { ConfigHead, Decision } from '../../../contract/provider-records.ts';
import type { ChangeState } from '../../../contract/two-phase.ts';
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
  readonly state: ChangeState['state'] | 'unreachable';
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
  const open = views.filter((view) => view.state !== 'prepared');
  if (open.length === 0) {
    return { kind: 'decided', decision: 'commit', reason: 'all participants have prepared it' };
  }
  const who = open.map((view) => `${nameOf(view.uuid)} is ${view.state}`).join(', ');
  return { kind: 'stay', reason: `the outcome depends on all participants, and ${who}` };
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
