/** Computes the condition `JobsPaused`. Nobody may have asked for the restore that has paused them, so the status says so. */
import { awaitsResume } from '@tonearm/runtime/internal';
import { isStandby } from '../site/following.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import type { Fact } from '../status/conditions.ts';

const WORK = [
  { work: 'jobs', what: 'Jobs and expiry', command: '"tonearm job resume"' },
  { work: 'streams', what: 'Streams', command: '"tonearm stream resume"' },
] as const;

/** Returns no condition once both kinds of work have been resumed. */
export function pausedJobsCondition(snapshot: ClusterSnapshot): readonly Fact[] {
  const sections = snapshot.config?.sections;
  if (sections === undefined || isStandby(snapshot)) return [];
  const paused = WORK.filter(({ work }) => awaitsResume(sections, work)).map(
    ({ what, command }) => `${what} are paused until you run ${command}.`,
  );
  if (paused.length === 0) return [];
  const message = `The cluster was restored from a backup, and may repeat what its source has done. ${paused.join(' ')}`;
  return [{ type: 'JobsPaused', status: 'True', reason: 'AwaitingResume', message }];
}
