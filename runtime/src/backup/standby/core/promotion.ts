/** Decides whether a standby may be promoted, and builds the config with which it then accepts writes. */

import { PAUSED_SECTION } from '../../../contract/admin/jobs.ts';
import { type Sections, STANDBY_SECTION } from '../../../contract/cluster-config.ts';
import type { Position } from '../../../contract/instance-status.ts';
import { RESTORED_SECTION } from '../../../contract/recovery/backup.ts';
import type { StandbySection, Takeover } from '../../../contract/recovery/site.ts';
import { withPause } from '../../../jobs/core/paused.ts';
import { isoTime, type SetSeal } from '../../core/layout.ts';
import { hasReached } from './choose-cut.ts';
import { toJson } from './follow-config.ts';

export interface SealedSet {
  readonly name: string;
  readonly applied: Position;
  /** The seal in the head of the source's replica set, if any. */
  readonly seal: SetSeal | undefined;
}

/**
 * Returns why the standby may lack something of a source that was sealed under this name, or undefined if it has
 * everything. Only WAL positions are compared, so no clock can hide a missing write.
 */
export function whyNotSealed(
  wanted: string,
  { seal }: StandbySection['source'],
  sets: readonly SealedSet[],
): string | undefined {
  if (seal === undefined)
    return `The source has not archived the seal ${wanted}. Set its spec.seal to that name.`;
  if (seal.name !== wanted)
    return `The source has the seal ${seal.name}, and not ${wanted}. To take over with it, set spec.standby.promote.seal to ${seal.name}.`;
  if (sets.length === 0) return 'The archive has no replica set with data.';
  for (const set of sets) {
    if (set.seal?.version !== seal.version)
      return `The source has not sealed the WAL of ${set.name} yet.`;
    if (!hasReached(set.applied, set.seal.position))
      return `Replica set ${set.name} has not applied the source's last write yet.`;
  }
  return undefined;
}

/** Returns why a promotion would lose more than the user has accepted, or undefined if it would not. */
export function whyLossIsGreater(acceptedAfter: string, untilMs: number): string | undefined {
  if (untilMs >= Date.parse(acceptedAfter)) return undefined;
  return `The standby is only known to have the writes before ${isoTime(untilMs)}. To accept the loss of later ones, set spec.standby.promote.acceptLossAfter to that time.`;
}

/**
 * Returns the config of the promoted cluster. It counts as restored, so jobs and streams start paused unless it has a
 * seal. `isRecorded` says whether the archive has the takeover already.
 */
export function promotedConfig(
  sections: Sections,
  standby: StandbySection,
  takeover: Takeover,
  isRecorded: boolean,
): Sections {
  const { source_uuid, number, time, seal } = takeover;
  const restored = {
    ...{ id: `${standby.id}-promoted`, backup: '', cluster_uuid: source_uuid, time, seal },
    takeovers: number,
    starts: Object.fromEntries(takeover.sets.map(({ uuid, start }) => [uuid, start])),
    unrecorded: isRecorded ? undefined : takeover,
  };
  let next = toJson({ ...sections, [STANDBY_SECTION]: undefined, [RESTORED_SECTION]: restored });
  for (const work of seal === undefined ? [] : (standby.source.seal?.held ?? []))
    next = toJson({ ...next, [PAUSED_SECTION]: withPause(next, work) });
  return next;
}
