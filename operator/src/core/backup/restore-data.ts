/**
 * Implements the bootstrap modes `Restore` and `RestoreOrNew`, and a standby's first copy.
 * Every instance downloads its replica set's data
 * before it has a config. The first config is committed only when all downloads are complete, so a cluster never starts
 * with part of a backup.
 */

import {
  type BackupLocation,
  RESTORED_SECTION,
  type RestoredSet,
  type RestorePlan,
  type RestoreProgress,
  restoredSetName,
  STANDBY_SECTION,
} from '@tonearm/runtime/internal/contract';
import type { ReplicaSet } from '../../api/v1alpha1/replica-set.ts';
import type { ReasonName } from '../alarms/reasons.ts';
import type { Edit } from '../config-draft.ts';
import { podSlotsOf } from '../pods/pod-slots.ts';
import { refuseRoles } from '../rules/topology/join-instances.ts';
import { withoutVolume } from '../site/standby.ts';
import type { ClusterSnapshot, RestoreFacts } from '../snapshot.ts';
import { storesBuckets } from '../spec/roles.ts';
import { wantedGroups } from '../spec/wanted-groups.ts';
import { comingTemplated, isLeaving, memberSets } from '../spec/wanted-sets.ts';
import { type Action, act, type Reason, type Verdict, wait } from '../verdict.ts';
import { refuseOwnUuid, restoresOwnBackups } from './earlier-backups.ts';

interface Download {
  readonly name: string;
  readonly address: string;
  readonly set: RestoredSet;
  /** The progress of this instance's download, or undefined if the download has not started. */
  readonly progress: RestoreProgress | undefined;
}

const POLL_MS = 250;

export function restoreData(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { cluster, config, restore } = snapshot;
  const { standby, bootstrap } = cluster.spec;
  const isWanted =
    bootstrap.mode === 'Restore' || standby !== undefined || restoresOwnBackups(snapshot);
  if (config !== undefined || !isWanted) return [];
  if (standby?.promote !== undefined) {
    const message = 'A new Cluster cannot be promoted. Create it without spec.standby.promote.';
    return fail('StandbyNotStarted', message);
  }
  if (restore === undefined) return waitFor('Looking up the backup.');
  if (restore.kind === 'failed') return [reportFailure(snapshot, restore)];
  const reused = refuseOwnUuid(snapshot, [restore.plan.clusterUuid]);
  if (reused.length > 0) return reused;
  const [coming] = comingTemplated(snapshot);
  if (coming !== undefined) return waitFor(`ReplicaSet ${coming.name} is being created.`);
  if (standby === undefined) return download(snapshot, restore);
  return download(snapshot, { ...restore, plan: forOwnSets(snapshot, restore.plan) });
}

function reportFailure(
  { cluster }: ClusterSnapshot,
  failure: Extract<RestoreFacts, { kind: 'failed' }>,
): Verdict {
  const choices =
    cluster.spec.bootstrap.mode === 'RestoreOrNew'
      ? ' To choose a cluster, a time or a backup, use mode Restore, and give spec.bootstrap.restore the destination as its source, and the same encryption.'
      : '';
  const message = failure.message + choices;
  return { ...failure, kind: 'stop', refused: true, reason: 'RestoreFailed', message };
}

/** Leaves out the replica sets of which this standby keeps no copy. */
function forOwnSets(snapshot: ClusterSnapshot, plan: RestorePlan): RestorePlan {
  const skipped = withoutVolume(snapshot);
  const { name: own } = snapshot.cluster.metadata;
  return {
    ...plan,
    sets: plan.sets.filter(
      ({ name }) => !skipped.includes(restoredSetName(name, plan.cluster, own)),
    ),
    standby: { ...(plan.standby as object), without_volume: skipped },
  };
}

