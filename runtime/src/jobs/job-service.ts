/**
 * Jobs on one instance: their storage, their runner, and the calls that other instances make for them.
 *
 * A job exists if and only if the transaction that enqueued it has committed. A handler runs at least once, and a mutation
 * job takes effect exactly once. `docs/internals/decisions/0023-jobs-and-streams.md` has the reasons.
 */

import type { JobRun } from '../contract/admin/function-stats.ts';
import { jobStates } from '../contract/admin/jobs.ts';
import { type RaisedIssue, raise } from '../contract/issues/issue-codes.ts';
import { encodeValue, readInput } from '../functions/core/function-values.ts';
import { mutationRequestSchema, storageName } from '../functions/core/messages.ts';
import type { FunctionStorage } from '../functions/storage/function-storage.ts';
import { decode } from '../net/core/msgpack/decode.ts';
import { encode } from '../net/core/msgpack/encode.ts';
import { serve } from '../net/peer-method.ts';
import type { InternalHandlers } from '../net/peers.ts';
import type { RoleDefinition, RoleFunction } from '../roles/api/define-role.ts';
import { readQueueName } from '../roles/core/job-names.ts';
import type { MemoryTransaction } from '../storage/core/memory/memory-transaction.ts';
import { AwaitedJobs } from './awaited-jobs.ts';
import { jobId } from './core/job-row.ts';
import {
  ACT,
  actRequestSchema,
  COUNT,
  DELIVER,
  deliverySchema,
  FORGET,
  forgetRequestSchema,
  LIST,
  listRequestSchema,
  type NewJob,
  newJobSchema,
  PROGRESS,
  PUT,
  progressRequestSchema,
  STORAGE_ROLE,
} from './core/messages.ts';
import { pausedBy } from './core/paused.ts';
import { VISIT, visitRequestSchema } from './for-each/core/visit-messages.ts';
import { CursorSweep } from './for-each/cursor-sweep.ts';
import { WalkTargets } from './for-each/walk-targets.ts';
import { JobAttempts } from './job-attempts.ts';
import type { JobCalls } from './job-calls.ts';
import type { JobCatalog } from './job-catalog.ts';
import { JobRunner } from './job-runner.ts';
import { cronRuns, type NextCronTime } from './job-schedules.ts';
import { type AttemptOutcome, JobStorage } from './job-storage.ts';
import { JobSurvey } from './job-survey.ts';
import type { JobCounts } from './job-table.ts';
import { JobTargets } from './job-target.ts';
import { jobMethods } from './peer-methods.ts';
import { tubeEntries, tubeHandlers } from './tubes/tube-storage.ts';
import type { WorkHost } from './work-host.ts';

export interface JobServiceOptions {
  readonly host: WorkHost;
  readonly catalog: JobCatalog;
  readonly calls: JobCalls;
  readonly functions: Pick<FunctionStorage, 'receipts' | 'runIn' | 'commitOnce'>;
  readonly nextCronTime: NextCronTime;
}

export interface JobFigures {
  /** The jobs that are defined or stored. It is empty unless this instance leads. */
  readonly stored: readonly (JobCounts & { readonly isPaused: boolean })[];
  readonly attempts: ReadonlyMap<string, Readonly<Record<AttemptOutcome, number>>>;
}

const NO_JOBS = { delayed: 0, ready: 0, blocked: 0, running: 0, dead: 0 } as const;

export class JobService {
  readonly storage: JobStorage;
  readonly awaited: AwaitedJobs;
  readonly runner: JobRunner;
  readonly survey: JobSurvey;
  readonly walks: WalkTargets;
  readonly cursors: CursorSweep;
  readonly #options: JobServiceOptions;
  readonly #entries: ReadonlyMap<string, RoleFunction>;
  readonly #deliver: RoleFunction;
  readonly #visit: RoleFunction = (context, given: unknown) =>
    this.walks.visit(context, visitRequestSchema.parse(given));

