/** The jobs that the running code defines. */
import { scrubSecrets } from '../config/core/secret-sections.ts';
import { isOwnError } from '../foundation/app-error.ts';
import { ClusterError } from '../foundation/errors.ts';
import { runGuarded } from '../foundation/guards/running-code.ts';
import { bucketOfCallKey, type CallKey } from '../functions/core/call-key.ts';
import type { AnyJob } from '../roles/api/defined-job.ts';
import { namesOf, queuesOf, readQueueName } from '../roles/core/job-names.ts';
import { requireBuckets } from '../sharding/buckets/bucket-call.ts';
import { failureOf } from './core/failure.ts';
import type { Compensation, Job, JobTarget } from './core/job-row.ts';
import { type CheckedInput, checkInput, newJob } from './core/new-job.ts';
import { type Reading, readStored } from './core/stored-input.ts';
import { isWalk, walkStateOf, walkTarget } from './for-each/core/walk.ts';
import { Declarations, type Declared, type WorkHost } from './work-host.ts';

const REASON_LENGTH_MAX = 200;

export interface JobPlacement {
  /** Returns the vshard group whose replica sets run a role. Throws if there is none, or more than one. */
  readonly groupOf: (role: string) => string;
  readonly groupsOf: (role: string) => readonly string[];
  readonly bucketCount: (group: string) => number;
}

/** The definition that reads a queue. */
interface Reader extends Declared<AnyJob> {
  /** The version of the inputs in that queue. */
  readonly version: number;
  readonly names: readonly string[];
  readonly queues: readonly string[];
}

export class JobCatalog extends Declarations<AnyJob> {
  readonly placement: JobPlacement;
  readonly #roles: WorkHost['roles'];
  readonly #scrub: (text: string) => string;
  readonly #readers = new WeakMap<object, ReadonlyMap<string, Reader>>();

  constructor({ roles, sections }: Pick<WorkHost, 'roles' | 'sections'>, placement: JobPlacement) {
    super(roles, ({ jobs }) => jobs);
    this.#roles = roles;
    this.#scrub = (text) => scrubSecrets(text, sections());
    this.placement = placement;
  }

  /** Whether storages need the space for jobs. A role that makes up names at run time asks for it with an empty list. */
  get isNeeded(): boolean {
    if (this.all.size > 0) return true;
    const roles = this.#roles();
    const asks = [...roles.definitions.values()].filter(({ jobs }) => jobs !== undefined);
    return asks.some(({ name }) => roles.isEnabled(name));
  }

  /** Finds a job by its name, a former name, or the name of one of its queues. */
  find(name: string): Reader | undefined {
    const { all } = this;
    let readers = this.#readers.get(all);
    if (readers === undefined) {
      readers = new Map([...all.values()].flatMap(readersOf));
      this.#readers.set(all, readers);
    }
    return readers.get(name);
  }

  /** This and the next two return a name that the code does not define as it is. */
  currentName(name: string): string {
    return this.find(name)?.definition.name ?? name;
  }

  namesOf(name: string): readonly string[] {
    return this.find(name)?.names ?? [name];
  }

  queuesOf(name: string): readonly string[] {
    return this.find(name)?.queues ?? [name];
  }

