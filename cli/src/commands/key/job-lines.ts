/** Describes the jobs of a key for `tonearm key show`. */
import type { OperationOutput } from '@tonearm/runtime/internal/contract';

type Match = OperationOutput<'showKey'>['matches'][number];
type Jobs = Pick<
  Match,
  'pendingJobs' | 'deadJobs' | 'incomingJobs' | 'deadIncomingJobs' | 'unsearched'
>;

/** With `isWithheld`, the caller's grants may hide some of the jobs. */
export function jobLines(jobs: Jobs, isWithheld = false): readonly string[] {
  const { pendingJobs, deadJobs, incomingJobs, deadIncomingJobs, unsearched } = jobs;
  const others = [
    ['Dead jobs', deadJobs],
    ['Pending jobs from other keys', incomingJobs],
    ['Dead jobs from other keys', deadIncomingJobs],
  ] as const;
  const lines = [
    `Pending jobs${isWithheld ? ' that your grants cover' : ''}: ${listOf(pendingJobs) || 'none'}`,
    ...others.flatMap(([title, counts]) =>
      counts.length > 0 ? `${title}: ${listOf(counts)}` : [],
    ),
  ];
  if (deadJobs.length + deadIncomingJobs.length > 0)
    lines.push('Run `tonearm job list NAME` to see why they died.');
  if (unsearched.length > 0)
    lines.push(
      `Dead jobs and jobs from other keys may be missing: ${unsearched.join(', ')} did not respond in time, or had buckets in transit.`,
    );
  return lines;
}

function listOf(counts: Match['pendingJobs']): string {
  return counts.map(({ name, count }) => `${count} ${name}`).join(', ');
}
