/** Counts the stored jobs that the running code cannot run, and says what to do about them. */
import { readQueueName } from '../../roles/core/job-names.ts';
import type { Job } from './job-row.ts';

/** `target` means that the code on the storage of a mutation job's key cannot run it. */
export type Obstacle = 'name' | 'version' | 'kind' | 'input' | 'target';

interface Group {
  readonly name: string;
  readonly obstacle: Obstacle;
  /** The reason of the first job. */
  readonly reason: string;
  readonly states: Set<Job['state']>;
  count: number;
  isInDoubt: boolean;
}

export class StrandedJobs {
  readonly #groups = new Map<string, Group>();

  /** `name` is the one under which the commands find the job. */
  add(name: string, job: Job, obstacle: Obstacle, reason: string): void {
    const key = `${name} ${obstacle}`;
    const group = this.#groups.get(key) ?? {
      name,
      obstacle,
      reason,
      states: new Set(),
      count: 0,
      isInDoubt: false,
    };
    group.count += 1;
    group.states.add(job.state);
    group.isInDoubt ||= job.isInDoubt || job.state === 'running';
    this.#groups.set(key, group);
  }

  get messages(): readonly string[] {
    return [...this.#groups.values()].map(describe).toSorted();
  }
}

function describe(group: Group): string {
  const { name, obstacle, reason, count } = group;
  const stored = readQueueName(name);
  const jobs = `Job "${name}" has ${count} stored ${count === 1 ? 'job' : 'jobs'}`;
  const force = group.isInDoubt ? ' --force' : '';
  const commands = [...group.states]
    .toSorted()
    .map((state) => `"tonearm job cancel ${name} --status ${state}${force}"`);
  const deleteAll = `To delete them, run ${commands.join(' and ')}.`;
  // Cancelling by name would also delete the jobs that this code can run.
  const deleteOne = `To delete one, find it with "tonearm job list ${name} --status ${[...group.states][0]}", and run "tonearm job cancel --id <id>${force}".`;
  switch (obstacle) {
    case 'name':
      return `${jobs}, but the code does not define it. If it was renamed, add "${stored.name}" to its formerNames. ${deleteAll}`;
    case 'version':
      return `${jobs} that only code with version ${stored.version} of job "${stored.name}" can run. Roll out that code. ${deleteAll}`;
    case 'kind':
      return `${jobs} of another kind. Of the first, ${reason} Define the earlier kind under this name again, and give the new kind a new name. ${deleteOne}`;
    case 'input':
      return `${jobs} that this code would misread. Of the first, ${reason} Roll out the code that enqueued them, or code with a higher "version" and an "upgrade" that converts them. ${deleteOne}`;
    case 'target':
      return `${jobs} that the code on another replica set cannot run. Finish the rollout, so that all replica sets run the same code.`;
  }
}
