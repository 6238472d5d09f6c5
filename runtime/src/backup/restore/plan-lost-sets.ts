/**
 * Plans what each replacement instance downloads when lost replica sets are restored into a running cluster. The plan
 * depends on the lost replica sets' archives, and on which buckets the live replica sets own.
 */
import { hashJson } from '../../config/core/canonical-json.ts';
import { topologyOf, vshardGroupsOf } from '../../config/core/read-sections.ts';
import type { ClusterConfig } from '../../contract/cluster-config.ts';
import type { RestoredSet } from '../../contract/recovery/backup.ts';
import {
  type SetOutcome,
  setRestoreRecordsOf,
} from '../../contract/recovery/replica-set-restore.ts';
import { claimBuckets, type SetClaim } from './core/claim-buckets.ts';
import type { LostSet, SurveyedSet } from './core/lost-sets.ts';
import {
  type Continuation,
  continuationTerm,
  toBucketRanges,
  toIdRanges,
} from './core/set-download.ts';
import type { planReplicaSet } from './plan-replica-set.ts';
import { type Surveyor, surveyBuckets } from './survey-sets.ts';

export interface Planner extends Surveyor {
  /** Returns whether the application defines a mutation job. Default: false. */
  readonly hasMutationJobs?: () => boolean;
  /** Returns whether it defines a step. Default: false. */
  readonly hasSteps?: () => boolean;
}

export interface ArchivedSet {
  readonly lost: LostSet;
  readonly archived: Awaited<ReturnType<typeof planReplicaSet>>;
}

export interface PlannedSet extends ArchivedSet {
  readonly set: RestoredSet;
  readonly continuation: Continuation;
  readonly outcome: SetOutcome;
}

export interface LostSetsPlan {
  readonly id: string;
  readonly sets: readonly PlannedSet[];
}

export async function planLostSets(
  planner: Planner,
  config: ClusterConfig,
  all: readonly SurveyedSet[],
  wanted: readonly ArchivedSet[],
): Promise<LostSetsPlan> {
  const sets: PlannedSet[] = [];
  for (const [name, own] of Map.groupBy(wanted, ({ lost }) => lost.vshard_group)) {
    const group = vshardGroupsOf(config)[name];
    const bucketCount = group?.bootstrapped === true ? group.bucket_count : 0;
    const archived = new Map(own.map((one) => [one.lost.uuid, one.archived.table]));
    const others = all.filter(
      (set) => set.isStorage && set.vshard_group === name && !archived.has(set.uuid),
    );
    const live = await surveyBuckets(planner, topologyOf(config), others, bucketCount);
    const claims = claimBuckets({ bucketCount, archived, live });
    for (const one of own) {
      const claim = claims.sets.get(one.lost.uuid) ?? { rows: [], owned: 0, moved: 0 };
      const planned = planSet(config, one, claim, claims.lost);
      sets.push(withWarnings(planned, planner));
    }
  }
  const rows = sets.map(({ set, continuation: { replicaSetUuid, term, buckets } }) => [
    ...[replicaSetUuid, term, buckets],
    ...[set.snapshot, set.wal, set.until],
  ]);
  return { id: hashJson(rows), sets };
}

function withWarnings({ outcome, ...planned }: PlannedSet, planner: Planner): PlannedSet {
  const jobs = `Mutation jobs between ${outcome.name} and another replica set that ran after ${outcome.time} can be half done, and are not repaired. Compare the rows that they changed on both sides.`;
  const steps = `Mutations with steps between ${outcome.name} and another replica set that ran after ${outcome.time} can lose a half without a trace. Those that were unfinished keep their buckets locked until you settle them: see "tonearm intent list".`;
  const warning = [
    ...(outcome.warning === undefined ? [] : [outcome.warning]),
    ...(planner.hasMutationJobs?.() === true ? [jobs] : []),
    ...(planner.hasSteps?.() === true ? [steps] : []),
  ].join(' ');
  return { ...planned, outcome: warning === '' ? outcome : { ...outcome, warning } };
}

function planSet(
  config: ClusterConfig,
  { lost, archived }: ArchivedSet,
  { rows, owned, moved }: SetClaim,
  lostIds: readonly number[],
): PlannedSet {
  const { uuid, alias: name } = lost;
  const { backup, time, end, set, warning } = archived;
  const earlier = setRestoreRecordsOf(config.sections).find((record) => record.uuid === uuid);
  const term = continuationTerm(end.term, earlier?.term);
  const counts = { buckets: owned, movedBuckets: moved, lostBuckets: toIdRanges(lostIds) };
  return {
    ...{ lost, archived },
    set: { ...set, buckets: [] },
    continuation: { replicaSetUuid: uuid, term, buckets: toBucketRanges(rows) },
    outcome: { uuid, name, backup, time, ...counts, ...(warning !== undefined && { warning }) },
  };
}
