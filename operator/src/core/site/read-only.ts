/**
 * Implements `spec.readOnly` and `spec.seal`, by keeping the config section that makes instances reject writes.
 *
 * A seal lets a cluster at another site take over, and the operator cannot see whether one has. So a seal is never
 * removed or renamed by an edit of the spec alone, such as a reverted commit. A person must confirm that.
 */
import { sameJson } from '@tonearm/runtime/config';
import { type Json, READ_ONLY_SECTION, sealOf } from '@tonearm/runtime/contract';
import { ANNOTATIONS } from '../../api/names.ts';
import { refuse } from '../progress.ts';
import { type ClusterSnapshot, statusOf } from '../snapshot.ts';
import type { Reason, Verdict } from '../verdict.ts';

export function keepReadOnly(snapshot: ClusterSnapshot): readonly Verdict[] {
  const obstacle = whyReadOnlyWaits(snapshot);
  if (obstacle !== undefined) return [refuse(snapshot, obstacle)];
  const wanted = wantedSection(snapshot);
  if (sameJson(snapshot.config?.sections[READ_ONLY_SECTION], wanted)) return [];
  return [
    {
      kind: 'edit',
      edit: (draft) => {
        const { [READ_ONLY_SECTION]: _before, ...rest } = draft.others;
        const others = wanted === undefined ? rest : { ...rest, [READ_ONLY_SECTION]: wanted };
        return { kind: 'edited', draft: { ...draft, others } };
      },
      reason: 'ChangingAccess',
      message: `Making the cluster ${wanted === undefined ? 'writable' : 'read-only'}.`,
    },
  ];
}

export function wantsReadOnly({ cluster: { spec } }: ClusterSnapshot): boolean {
  return spec.readOnly === true || spec.seal !== undefined;
}

function wantedSection(snapshot: ClusterSnapshot): Json | undefined {
  const { cluster, config } = snapshot;
  const name = cluster.spec.seal;
  if (name === undefined) return wantsReadOnly(snapshot) ? {} : undefined;
  const stored = sealOf(config?.sections);
  const version = stored?.name === name ? stored.version : (config?.meta.version ?? 0) + 1;
  return { seal: { name, version } };
}

/** Returns why the config cannot be made to match `spec.readOnly` and `spec.seal`, if it cannot. */
export function whyReadOnlyWaits(snapshot: ClusterSnapshot): Reason | undefined {
  const unsupported = wantsReadOnly(snapshot) ? whyUnsupported(snapshot) : undefined;
  return whySealStays(snapshot) ?? whyNoSeal(snapshot) ?? unsupported;
}

function whySealStays({
  cluster: { spec, metadata },
  config,
}: ClusterSnapshot): Reason | undefined {
  const stored = sealOf(config?.sections)?.name;
  if (stored === undefined || stored === spec.seal) return undefined;
  if (metadata.annotations?.[ANNOTATIONS.breakSeal] === stored) return undefined;
  return {
    reason: 'SealNotBroken',
    message: `The cluster stays read-only, because another site may have taken over with the seal ${stored}. Set spec.seal to ${stored} again. Or, if no cluster has been or is being restored from that seal, run kubectl annotate --overwrite tcl/${metadata.name} ${ANNOTATIONS.breakSeal}=${stored}`,
  };
}

function whyNoSeal({ cluster: { spec, metadata }, config }: ClusterSnapshot): Reason | undefined {
  if (spec.seal === undefined || sealOf(config?.sections)?.name === spec.seal) return undefined;
  if (spec.backup === undefined || spec.backup.archiveWal === false) {
    const message =
      'spec.seal needs spec.backup with WAL archiving, because the seal is written to the archive.';
    return { reason: 'SealNeedsArchive', message };
  }
  // The annotation that broke an earlier seal of this name would also break the new one, without anybody deciding that.
  if (metadata.annotations?.[ANNOTATIONS.breakSeal] !== spec.seal) return undefined;
  const message = `The seal ${spec.seal} has been broken before. Give spec.seal a new name.`;
  return { reason: 'SealNameUsed', message };
}

/** An instance of an older release would store the config section, and go on accepting writes. */
export function whyUnsupported(snapshot: ClusterSnapshot): Reason | undefined {
  const old = snapshot.instances.find((instance) => {
    const status = statusOf(instance);
    return status !== undefined && status.capabilities?.includes('read-only') !== true;
  });
  if (old === undefined) return undefined;
  return {
    reason: 'ReadOnlyUnsupported',
    message: `${old.podName} runs a version without read-only mode, and accepts writes. Upgrade spec.image.`,
  };
}