  constructor(options: JobServiceOptions) {
    this.#options = options;
    const { host, catalog, calls, functions, nextCronTime } = options;
    const awaited = new AwaitedJobs(host, catalog, functions.receipts);
    const storage = new JobStorage(host, catalog, awaited);
    const targets = new JobTargets(host, catalog, functions, awaited);
    const attempts = new JobAttempts(host, calls, storage, catalog);
    this.survey = new JobSurvey(host, catalog, storage);
    this.walks = new WalkTargets({ host, catalog, storage, functions });
    this.cursors = new CursorSweep(host, calls);
    this.storage = storage;
    this.awaited = awaited;
    this.runner = new JobRunner({ host, catalog, storage, attempts, nextCronTime });
    this.#deliver = (context, given: unknown) =>
      targets.deliver(context, deliverySchema.parse(given));
    this.#entries = new Map<string, RoleFunction>([
      [storageName('mutation', PUT), (_context, given: unknown) => this.#put(given)],
      [ACT, (_context, given: unknown) => storage.act(actRequestSchema.parse(given))],
      [FORGET, (_context, given: unknown) => targets.forget(forgetRequestSchema.parse(given))],
      [LIST, (_context, given: unknown) => storage.list(listRequestSchema.parse(given))],
      [PROGRESS, (_context, given: unknown) => awaited.read(progressRequestSchema.parse(given))],
      [COUNT, () => storage.counts()],
      ...tubeEntries(host, storage),
    ]);
  }

  /** What the role host runs for a call by bucket. */
  entryOf(role: RoleDefinition, name: string): RoleFunction | undefined {
    if (name === DELIVER) return this.#deliver;
    if (name === VISIT) return this.#visit;
    return role.name === STORAGE_ROLE ? this.#entries.get(name) : undefined;
  }

  handlers(): InternalHandlers {
    return new Map([
      serve(jobMethods.claim, async ({ name, count, id, queues }) =>
        this.storage.claim(name, count, id ?? null, queues),
      ),
      serve(jobMethods.revoke, async ({ name, ids }) => this.storage.revoke(name, ids)),
      serve(jobMethods.wait, async ({ name, waitMs, queues }) =>
        this.storage.wait(name, waitMs, queues),
      ),
      serve(jobMethods.progress, async (request) => this.awaited.wait(request)),
      ...tubeHandlers(this.#options.host, this.storage),
    ]);
  }

  issues(): readonly RaisedIssue[] {
    const { host } = this.#options;
    if (!this.storage.isUsed || !host.storage().isWritable) return [];
    const issues = this.survey.messages.map((message) =>
      raise('warning', 'jobs-stranded', message),
    );
    if (pausedBy(host.sections(), 'jobs') === 'restore')
      issues.push(
        raise(
          'warning',
          'jobs-paused',
          'Jobs are paused, because the cluster was restored from a backup. If it replaces the original, resume them with "tonearm job resume".',
        ),
      );
    for (const name of this.runner.heldSchedules)
      issues.push(
        raise(
          'warning',
          'schedule-held',
          `The schedule of job "${name}" is held back, because its last run kept hanging or ending its process. Fix the code, and then run "tonearm job retry ${name}".`,
        ),
      );
    return issues;
  }

  async figures(): Promise<JobFigures> {
    const { host, catalog } = this.#options;
    const { attempts, isUsed } = this.storage;
    if (!isUsed || !host.storage().isWritable) return { stored: [], attempts };
    const found = byCurrentName(await this.storage.counts({ consistency: 'local' }), catalog);
    const empty = [...catalog.all.keys()]
      .filter((name) => !found.some((one) => one.name === name))
      .map((name) => ({ name, counts: NO_JOBS, oldestReadyMs: 0 }));
    const stored = [...found, ...empty].map((one) => ({
      ...one,
      isPaused: this.storage.isPaused(one.name),
    }));
    return { stored, attempts };
  }

  /** Returns the jobs that have succeeded here, and on a leader the times of its schedules. A name may appear twice. */
  async runs(): Promise<readonly JobRun[]> {
    const { host, catalog } = this.#options;
    const { attempts, isUsed } = this.storage;
    const isLeader = isUsed && host.storage().isWritable;
    const crons = isLeader ? await host.storage().read(cronRuns, { consistency: 'local' }) : [];
    const completions = [...attempts].map(([name, { succeeded }]) => {
      return { name, completed: succeeded, lastCronAt: null, nextCronAt: null };
    });
    return [
      ...completions,
      ...crons.map((cron) => ({ ...cron, name: catalog.currentName(cron.name), completed: 0 })),
    ];
  }

  #put(given: unknown): Promise<unknown> {
    const request = mutationRequestSchema.parse(given);
    const compared = request.isIdempotencyKey
      ? { ...request, input: withoutCode(request.input) }
      : request;
    const run = (rows: MemoryTransaction): Uint8Array => {
      const job = readInput(newJobSchema, request.input) as NewJob;
      const id = jobId(this.storage.add(rows, job, request));
      this.storage.tubeCalls.add(job.name, 'put');
      return encode(id);
    };
    return this.#options.functions.commitOnce({ fn: PUT, run }, compared);
  }
}

/** A repeat of an idempotency key is the same request, although other code may have sent it. */
function withoutCode(request: Uint8Array): Uint8Array {
  const job = decode(request) as unknown as NewJob;
  return encodeValue(
    { ...job, name: readQueueName(job.name).name, mark: undefined, onDead: undefined },
    'input',
  );
}

function byCurrentName(queues: readonly JobCounts[], catalog: JobCatalog): JobCounts[] {
  const jobs = new Map<string, JobCounts>();
  for (const queue of queues) {
    const name = catalog.currentName(queue.name);
    const counts = { ...queue.counts };
    const other = jobs.get(name) ?? { counts: NO_JOBS, oldestReadyMs: 0 };
    for (const state of jobStates) counts[state] += other.counts[state];
    const oldestReadyMs = Math.max(queue.oldestReadyMs, other.oldestReadyMs);
    jobs.set(name, { name, counts, oldestReadyMs });
  }
  return [...jobs.values()];
}
