/** What the admin API shows of jobs and streams, and how it changes them. */

import {
  type ChangedJobs,
  type JobPage,
  type JobState,
  type JobsOverview,
  jobStates,
  type MissingSets,
  PAUSED_SECTION,
  type StreamsOverview,
} from '../../contract/admin/jobs.ts';
import type { Sections } from '../../contract/cluster-config.ts';
import type { Json } from '../../contract/json.ts';
import { isReadOnly } from '../../contract/recovery/read-only.ts';
import { valueToJson } from '../../crud/json/crud-json-values.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { didYouMean } from '../../foundation/suggest.ts';
import { type Job, jobId, type QueuePlace, readJobId } from '../../jobs/core/job-row.ts';
import { type ActResult, type JobAction, listRequestSchema } from '../../jobs/core/messages.ts';
import { pausedBy, type Work, withoutPause, withPause } from '../../jobs/core/paused.ts';
import { isWalk, progressOf } from '../../jobs/for-each/core/walk.ts';
import type { JobCatalog } from '../../jobs/job-catalog.ts';
import type { JobRouter } from '../../jobs/job-router.ts';
import type { Declarations } from '../../jobs/work-host.ts';
import { decode } from '../../net/core/msgpack/decode.ts';
import type { AnyStream } from '../../roles/api/define-stream.ts';
import type { AnyJob } from '../../roles/api/defined-job.ts';
import { readQueueName } from '../../roles/core/job-names.ts';
import type { StreamRouter } from '../../streams/stream-router.ts';

export interface JobAdminOptions {
  readonly jobs: JobRouter;
  readonly streams: StreamRouter;
  readonly declared: {
    readonly jobs: JobCatalog;
    readonly streams: Declarations<AnyStream>;
  };
  readonly sections: () => Sections;
  /** Returns the name of a replica set. */
  readonly nameOf: (uuid: string) => string;
}

interface Selection {
  readonly id?: string | undefined;
  readonly name?: string | undefined;
  readonly state?: JobState | undefined;
  readonly after?: string | undefined;
  readonly dryRun?: boolean | undefined;
  readonly ids?: readonly string[] | undefined;
  /** Gets the name of the job that `id` selects, which nobody can look up once the job is gone. */
  readonly noteName?: (name: string) => void;
}

const CHANGED_AT_ONCE = 1000;

export class JobAdmin {
  readonly #options: JobAdminOptions;

  constructor(options: JobAdminOptions) {
    this.#options = options;
  }

  async jobs(): Promise<JobsOverview> {
    const { jobs, declared, sections } = this.#options;
    const { parts, failed } = await jobs.counts();
    const described = namesOf(declared.jobs, parts).map((name) => {
      const own = parts.filter((part) => part.name === name);
      const { role, definition } = declared.jobs.all.get(name) ?? {};
      const counts = jobStates.map((state) => [state, sum(own, (part) => part.counts[state])]);
      const progress = own.flatMap((part) => part.progress ?? []);
      return {
        name,
        kind: definition?.kind ?? null,
        role: role?.name ?? null,
        ...scheduleOf(definition),
        pausedBy: pausedBy(sections(), 'jobs', declared.jobs.namesOf(name)),
        counts: Object.fromEntries(counts) as Record<JobState, number>,
        oldestReadyMs: Math.max(0, ...own.map((part) => part.oldestReadyMs)),
        ...(definition?.forEach && { forEach: definition.forEach.name }),
        ...(progress.length > 0 && { progress }),
      };
    });
    return {
      missing: this.#missing(failed),
      pausedBy: pausedBy(sections(), 'jobs'),
      jobs: described,
    };
  }