function download(
  snapshot: ClusterSnapshot,
  restore: Extract<RestoreFacts, { kind: 'planned' }>,
): readonly Verdict[] {
  const { plan, source } = restore;
  const pairs = pairSets(snapshot, plan);
  const mismatch = checkGroups(snapshot, plan) ?? checkPairs(snapshot, plan, pairs);
  if (mismatch !== undefined) return fail('RestoreMismatch', mismatch);
  // A rejected replica set would be missing from the first config, and its buckets would then seem lost.
  const [rejected] = [...pairs.values()].flatMap((replicaSet) => refuseRoles(snapshot, replicaSet));
  if (rejected !== undefined) return fail(rejected.reason, rejected.message);
  const downloads = downloadsOf(snapshot, restore, pairs);
  const failed = downloads.find(({ progress }) => progress?.state === 'failed');
  if (failed !== undefined && !restore.mayRetry) {
    return fail('RestoreFailed', `${failed.name}: ${failed.progress?.error ?? ''}`);
  }
  const message = `Backup ${plan.backup} of ${plan.cluster} is restored to ${plan.time}`;
  const warnings = warningsOf(plan);
  if (downloads.every(({ progress }) => progress?.state === 'complete')) {
    const edit = firstConfig(plan);
    const why = { reason: 'Restoring', message: `${message}.${warnings}` } as const;
    return [{ kind: 'edit', edit, ...why }, ...recordWarnings(snapshot, plan, why)];
  }
  return continueDownloads(
    downloads,
    { id: plan.id, source },
    `${message}: ${percentOf(downloads)}%.${warnings}`,
  );
}

function warningsOf({ warnings = [] }: RestorePlan): string {
  return warnings.map((warning) => ` ${warning}`).join('');
}

/** The conditions show the warnings only while the restore runs, so each also becomes an event. */
function recordWarnings(
  { cluster }: ClusterSnapshot,
  { warnings = [] }: RestorePlan,
  { reason, message }: Reason,
): readonly Verdict[] {
  const regarding = { kind: 'Cluster', name: cluster.metadata.name } as const;
  const events = warnings.map(
    (note): Action => ({
      kind: 'event',
      regarding,
      type: 'Warning',
      action: 'Restore',
      reason,
      note,
    }),
  );
  return events.length === 0 ? [] : [act(events, reason, message)];
}

function continueDownloads(
  downloads: readonly Download[],
  request: { readonly id: string; readonly source: BackupLocation },
  message: string,
): readonly Verdict[] {
  const actions = downloads
    .filter(({ progress }) => progress === undefined || progress.state === 'failed')
    .map(
      ({ address, set }): Action => ({ kind: 'restore', address, request: { ...request, set } }),
    );
  return [...(actions.length > 0 ? [act(actions, 'Restoring', message)] : []), ...waitFor(message)];
}

/**
 * Decides which of the cluster's replica sets restores each replica set of the backup. Sets are paired by name first.
 * The remaining storage replica sets of a vshard group are interchangeable, and are paired in order, except
 * on a standby.
 */
function pairSets(
  snapshot: ClusterSnapshot,
  plan: RestorePlan,
): ReadonlyMap<RestoredSet, ReplicaSet> {
  const free = new Set(
    memberSets(snapshot).filter((one) => one.spec.replicas > 0 && !isLeaving(snapshot, one)),
  );
  const pairs = new Map<RestoredSet, ReplicaSet>();
  const pair = (set: RestoredSet, isWanted: (name: string) => boolean): void => {
    const found = [...free].find(
      ({ metadata, spec }) =>
        isWanted(metadata.name) &&
        storesBuckets(spec.roles, snapshot.roles ?? []) === set.isStorage &&
        (!set.isStorage || spec.vshardGroup === set.group),
    );
    if (found === undefined || pairs.has(set)) return;
    pairs.set(set, found);
    free.delete(found);
  };
  const { name: cluster } = snapshot.cluster.metadata;
  for (const set of plan.sets) {
    pair(set, (name) => name === restoredSetName(set.name, plan.cluster, cluster));
  }
  for (const set of plan.sets) pair(set, () => set.isStorage && plan.standby === undefined);
  return pairs;
}