  /** Returns a stored job's input as this code declares it, or else why this code must not run the job. It never throws. */
  read(job: Pick<Job, 'name' | 'input' | 'mark'>, isMutation: boolean): Reading {
    const found = this.find(job.name);
    if (found === undefined) {
      const { name, version } = readQueueName(job.name);
      return { reason: `this code does not define version ${version} of job "${name}".` };
    }
    const { definition, version } = found;
    if ((definition.kind === 'mutation') !== isMutation)
      return { reason: `it was ${isMutation ? '' : 'not '}enqueued as a mutation job.` };
    try {
      const guard = (work: () => Reading): Reading => runGuarded(`job "${definition.name}"`, work);
      return readStored(definition, { version, input: job.input, mark: job.mark }, guard);
    } catch (error) {
      const text = failureOf(error, this.#scrub).error.slice(0, REASON_LENGTH_MAX).toWellFormed();
      return { reason: `this code rejects its input of version ${version}. ${text}` };
    }
  }

  /** Returns why this code must not run a job, or undefined if it may. */
  objectionTo(job: Job): string | undefined {
    const reading = this.read(job, job.target !== null);
    return 'reason' in reading ? reading.reason : this.objectionToKind(job);
  }

  /** Returns how a stored mutation job differs from its definition in `forEach`, if it does. */
  objectionToKind(job: Job): string | undefined {
    const space = this.find(job.name)?.definition.forEach?.name;
    if (isWalk(job) !== (space !== undefined))
      return `it was enqueued ${space === undefined ? 'with' : 'without'} "forEach".`;
    const begun = walkStateOf(job)?.space ?? space;
    return begun === space ? undefined : `it has begun to visit "${begun}", and not "${space}".`;
  }

  /** Whether storages need the space for cursors. */
  get hasWalks(): boolean {
    return this.all.values().some(({ definition }) => definition.forEach !== undefined);
  }

  require(job: Partial<AnyJob> | undefined): Declared<AnyJob> {
    const declared = this.all.get(job?.name ?? '');
    if (declared !== undefined && declared.definition.kind === job?.kind) return declared;
    throw new ClusterError('ROLE_FAILED', {
      message: `Job "${String(job?.name)}" cannot be enqueued, because no role lists it in "jobs".`,
    });
  }

  /** Returns the group that a caller has chosen for a role's job, or else the role's only group. */
  groupFor(role: string, chosen: string | undefined): string {
    if (chosen === undefined) return this.placement.groupOf(role);
    if (this.placement.groupsOf(role).includes(chosen)) return chosen;
    const message = `No replica set of the vshard group "${chosen}" runs the role "${role}".`;
    throw new ClusterError('REQUEST_INVALID', { field: 'group', message });
  }

  bucketOf(key: CallKey, group: string): number {
    return bucketOfCallKey(key, requireBuckets(this.placement, group));
  }

  /** Returns null unless it is a mutation job. Without `group`, that of the job's role applies. */
  targetOf(
    { role, definition }: Declared<AnyJob>,
    key: CallKey | undefined,
    group: string | undefined,
  ): JobTarget | null {
    if (definition.kind !== 'mutation') return null;
    const chosen = group ?? this.placement.groupOf(role.name);
    return key === undefined ? walkTarget(chosen) : [chosen, this.bucketOf(key, chosen), key];
  }

  /** Returns the `onDead` of a new job with this input. It runs in `group` if that has its role. */
  compensationOf(
    { name, onDead }: AnyJob,
    given: unknown,
    group: string,
  ): Compensation | undefined {
    if (onDead === undefined) return undefined;
    const { role, definition } = this.require(onDead);
    const { bytes: input, mark, key = [] } = checkCompensation(name, definition, given);
    const chosen = this.placement.groupsOf(role.name).includes(group)
      ? group
      : this.placement.groupOf(role.name);
    const target: JobTarget = [chosen, this.bucketOf(key, chosen), key];
    const job = newJob(definition, { input, key, target }, undefined);
    return [job.name, target, mark, job.failuresMax, job.order];
  }
}

function checkCompensation(job: string, compensation: AnyJob, given: unknown): CheckedInput {
  try {
    return checkInput(compensation, given);
  } catch (error) {
    if (!isOwnError(error, 'REQUEST_INVALID')) throw error;
    const message = `The input of job "${job}" does not fit its compensation "${compensation.name}": ${error.message}`;
    throw new ClusterError('REQUEST_INVALID', { message, field: error.field ?? 'input' });
  }
}

function readersOf(declared: Declared<AnyJob>): (readonly [string, Reader])[] {
  const versions = queuesOf(declared.definition);
  const shared = { ...declared, names: namesOf(declared.definition), queues: [...versions.keys()] };
  return [...versions].map(([queue, version]) => [queue, { ...shared, version }]);
}
