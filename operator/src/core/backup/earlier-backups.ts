/**
 * Keeps a Cluster whose volumes are lost, as with its namespace, from starting empty and taking over its own backups.
 * Before the first bootstrap, an instance looks for backups under the cluster's name in `spec.backup.destination`. In
 * mode `Auto` they stop the bootstrap, and in mode `RestoreOrNew` they are restored once their cluster has stopped.
 *
 * Surviving PVCs need no exemption here, because an instance that has data also has a config.
 */

import type { DestinationSurvey } from '@tonearm/runtime/internal/contract';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import type { ReasonName } from '../alarms/reasons.ts';
import { clusterUuidOf } from '../identity.ts';
import type { ClusterSnapshot, DestinationFacts } from '../snapshot.ts';
import { type Action, type Reason, type Verdict, wait } from '../verdict.ts';

type Read = Extract<DestinationFacts, { kind: 'read' }>;

/** An upload that is due may take two of its intervals longer, within these bounds, before its cluster counts as stopped. */
const LATENESS_MS = { least: 20_000, most: 60_000 };
/** An archive that ends this much earlier still is not watched at all. It allows for a clock that is behind. */
const CLOCK_SKEW_MS = 600_000;

const WAITS =
  'The cluster starts once spec.backup.destination can be read, because that may have its earlier data. To start empty regardless, set spec.bootstrap.mode to New.';

export function looksAtDestination({ spec: { backup, standby, bootstrap } }: Cluster): boolean {
  if (backup === undefined || standby !== undefined) return false;
  return bootstrap.mode === 'Auto' || bootstrap.mode === 'RestoreOrNew';
}

/** Whether mode `RestoreOrNew` has found backups, and their cluster has stopped archiving. */
export function restoresOwnBackups(
  facts: Pick<ClusterSnapshot, 'cluster' | 'destination' | 'nowMs'>,
): boolean {
  const { cluster, destination, nowMs } = facts;
  if (cluster.spec.bootstrap.mode !== 'RestoreOrNew' || destination?.kind !== 'read') return false;
  return newestBackup(destination.survey) !== undefined && hasStopped(destination, nowMs);
}

export function checkDestination(snapshot: ClusterSnapshot): readonly Verdict[] {
  const { cluster, config, destination } = snapshot;
  if (config !== undefined || destination === undefined) return [];
  switch (destination.kind) {
    case 'pending':
      return postpone('CheckingDestination', 'Looking for earlier backups of this cluster.');
    case 'unsupported':
      return cluster.spec.bootstrap.mode === 'Auto' ? [warnUnchecked(cluster)] : reject(TOO_OLD);
    case 'unusable':
      return reject({
        ...destination,
        reason: 'ConfigSourceUnusable',
        message: `${destination.message} ${WAITS}`,
      });
    case 'unreadable':
      return postpone('DestinationUnreadable', `${destination.message} ${WAITS}`);
    case 'read':
      return judgeSurvey(snapshot, destination);
  }
}

function judgeSurvey(snapshot: ClusterSnapshot, read: Read): readonly Verdict[] {
  const { metadata, spec } = snapshot.cluster;
  const { destination, clusters } = read.survey;
  const reused = refuseOwnUuid(
    snapshot,
    clusters.map(({ uuid }) => uuid),
  );
  if (reused.length > 0) return reused;
  const newest = newestBackup(read.survey);
  if (newest === undefined || restoresOwnBackups(snapshot)) return [];
  const found = `${destination} has backups of an earlier cluster ${metadata.name}, the newest from ${new Date(newest).toISOString()}`;
  if (spec.bootstrap.mode === 'Auto') {
    const message = `${found}, so this one does not start empty. To restore them, set spec.bootstrap.mode to RestoreOrNew. To start anew, set it to New, or choose another spec.backup.destination.`;
    return reject({ reason: 'BackupsExist', message });
  }
  if (read.hasChanged) {
    const message = `Another cluster named ${metadata.name} is still archiving to ${destination}. Stop it, and the restore begins. For a clone, change spec.backup.destination, and use mode Restore with spec.bootstrap.restore.`;
    return reject({ reason: 'SourceStillArchiving', message });
  }
  const seconds = Math.ceil(quietMs(read.survey) / 1000);
  const message = `${found}. They are restored once it has archived nothing for ${seconds} s.`;
  return postpone('CheckingDestination', message);
}

/**
 * Empty PVCs can carry the UUID of the cluster that lost its data on them. A cluster with that UUID would overwrite the
 * objects of its source.
 */
export function refuseOwnUuid(
  snapshot: ClusterSnapshot,
  archived: readonly string[],
): readonly Verdict[] {
  const uuid = clusterUuidOf(snapshot);
  if (!archived.includes(uuid)) return [];
  const { name } = snapshot.cluster.metadata;
  const message = `Every instance is blank, but the PVCs have the UUID of the earlier cluster ${uuid}, whose archive this one would overwrite. Restore the volumes. Or delete the Cluster, run kubectl delete pvc -l tonearm.dev/cluster=${name}, and apply it again.`;
  return reject({ reason: 'ClaimsExist', message });
}

function newestBackup({ clusters }: DestinationSurvey): number | undefined {
  const times = clusters.flatMap(({ backupMs }) => backupMs ?? []);
  return times.length === 0 ? undefined : Math.max(...times);
}

/** A running cluster advances its archive even without writes. One that archives no WAL gives no such sign. */
function hasStopped({ survey, unchangedMs, hasChanged }: Read, nowMs: number): boolean {
  if (unchangedMs >= quietMs(survey)) return true;
  const lastMs = Math.max(...survey.clusters.map(({ archivedMs }) => archivedMs));
  return !hasChanged && nowMs - lastMs > quietMs(survey) + CLOCK_SKEW_MS;
}

function quietMs({ clusters }: DestinationSurvey): number {
  const { intervalMs = 0 } = clusters.toSorted((a, b) => a.archivedMs - b.archivedMs).at(-1) ?? {};
  return intervalMs + Math.min(Math.max(2 * intervalMs, LATENESS_MS.least), LATENESS_MS.most);
}

const TOO_OLD: Reason = {
  reason: 'RestoreFailed',
  message:
    'spec.bootstrap.mode RestoreOrNew needs an image with a Tonearm newer than 0.6.0. Upgrade the image, or use mode Restore or New.',
};

function warnUnchecked({ metadata }: Cluster): Verdict {
  const note =
    'The image runs Tonearm 0.6.0, so the cluster starts empty without a check for earlier backups.';
  const regarding = { kind: 'Cluster', name: metadata.name } as const;
  const reason = 'DestinationUnreadable';
  const event: Action = {
    kind: 'event',
    regarding,
    type: 'Warning',
    action: 'Bootstrap',
    reason,
    note,
  };
  return { kind: 'act', actions: [event], reason, message: note, isUpkeep: true };
}

function postpone(reason: ReasonName, message: string): readonly Verdict[] {
  return [wait(reason, message), { kind: 'stop', refused: false, reason, message }];
}

function reject(why: Reason): readonly Verdict[] {
  return [{ ...why, kind: 'stop', refused: true }];
}
