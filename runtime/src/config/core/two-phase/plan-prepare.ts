/**
 * The first checks that an instance runs when it is asked to prepare a change of the cluster config, before it
 * validates or stores anything. The instance computes the new config itself and compares the result with the checksum
 * in the request, so that every instance that prepares holds the same config.
 */
import type { ClusterConfig } from '../../../contract/cluster-config.ts';
import type {
  Change,
  PrepareAnswer,
  PrepareRequest,
  Refusal,
} from '../../../contract/two-phase.ts';
import {
  applyPatch,
  buildConfig,
  checksumSections,
  sameVersion,
  staleBase,
  versionOf,
} from '../apply-patch.ts';
import { canonicalJson } from '../canonical-json.ts';
import { authorityOf } from '../provider-change.ts';
import { topologyOf } from '../read-sections.ts';
import { nameIn } from '../topology/names.ts';
import { findNeeded, REPAIR_AUTHOR } from './decide-participants.ts';

interface PreparedChange {
  readonly change: Change;
  readonly next: ClusterConfig;
}

export interface PrepareContext {
  readonly self: { readonly uuid: string; readonly clusterUuid: string };
  readonly active: ClusterConfig | undefined;
  readonly lock: PreparedChange | undefined;
}

export type PreparePlan =
  | { readonly kind: 'answer'; readonly answer: PrepareAnswer }
  | { readonly kind: 'locked-already'; readonly lock: PreparedChange }
  | { readonly kind: 'validate'; readonly lock: PreparedChange };

export function planPrepare(context: PrepareContext, request: PrepareRequest): PreparePlan {
  const { change } = request;
  const { lock } = context;
  if (lock?.change.changeId === change.changeId) {
    if (sameAgreement(lock.change, change)) return { kind: 'locked-already', lock };
    return refused('CONFIG_INVALID', 'Another change with the same id is prepared here.', 'change');
  }
  if (lock !== undefined) {
    return refused(
      'CONFIG_LOCKED',
      `Instance ${nameIn(topologyOf(lock.next))(context.self.uuid)} has prepared change ${lock.change.changeId.slice(0, 12)} by ` +
        `"${lock.change.author}" and is waiting for its decision. Try again when it is settled.`,
    );
  }
  const stranger = refuseStranger(context, change);
  if (stranger !== undefined) return stranger;

  const computed = computeNext(context, request);
  if (computed.kind !== 'next') return computed;
  const { next } = computed;
  if (next.meta.checksum !== request.result.checksum) {
    return refused(
      'CONFIG_INVALID',
      `The patch produces a different config here (${next.meta.checksum.slice(0, 8)}) than expected ` +
        `(${request.result.checksum.slice(0, 8)}). All instances must run the same version.`,
      'result',
    );
  }
  return { kind: 'validate', lock: { change, next } };
}

function refuseStranger(context: PrepareContext, change: Change): PreparePlan | undefined {
  const { self } = context;
  if (change.clusterUuid !== self.clusterUuid) {
    return refused(
      'CONFIG_INVALID',
      `The change is for cluster ${change.clusterUuid}, and this instance belongs to ${self.clusterUuid}.`,
      'change.clusterUuid',
    );
  }
  if (change.participants.some((participant) => participant.uuid === self.uuid)) return undefined;
  // The config is not at fault: every restart of a router without a volume leads here until it has joined again.
  return refused(
    'CONFIG_ABORTED',
    `Instance ${nameIn(topologyOf(context.active))(self.uuid)} is not among the participants of the change, but is running at the address of one. ` +
      'If it was restarted without its data, try again once it has joined in place of the old instance.',
    'change.participants',
  );
}

/** Returns the active config if it is the direct predecessor of `next`. */
export function baseOf(
  active: ClusterConfig | undefined,
  next: ClusterConfig,
): ClusterConfig | undefined {
  return active?.meta.version === next.meta.version - 1 ? active : undefined;
}

type ComputedNext = PreparePlan | { readonly kind: 'next'; readonly next: ClusterConfig };

function computeNext(context: PrepareContext, request: PrepareRequest): ComputedNext {
  const { change, full } = request;
  const has = versionOf(context.active);
  if (sameVersion(has, change.base)) {
    const applied = applyPatch(context.active, request.patch, change);
    if (applied.kind === 'refused') return { kind: 'answer', answer: applied };
    return { kind: 'next', next: applied.config };
  }
  if (has.version >= change.base.version) {
    return { kind: 'answer', answer: { kind: 'refused', refusal: staleBase(has, change.base) } };
  }
  if (full === undefined) return { kind: 'answer', answer: { kind: 'base-differs', has } };
  if (checksumSections(full.sections) !== full.meta.checksum) {
    return refused('CONFIG_INVALID', 'The checksum does not match the config.', 'full');
  }
  return { kind: 'next', next: buildConfig(full.sections, change) };
}

/**
 * Returns a refusal if this participant disagrees with the coordinator about who decides the change (the state provider
 * or the participants), or, without a state provider, about who must prepare it. `next` must have been validated.
 */
export function refuseAuthority(
  active: ClusterConfig | undefined,
  { change, next }: PreparedChange,
): Refusal | undefined {
  const base = baseOf(active, next);
  // An instance that does not have the config on which the change is based cannot tell whether the change replaces the
  // state provider. It therefore accepts the coordinator's word that the participants decide. So it does for a repair,
  // whose coordinator may have found the provider unavailable.
  const mayChangeProvider = base === undefined && change.base.version > 0;
  const authority =
    (mayChangeProvider || change.author === REPAIR_AUTHOR) && change.authority === 'participants'
      ? change.authority
      : authorityOf(base, next);
  if (change.authority !== authority) {
    return refusal(
      'CONFIG_INVALID',
      `The decision must be kept by the ${authority}, not by the ${change.authority}.`,
      'change.authority',
    );
  }
  if (authority === 'provider') return undefined;
  // If this instance has missed changes, `base` is undefined, and only the instances of `next` are required. `active`
  // must not be used in its place, because it is outdated and could list instances that are no longer enabled.
  const previous = topologyOf(base);
  const [left] = findNeeded(previous, topologyOf(next), change.participants, change.author);
  if (left === undefined) return undefined;
  return refusal(
    'CONFIG_INVALID',
    `Without a state provider every enabled instance must prepare, but ${nameIn(previous, topologyOf(next))(left.uuid)} is left out.`,
    'change.participants',
  );
}

/** Compares the fields that two prepares of one change must share. The author, message and addresses may differ. */
function sameAgreement(a: Change, b: Change): boolean {
  const essence = (change: Change): string =>
    canonicalJson({
      base: change.base,
      authority: change.authority,
      participants: change.participants.map((participant) => participant.uuid).toSorted(),
    });
  return essence(a) === essence(b);
}

function refused(code: string, message: string, field?: string): PreparePlan {
  return {
    kind: 'answer',
    answer: { kind: 'refused', refusal: refusal(code, message, field) },
  };
}

function refusal(code: string, message: string, field?: string): Refusal {
  return field === undefined ? { code, message } : { code, message, field };
}