  async list(
    name: string,
    { state, first, after }: { state: JobState; first: number; after?: string | undefined },
  ): Promise<JobPage> {
    const { jobs, next, failed } = await this.#options.jobs.listResponding({
      name,
      state,
      first,
      after: readPlace(after),
    });
    if (failed.size === 0) await this.#rejectMisspelt(name, jobs, after);
    const current = this.#options.declared.jobs.currentName(name);
    return {
      missing: this.#missing(failed),
      jobs: jobs.map((job) => describeJob({ ...job, name: current }, state)),
      next: next?.join('_') ?? null,
    };
  }

  currentName(name: string): string {
    return this.#options.declared.jobs.currentName(name);
  }

  async nameOf(id: string): Promise<string> {
    const { job } = await this.#options.jobs.act(readJobId(id), { kind: 'peek' });
    if (job === null) throw noSuchJob(id);
    return readQueueName(job.name).name;
  }

  /**
   * Applies the action to one job, or to a page of the jobs of a name. A caller who asks for confirmation gets the
   * page's `ids` from a dry run and passes them back, so that jobs that arrive meanwhile are left alone.
   */
  async change(selection: Selection, action: JobAction): Promise<ChangedJobs> {
    const { name, state, after, ids, dryRun = false } = selection;
    const { jobs, sections } = this.#options;
    if (isReadOnly(sections())) throw new ClusterError('READ_ONLY');
    checkSelection(selection);
    if (name === undefined) return this.#changeOne(selection, action);
    if (state === undefined) throw invalid('state', 'Give the state of the jobs with their name.');
    if (ids !== undefined) return this.#changeListed(ids, name, state, action);
    const page = await jobs.list({ name, state, first: CHANGED_AT_ONCE, after: readPlace(after) });
    await this.#rejectMisspelt(name, page.jobs, after);
    const next = page.next?.join('_') ?? null;
    if (!dryRun) return { ...(await tally(page.jobs.map((job) => jobs.act(job, action)))), next };
    const found = page.jobs.filter((job) => action.kind !== 'retry' || job.compensationId == null);
    return { changed: 0, skipped: page.jobs.length - found.length, next, ids: found.map(jobId) };
  }

  async streams(): Promise<StreamsOverview> {
    const { streams, declared, sections } = this.#options;
    const { parts, failed } = await streams.figures();
    const described = namesOf(declared.streams, parts).map((name) => {
      const own = parts.filter((part) => part.name === name);
      const found = declared.streams.all.get(name);
      return {
        name,
        consumer: found === undefined ? null : consumerOf(found.definition),
        role: found?.role.name ?? null,
        spaces: [...(own[0]?.spaces ?? found?.definition.spaces.map((space) => space.name) ?? [])],
        pausedBy: pausedBy(sections(), 'streams', name),
        replicaSets: own.length,
        events: sum(own, (part) => part.events),
        bytes: sum(own, (part) => part.bytes),
        fullness: Math.max(0, ...own.map((part) => part.bytes / part.limitBytes)),
        oldestEventMs: Math.max(0, ...own.map((part) => part.oldestEventMs)),
        copyingBuckets: sum(own, (part) => part.copyingBuckets),
        error: own.find((part) => part.error !== null)?.error ?? null,
      };
    });
    return {
      missing: this.#missing(failed),
      pausedBy: pausedBy(sections(), 'streams'),
      streams: described,
    };
  }

  resumeHeldStream(name: string): Promise<void> {
    return this.#options.streams.resume(name);
  }

  async dropStream(name: string): Promise<void> {
    if (await this.#options.streams.drop(name)) return;
    throw new ClusterError('NOT_FOUND', { message: `No replica set has a stream "${name}".` });
  }

  /** Returns the config patch that pauses or resumes. A misspelt name would pause nothing, so it is an error. */
  async pausing(work: Work, isPaused: boolean, name: string | undefined): Promise<Sections> {
    const { sections, declared } = this.#options;
    const names = work === 'jobs' && name !== undefined ? declared.jobs.namesOf(name) : name;
    if (name !== undefined && pausedBy(sections(), work, name) !== 'name')
      await this.#requireKnown(work, name);
    const section = (isPaused ? withPause : withoutPause)(sections(), work, names);
    return { [PAUSED_SECTION]: section as Json };
  }

  #missing(failed: ReadonlyMap<string, Error>): MissingSets {
    return [...failed]
      .map(([uuid, { message }]) => ({ name: this.#options.nameOf(uuid), error: message }))
      .toSorted((a, b) => a.name.localeCompare(b.name));
  }

  /** An empty first page would otherwise say that a misspelt name has no such jobs. */
  async #rejectMisspelt(name: string, page: readonly Job[], after?: string): Promise<void> {
    if (page.length === 0 && after === undefined) await this.#requireKnown('jobs', name);
  }

  async #requireKnown(work: Work, name: string): Promise<void> {
    const { declared } = this.#options;
    if (declared[work].all.has(work === 'jobs' ? declared.jobs.currentName(name) : name)) return;
    const overview = await this[work]();
    const names = ('jobs' in overview ? overview.jobs : overview.streams).map((one) => one.name);
    if (names.includes(name)) return;
    const silent = overview.missing.map((set) => set.name).join(', ');
    if (silent !== '') {
      const message = `The application does not define "${name}", and it may be stored only on ${silent}, which did not respond.`;
      throw new ClusterError('NO_LEADER', { message });
    }
    const message = `None of the ${work} has the name "${name}"${didYouMean(name, names)}`;
    throw new ClusterError('NOT_FOUND', { field: 'name', message });
  }

  /** Skips a job of another name, because the caller's grants were checked for `name`. */
  async #changeListed(
    ids: readonly string[],
    name: string,
    state: JobState,
    action: JobAction,
  ): Promise<ChangedJobs> {
    const { jobs, declared } = this.#options;
    const queues = declared.jobs.queuesOf(name);
    const changes = [...new Set(ids)].map(readJobId).map(async (ref): Promise<ActResult> => {
      const { job } = await jobs.act(ref, { kind: 'peek' });
      const isSelected = job?.state === state && queues.includes(job.name);
      return isSelected ? jobs.act(job, action) : { outcome: 'refused', job };
    });
    return { ...(await tally(changes)), next: null };
  }

  async #changeOne({ id = '', noteName }: Selection, action: JobAction): Promise<ChangedJobs> {
    const { outcome, job } = await this.#options.jobs.act(readJobId(id), action);
    if (job === null || job.state === 'done') throw noSuchJob(id);
    noteName?.(readQueueName(job.name).name);
    if (outcome !== 'refused') return { changed: 1, skipped: 0, next: null };
    if (job.compensationId != null) {
      const message = `Job "${id}" cannot be retried, because job "${job.compensationId}" compensates it. Cancel it, and make a new call instead.`;
      throw new ClusterError('STATE_FORBIDS', { message });
    }
    const message =
      action.kind === 'cancel'
        ? `An attempt of job "${id}" has started, and may yet take effect. Wait for its outcome, or set force.`
        : `Job "${id}" is ${job.state}. Only a dead or delayed job can be retried.`;
    throw new ClusterError('STATE_FORBIDS', { message });
  }
}