function checkGroups({ cluster }: ClusterSnapshot, plan: RestorePlan): string | undefined {
  for (const [name, { bootstrapped, bucket_count: count }] of Object.entries(plan.groups)) {
    const wanted = wantedGroups(cluster).find((group) => group.name === name);
    if (!bootstrapped || wanted?.bucketCount === count) continue;
    const field = name === 'default' ? 'spec.bucketCount' : `${name} in spec.vshardGroups`;
    return `Group ${name} of the backup has ${count} buckets: create the Cluster again with that count for ${field}.`;
  }
  return undefined;
}

function checkPairs(
  { cluster }: ClusterSnapshot,
  plan: RestorePlan,
  pairs: ReadonlyMap<RestoredSet, ReplicaSet>,
): string | undefined {
  const left = plan.sets.find((set) => !pairs.has(set));
  if (left === undefined) return undefined;
  const name = restoredSetName(left.name, plan.cluster, cluster.metadata.name);
  if (plan.standby !== undefined)
    return `A standby needs the replica set ${name}, with the roles and the group that ${left.name} has at the source.`;
  if (!left.isStorage) {
    return `The backup has data of ${left.name}, which stores no buckets: add the replica set ${name}.`;
  }
  const needed = plan.sets.filter(({ isStorage, group }) => isStorage && group === left.group);
  return `The backup has ${needed.length} storage replica sets in group ${left.group}, and this cluster has fewer: raise count in spec.replicaSets, or autoscaling.maxCount if it has that. It can be lowered after the restore.`;
}

function downloadsOf(
  snapshot: ClusterSnapshot,
  restore: Extract<RestoreFacts, { kind: 'planned' }>,
  pairs: ReadonlyMap<RestoredSet, ReplicaSet>,
): readonly Download[] {
  return [...pairs].flatMap(([set, replicaSet]) =>
    podSlotsOf(snapshot, replicaSet)
      .filter(({ wanted }) => wanted)
      .map(({ name, instance, status }) => ({
        name,
        address: instance?.address ?? '',
        set,
        progress: restore.progress.find(
          ({ id, instanceUuid }) => id === restore.plan.id && instanceUuid === status?.uuid,
        ),
      })),
  );
}

/**
 * Returns the download progress in percent. It is rounded down to a multiple of five, because each new value causes a
 * write to the Kubernetes API.
 */
function percentOf(downloads: readonly Download[]): number {
  const done = downloads.reduce((sum, { progress }) => sum + (progress?.objects ?? 0), 0);
  const total = downloads.reduce((sum, { set }) => sum + set.snapshot.length + set.wal.length, 0);
  return 5 * Math.floor((20 * done) / Math.max(total, 1));
}

/**
 * Builds the first config of a restored cluster. Normally, each replica set creates the buckets that the config assigns
 * to it. Here the buckets come from the backup, so the config assigns them all to `expelled`, which stands for no
 * replica set. No empty bucket can then replace a restored one. Routers find the real owners by querying the storages.
 */
function firstConfig({
  id,
  backup,
  time,
  clusterUuid,
  sections,
  groups,
  standby,
}: RestorePlan): Edit {
  const restored = Object.entries(groups)
    .filter(([, { bootstrapped }]) => bootstrapped)
    .map(([name, group]) => {
      const assignment = [{ replicaset_uuid: 'expelled', first: 1, last: group.bucket_count }];
      return [name, { ...group, assignment }] as const;
    });
  const origin = {
    [RESTORED_SECTION]: { id, backup, time, cluster_uuid: clusterUuid },
    ...(standby !== undefined && { [STANDBY_SECTION]: standby }),
  };
  return (draft) => ({
    kind: 'edited',
    draft: {
      ...draft,
      groups: { ...draft.groups, ...Object.fromEntries(restored) },
      others: { ...draft.others, ...sections, ...origin },
    },
  });
}

function waitFor(message: string): readonly Verdict[] {
  const why: Reason = { reason: 'Restoring', message };
  return [wait(why.reason, message, POLL_MS), { kind: 'stop', refused: false, ...why }];
}

function fail(reason: ReasonName, message: string): readonly Verdict[] {
  return [{ kind: 'stop', refused: true, reason, message }];
}
