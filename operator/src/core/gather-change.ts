/**
 * Combines the edits of one reconcile into one change of the cluster config.
 *
 * Instances that have lost their data are replaced first, in a change of their own. The failover coordinator may be
 * among them, and their replacement must not fail because an unrelated edit is rejected. A state
 * provider that is lost cannot decide that change, so the move to another one then goes into it too.
 *
 * If an instance rejects a change, the operator tries the parts of that change separately. It does not repeat the same
 * change until the spec, the config or the pods have changed. It would only be rejected again, and each attempt locks
 * the config on every instance.
 */
import { hashJson, stateProviderOf } from '@tonearm/runtime/internal/config';
import type { Sections, Topology } from '@tonearm/runtime/internal/contract';
import { closeDraft, editInOrder, openDraft, toJson } from './config-draft.ts';
import { isLeavingLostProvider, sameProvider } from './failover/failover-change.ts';
import { isGone, podSlotsOf } from './pods/pod-slots.ts';
import type { ClusterSnapshot } from './snapshot.ts';
import { statusOf } from './snapshot.ts';
import { memberSets } from './spec/wanted-sets.ts';
import { readTopology, serversOf } from './topology.ts';
import type { Action, ChangeTarget, Reason, Verdict } from './verdict.ts';
import { act, wait } from './verdict.ts';

const EXPULSIONS: readonly string[] = ['ExpellingReplicaSet', 'ExpellingInstance'];

export function gatherChange(
  snapshot: ClusterSnapshot,
  verdicts: readonly Verdict[],
): readonly Verdict[] {
  // If any rule has returned `stop`, the cluster must stay as it is, so no config change is made.
  if (verdicts.some(({ kind }) => kind === 'stop')) return [];
  const requested = verdicts.filter((verdict) => verdict.kind === 'edit');
  const edits = chooseEdits(snapshot, requested);
  if (edits.length === 0) return [];
  const whole = judgeDesiredChange(snapshot, edits);
  if (whole.kind === 'unchanged') return [];
  if (whole.kind === 'open') return drive(snapshot, whole);
  const part = divide(snapshot, edits)
    .map((each) => judgeDesiredChange(snapshot, each))
    .find(({ kind }) => kind === 'open');
  if (part?.kind !== 'open') return [refuse(tellRefusal(snapshot, whole.message, edits))];
  const held = tellEdits(edits.filter((edit) => !part.edits.includes(edit)));
  const refusal = refuse(`The config was rejected: ${whole.message}. Held back: ${held}`);
  return [refusal, ...drive(snapshot, part)];
}

type EditVerdict = Extract<Verdict, { kind: 'edit' }>;

interface OpenChange {
  readonly kind: 'open';
  readonly wish: string;
  readonly sections: Sections;
  readonly edits: readonly EditVerdict[];
}

type Judged =
  | OpenChange
  | { readonly kind: 'unchanged' }
  | { readonly kind: 'refused'; readonly message: string };

/** Returns the edits that must go first, or all of them. */
function chooseEdits(
  snapshot: ClusterSnapshot,
  requested: readonly EditVerdict[],
): readonly EditVerdict[] {
  const isLeaving = isLeavingLostProvider(snapshot);
  const first = requested.filter(
    ({ reason }) => reason === 'ReplacingInstance' || (isLeaving && reason === 'ChangingFailover'),
  );
  if (isLeaving && changesProvider(snapshot, first))
    return withExpulsions(snapshot, first, requested);
  const replacing = first.filter(({ reason }) => reason === 'ReplacingInstance');
  if (replacing.length === 0) return requested;
  const hasProvider = stateProviderOf(snapshot.config) !== undefined;
  return hasProvider ? replacing : withExpulsions(snapshot, replacing, requested);
}

function changesProvider({ config }: ClusterSnapshot, edits: readonly EditVerdict[]): boolean {
  const edited = editInOrder(...edits.map(({ edit }) => edit))(openDraft(config));
  if (edited.kind === 'refused') return true;
  return !sameProvider(readTopology(config).failover, edited.draft.topology.failover);
}

/**
 * Without a state provider, every instance that a change does not expel must prepare it. A lost instance that is leaving
 * anyway is never replaced, so it blocks the replacements that its expulsion waits for. Both then go into one change.
 */
function withExpulsions(
  snapshot: ClusterSnapshot,
  replacing: readonly EditVerdict[],
  requested: readonly EditVerdict[],
): readonly EditVerdict[] {
  if (snapshot.lastChange.kind !== 'aborted') return replacing;
  const both = requested.filter(
    (edit) => replacing.includes(edit) || EXPULSIONS.includes(edit.reason),
  );
  return judgeDesiredChange(snapshot, both).kind === 'open' ? both : replacing;
}

function judgeDesiredChange(snapshot: ClusterSnapshot, edits: readonly EditVerdict[]): Judged {
  const edited = editInOrder(...edits.map(({ edit }) => edit))(openDraft(snapshot.config));
  if (edited.kind === 'refused') return edited;
  const sections = closeDraft(edited.draft, snapshot.config);
  if (sections === undefined) return { kind: 'unchanged' };
  const wish = hashJson({
    base: toJson(snapshot.config?.meta.checksum ?? ''),
    sections: toJson(sections),
    generation: snapshot.cluster.metadata.generation ?? 0,
    judges: toJson(judgesOf(snapshot)),
  });
  const refused = snapshot.rejectedChanges.find((one) => one.wish === wish);
  if (refused !== undefined) return { kind: 'refused', message: refused.message };
  return { kind: 'open', wish, sections, edits };
}