function checkSelection({ id, name, after, ids, dryRun = false }: Selection): void {
  if ((id === undefined) === (name === undefined)) throw invalid('id', 'Give either id or name.');
  if (name === undefined && (dryRun || ids !== undefined))
    throw invalid('name', 'dryRun and ids need name instead of id.');
  if (ids !== undefined && (dryRun || after !== undefined))
    throw invalid('ids', 'ids cannot be combined with dryRun or after.');
}

async function tally(
  changes: readonly Promise<ActResult>[],
): Promise<Pick<ChangedJobs, 'changed' | 'skipped'>> {
  const results = await Promise.allSettled(changes);
  const changed = results.filter(
    (result) => 'value' in result && ['changed', 'removed'].includes(result.value.outcome),
  ).length;
  const failed = results.find((result) => result.status === 'rejected');
  if (failed === undefined) return { changed, skipped: results.length - changed };
  const message = `${changed} of ${results.length} jobs were changed. ${String(failed.reason)}`;
  throw new ClusterError('PARTLY_DONE', { message, cause: failed.reason });
}

function namesOf(
  declared: { readonly all: ReadonlyMap<string, unknown> },
  stored: readonly { readonly name: string }[],
): string[] {
  return [...new Set([...declared.all.keys(), ...stored.map(({ name }) => name)])].toSorted();
}

function scheduleOf(job: AnyJob | undefined): { cron: string | null; timeZone?: string } {
  if (job?.cron === undefined) return { cron: null };
  return { cron: job.cron, timeZone: job.timeZone ?? 'UTC' };
}

function consumerOf({ run }: AnyStream): 'handler' | 'external' {
  return run === undefined ? 'external' : 'handler';
}

function describeJob(job: Job, state: JobState): JobPage['jobs'][number] {
  const { name, user, priority, attempt, failures, error } = job;
  return {
    ...{ id: jobId(job), name, state, user, priority, attempt, failures, error },
    stack: job.stack,
    key: valueToJson(job.key),
    input: valueToJson(decode(job.input)),
    enqueuedAt: new Date(job.enqueuedAt).toISOString(),
    dueAt: new Date(job.dueAt).toISOString(),
    ...(isWalk(job) && { progress: progressOf(job) }),
    ...(job.compensationId != null && { compensatedBy: job.compensationId }),
  };
}

function readPlace(text: string | undefined): QueuePlace | null {
  if (text === undefined) return null;
  const place = listRequestSchema.shape.after.safeParse(text.split('_').map(Number)).data;
  if (place == null)
    throw invalid('after', 'after must be the value of next in an earlier response.');
  return place;
}

function sum<T>(items: readonly T[], of: (item: T) => number): number {
  return items.reduce((total, item) => total + of(item), 0);
}

function noSuchJob(id: string): ClusterError {
  return new ClusterError('NOT_FOUND', { message: `There is no job "${id}". It may have ended.` });
}

function invalid(field: string, message: string): ClusterError {
  return new ClusterError('REQUEST_INVALID', { field, message });
}
