/**
 * Plans the restore of a whole cluster. The plan names a backup and, for each replica set, the objects to download, the
 * last WAL row to apply and the buckets to own.
 */

import { hashJson } from '../../config/core/canonical-json.ts';
import type { RestoredSet, RestorePlan, RestoreTarget } from '../../contract/backup.ts';
import { assert } from '../../foundation/assert.ts';
import { ClusterError } from '../../foundation/errors.ts';
import type { Archive } from '../archive.ts';
import { backupDamaged } from '../core/failure.ts';
import { isoTime, type Manifest } from '../core/layout.ts';
import { whyNotSealed } from '../core/seal.ts';
import { settleBuckets } from '../core/settle-buckets.ts';
import { settleCauses, withOrphans } from '../core/settle-causes.ts';
import { describeBuckets, judge, type Timeline, type Verdict } from '../core/timeline.ts';
import { segmentAt } from '../core/wal-segments.ts';
import { inParallel } from '../in-parallel.ts';
import { readTimeline } from '../read-evidence.ts';
import { chooseBackup } from './choose-backup.ts';
import { type CutSet, cutSet, restoredUpTo } from './cut-set.ts';
import { findSeal, invalidSeal } from './find-seal.ts';
import { type CausedCut, withSteps } from './read-steps.ts';

export function planRestore(archive: Archive, target: RestoreTarget): Promise<RestorePlan> {
  const { seal } = target;
  return seal === undefined ? planPoint(archive, target) : planSeal(archive, target, seal);
}

/** Plans a restore that has every write of a sealed cluster. It throws while the archive lacks any of them. */
async function planSeal(
  archive: Archive,
  target: RestoreTarget,
  seal: string,
): Promise<RestorePlan> {
  if (target.time !== undefined || target.backup !== undefined)
    throw invalidSeal('A restore from a seal takes neither a time nor a backup.');
  const found = await findSeal(archive, seal, target.cluster);
  const { manifest } = await chooseBackup(archive, { cluster: found.clusterUuid });
  const timeline = await readTimeline(archive, manifest);
  const planSealed = async (atMs?: number): Promise<RestorePlan> => {
    const plan = await planAt(archive, timeline, judge(timeline, atMs));
    const sets = timeline.evidence.sets.map(({ set }) => ({
      name: set.name,
      seal: found.sets.get(set.uuid),
      until: plan.sets.find(({ name }) => name === set.name)?.until,
    }));
    const why = whyNotSealed(seal, Date.parse(plan.time), sets);
    if (why !== undefined) throw invalidSeal(`The seal ${seal} is not complete yet. ${why}`);
    return { ...plan, seal };
  };
  try {
    return await planSealed();
  } catch (error) {
    // A replica set that has joined after the sealing may not have archived anything yet. That must not undo a complete
    // seal, so the last moments before such config changes are tried too.
    const sealedMs = Math.min(...[...found.sets.values()].map(({ atMs }) => atMs));
    const changes = timeline.epochs.filter(({ fromMs }) => fromMs > sealedMs);
    for (const { fromMs } of changes.toReversed()) {
      const plan = await planSealed(fromMs - 1).catch(() => undefined);
      if (plan !== undefined) return plan;
    }
    throw error;
  }
}

async function planPoint(archive: Archive, target: RestoreTarget): Promise<RestorePlan> {
  const wantedMs = target.time === undefined ? undefined : Date.parse(target.time);
  const { manifest, passedOver } = await chooseBackup(archive, target);
  if (target.backup !== undefined && wantedMs === undefined) return planBackup(archive, manifest);
  const options = wantedMs === undefined ? {} : { untilMs: wantedMs };
  let timeline = await readTimeline(archive, manifest, options);
  // If the wanted time is in a gap, the rest of the archive is read too, so that the error can suggest later times.
  if (wantedMs !== undefined && judge(timeline, wantedMs).kind === 'gap') {
    timeline = await readTimeline(archive, manifest);
  }
  const verdict = judge(timeline, wantedMs);
  const plan = await planAt(archive, timeline, verdict);
  const warnings = [
    ...(plan.warnings ?? []),
    ...(wantedMs === undefined ? leftOut(timeline, Date.parse(plan.time)) : []),
    ...(passedOver !== undefined && verdict.kind === 'backup' ? [passedOver] : []),
  ];
  return warnings.length === 0 ? plan : { ...plan, warnings };
}

/**
 * Plans a restore of the backup alone, without archived WAL. Throws if an object is missing, or if a bucket would not
 * have exactly one owner.
 */