/**
 * Splits a rejected config change into parts to try separately, so that an invalid application config section does not
 * keep instances from joining or leaving. A change that enables a new role is not split, because the role may need the
 * sections that come with it. An empty list means that there are no parts to try.
 */
function divide(
  { config }: ClusterSnapshot,
  edits: readonly EditVerdict[],
): readonly (readonly EditVerdict[])[] {
  const sections = edits.filter(({ reason }) => reason === 'ChangingConfig');
  const others = edits.filter((edit) => !sections.includes(edit));
  if (config === undefined || sections.length === 0 || others.length === 0) return [];
  const edited = editInOrder(...others.map(({ edit }) => edit))(openDraft(config));
  if (edited.kind === 'refused') return [sections];
  const known = rolesIn(readTopology(config));
  const isNew = rolesIn(edited.draft.topology).some((role) => !known.includes(role));
  return isNew ? [] : [others, sections];
}

function rolesIn({ replicasets }: Topology): readonly string[] {
  return Object.values(replicasets).flatMap(({ roles }) => roles);
}

function refuse(message: string): Verdict {
  return { kind: 'refuse', reason: 'ConfigRefused', message };
}

function drive(
  snapshot: ClusterSnapshot,
  { wish, sections, edits }: OpenChange,
): readonly Verdict[] {
  const ending = endingMember(snapshot);
  if (ending !== undefined) {
    return [
      wait('InstanceEnding', `The cluster config will change once pod ${ending} has terminated.`),
    ];
  }
  const message = tellEdits(edits);
  const action: Action = {
    kind: 'change',
    wish,
    sections,
    targets: targetsOf(snapshot),
    missing: missingOf(snapshot),
    locks: [...new Set(snapshot.instances.flatMap((one) => statusOf(one)?.preparedChangeId ?? []))],
    message,
  };
  return [act([action], 'ChangingConfig', message), ...explainDelay(snapshot, wish)];
}

function tellEdits(edits: readonly Reason[]): string {
  return edits
    .map(({ message }) => message)
    .join(' ')
    .slice(0, 500);
}

/** Builds the message for a rejected change. It lists the change's edits, except for the very first config. */
function tellRefusal({ config }: ClusterSnapshot, why: string, edits: readonly Reason[]): string {
  const hasOthers = edits.length > 1 && config !== undefined;
  const others = hasOthers ? `. The same change also contains: ${tellEdits(edits)}` : '';
  return `The config was rejected, and none of it was applied: ${why}${others}`;
}

/**
 * Returns the name of a terminating pod whose instance is a cluster member and still responds, if there is one. No
 * config change should start then. The instance may stop at any moment, and the change would wait for it until the
 * timeout. That would block all other work on the cluster, including recreating the pod. Once the pod is gone, a change
 * either skips the instance or includes its replacement.
 */
function endingMember({ instances, config }: ClusterSnapshot): string | undefined {
  const members = serversOf(readTopology(config)).map(({ uuid }) => uuid);
  return instances
    .filter(({ terminating }) => terminating)
    .find((instance) => members.includes(statusOf(instance)?.uuid ?? ''))?.podName;
}

/**
 * Returns a value that identifies the current pods and their roles, since the pods validate each config change. A
 * rejected change is retried when this value changes, because new pods may run code that accepts it.
 */
function judgesOf({ instances, roles = [] }: ClusterSnapshot): unknown {
  const pods = instances.map(({ podName, createdMs }) => `${podName} ${createdMs}`).toSorted();
  return [pods, roles.map(({ name, dependencies }) => [name, ...dependencies]).toSorted()];
}

/** Reports why the change is blocked, if the last attempt at the same change was aborted or left undecided. */
function explainDelay({ lastChange }: ClusterSnapshot, wish: string): readonly Verdict[] {
  if (lastChange.kind !== 'aborted' && lastChange.kind !== 'undecided') return [];
  if (lastChange.wish !== wish) return [];
  return [{ kind: 'complain', reason: 'ConfigChangeBlocked', message: lastChange.reason }];
}

function targetsOf({ instances }: ClusterSnapshot): readonly ChangeTarget[] {
  return instances.flatMap((instance) => {
    const status = statusOf(instance);
    if (status === undefined) return [];
    return [{ uuid: status.uuid, name: instance.podName, address: instance.address }];
  });
}

/**
 * Returns the UUIDs of the instances that are known to be down, which a config change may skip. An instance that merely
 * does not respond is not included if its pod is ready. It may still be running, and taking part in another change.
 */
function missingOf(snapshot: ClusterSnapshot): readonly string[] {
  if (snapshot.config === undefined) return [];
  const slots = memberSets(snapshot).flatMap((replicaSet) => podSlotsOf(snapshot, replicaSet));
  const gone = slots.filter(isGone).flatMap(({ server }) => server?.uuid ?? []);
  // The config may also have instances without a ReplicaSet or a pod, if the Cluster was recreated with fewer sets.
  const withSlot = new Set(slots.map(({ server }) => server?.uuid));
  const homeless = serversOf(readTopology(snapshot.config))
    .filter(({ uuid }) => !withSlot.has(uuid))
    .filter(({ alias }) => !snapshot.instances.some(({ podName }) => podName === alias));
  return [...gone, ...homeless.map(({ uuid }) => uuid)];
}