export async function planBackup(archive: Archive, manifest: Manifest): Promise<RestorePlan> {
  const timeline = await readTimeline(archive, manifest, { untilMs: 0 });
  if (timeline.unusable !== undefined) throw backupDamaged(timeline.unusable.message);
  return planAt(archive, timeline, { kind: 'backup', atMs: manifest.finishedMs });
}

async function planAt(
  archive: Archive,
  timeline: Timeline,
  verdict: Verdict,
): Promise<RestorePlan> {
  if (verdict.kind === 'gap') {
    const { gap, message } = verdict;
    if (gap.kind === 'damaged' || gap.kind === 'lost') throw backupDamaged(message);
    throw new ClusterError('REQUEST_INVALID', { field: 'time', message });
  }
  const { evidence, epochs } = timeline;
  const { id: backup, cluster, clusterUuid } = evidence.manifest;
  const { atMs } = verdict;
  const usesWal = verdict.kind === 'wal';
  const epoch = usesWal ? epochs.findLast(({ fromMs }) => fromMs <= atMs) : epochs[0];
  assert(epoch !== undefined, 'a time that can be restored has a config');
  const sources = epoch.sets.flatMap(({ set }) => {
    const own = evidence.sets.find((one) => one.set.uuid === set.uuid);
    const segment = own && segmentAt(own.segments, atMs);
    return own && segment && (usesWal || segment.part) ? [{ own, segment }] : [];
  });
  const cut = await inParallel(sources, async ({ own, segment }) => {
    const set = await cutSet(archive, own, segment, usesWal ? atMs : undefined);
    return withSteps(archive, set, own.set.uuid, atMs);
  });
  // A replica set that appears only in a later config and has no rows did not exist yet, so it is left out.
  const existing = cut.filter(
    ({ until, restored }) =>
      until > 0 || epoch.config.sets.some(({ name }) => name === restored.name),
  );
  const { sets, doubts } = settle(existing, backup);
  const { version, sections, groups } = epoch.config;
  const id = hashJson([backup, version, sets.map(({ name, until }) => [name, until])]);
  const plan = { id, cluster, clusterUuid, backup, time: isoTime(atMs), sections, groups, sets };
  const warnings = usesWal && epoch.doubt !== undefined ? [epoch.doubt, ...doubts] : doubts;
  return warnings.length === 0 ? plan : { ...plan, warnings };
}

/** Moving a cut back for a bucket can separate a job from its cause, and the reverse. So both repeat until no cut moves. */
function settle(
  given: readonly CausedCut[],
  backup: string,
): { readonly sets: RestoredSet[]; readonly doubts: string[] } {
  const caused = settleCauses(given);
  const sets = [...Map.groupBy(caused, ({ restored }) => restored.group)].flatMap(([group, own]) =>
    settleGroup(group, own, backup),
  );
  const cuts = new Map(sets.map(({ name, until }) => [name, until]));
  const next = caused.map((set) => ({ ...set, until: cuts.get(set.restored.name) ?? set.until }));
  if (next.some(({ until }, at) => until !== caused[at]?.until)) return settle(next, backup);
  const doubts = withOrphans(caused).map(
    ({ restored }) =>
      `Replica set ${restored.name} has steps of mutation jobs whose earlier steps are missing from another replica set. Compare the rows of both before you resume jobs.`,
  );
  return { sets, doubts };
}

function settleGroup(group: string, sets: readonly CutSet[], backup: string): RestoredSet[] {
  const { sets: settled, lost, doubled } = settleBuckets(sets);
  for (const [ids, fault] of [
    [lost, 'no owner'],
    [doubled, 'two owners'],
  ] as const) {
    if (ids[0] === undefined) continue;
    throw backupDamaged(
      `${describeBuckets(ids.length, ids[0], group)} ${fault} in backup ${backup}.`,
    );
  }
  return sets.map((set, index) => {
    const { until = 0, buckets = [] } = settled[index] ?? {};
    return { ...restoredUpTo(set, until), buckets };
  });
}

/**
 * Returns a warning if the archive has writes after `atMs` that are not restored. That happens because the latest
 * restorable time is set by the replica set whose archived WAL ends first.
 */
function leftOut({ evidence, gaps }: Timeline, atMs: number): readonly string[] {
  const chunks = evidence.sets.flatMap(
    ({ segments }) => segments.at(-1)?.chain.chunks.at(-1) ?? [],
  );
  const lastMs = Math.max(0, ...chunks.map((chunk) => chunk.atMs));
  const cause = gaps.find(({ fromMs, toMs }) => fromMs <= atMs + 1 && toMs > atMs);
  if (cause === undefined || lastMs <= atMs) return [];
  return [`${cause.message} Later writes, up to ${isoTime(lastMs)}, are not restored.`];
}
