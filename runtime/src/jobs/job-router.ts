/** Reaches the jobs of the whole cluster from any instance: for roles, for workers outside the cluster, and for the admin API. */

import { parseBody } from '../contract/parsing/parse-body.ts';
import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { runGuarded } from '../foundation/guards/running-code.ts';
import type { Random } from '../foundation/random.ts';
import type { CallKey } from '../functions/core/call-key.ts';
import type { FunctionCall } from '../functions/router/function-call.ts';
import type { FunctionRouter } from '../functions/router/function-router.ts';
import { decode } from '../net/core/msgpack/decode.ts';
import type { AnyFunction } from '../roles/api/define-function.ts';
import type { AnyJob, Jobs, OutsideEnqueueOptions } from '../roles/api/defined-job.ts';
import type { MutationCallOptions } from '../roles/api/function-client.ts';
import { storedNameOf } from '../roles/core/job-names.ts';
import type { RouterService } from '../sharding/router/router-service.ts';
import { compareTurns, type Job, placeOf, type QueuePlace, readJobId } from './core/job-row.ts';
import { COUNT, LIST, type ListRequest, type NewJob, PUT, STORAGE_ROLE } from './core/messages.ts';
import { checkInput, newJob } from './core/new-job.ts';
import { waitOptionsSchema } from './core/worker-protocol.ts';
import { isWalk } from './for-each/core/walk.ts';
import type { JobCalls } from './job-calls.ts';
import type { JobCatalog } from './job-catalog.ts';
import type { JobCounts, JobTable } from './job-table.ts';
import type { JobWaiter } from './job-waiter.ts';
import { HELD_MS, LeaderSearch, type Search } from './leader-search.ts';
import { LostClaims } from './lost-claims.ts';
import { jobMethods } from './peer-methods.ts';

/** How jobs and streams reach the storages. */
export interface Storages {
  readonly clock: Clock;
  readonly router: Pick<RouterService, 'ask' | 'whole'>;
  /** The vshard groups that have buckets. */
  readonly groups: () => readonly string[];
  readonly storagesOf: (group: string) => readonly string[];
}

export interface JobRouterOptions extends Storages {
  readonly random: Random;
  readonly catalog: JobCatalog;
  readonly calls: JobCalls;
  readonly functions: Pick<FunctionRouter, 'call'>;
  readonly waiter: Pick<JobWaiter, 'untilDone'>;
}

type ListedPart = ReturnType<JobTable['list']>;

interface Listed {
  readonly jobs: readonly Job[];
  readonly next: QueuePlace | null;
}

interface Origin {
  readonly user: string;
  /** Set by a client that retries by itself, perhaps through another router. */
  readonly attempt?: FunctionCall['attempt'];
}

const READ_TIMEOUT_MS = 10_000;
const RESPOND_MS = 5000;
const PEEK_MS = 500;
/** A held request may take this much longer than it waits. */
export const ASK_SLACK_MS = 2000;

/** The router's side of the mutation that stores a job. `JobService` serves it. */
const putFunction: AnyFunction = { kind: 'mutation', run: () => undefined };

/** Runs a read on every storage that has buckets, and sees each bucket once. */
async function readStorages<T>(
  { router, groups }: Storages,
  fn: string,
  args: readonly unknown[],
): Promise<T[]> {
  const call = { role: STORAGE_ROLE, fn, args, timeoutMs: READ_TIMEOUT_MS };
  const answers = await Promise.all(groups().map((group) => router.whole.read({ ...call, group })));
  return answers.flatMap((answer) => [...answer.values()] as T[]);
}

/** What the replica sets that respond have reported, and the errors of the others by UUID. */
export interface Responding<T> {
  readonly parts: readonly T[];
  readonly failed: ReadonlyMap<string, ClusterError>;
}

/** Like `readStorages`, but goes on without the replica sets that do not respond. Only what is shown may rest on it. */
export async function readResponding<T>(
  { router, groups, storagesOf }: Storages,
  fn: string,
  args: readonly unknown[],
): Promise<Responding<T>> {
  const call = { role: STORAGE_ROLE, fn, args, timeoutMs: RESPOND_MS };
  const answers = await Promise.all(
    groups().map((group) => router.whole.readResponding({ ...call, group }, storagesOf(group))),
  );
  return {
    parts: answers.flatMap(({ values }) => [...values.values()] as T[]),
    failed: new Map(answers.flatMap(({ failed }) => [...failed])),
  };
}

export class JobRouter {
  /** Finishes, fails, releases, touches, buries, retries, cancels or reads one job. */
  readonly act: JobCalls['act'];
  readonly lostClaims: LostClaims;
  readonly #options: JobRouterOptions;
  readonly #search: LeaderSearch;

  constructor(options: JobRouterOptions) {
    this.#options = options;
    const { router, calls } = options;
    this.act = calls.act.bind(calls);
    this.lostClaims = new LostClaims(options.clock, (set, name, ids) =>
      router.ask(set, jobMethods.revoke, { name, ids }),
    );
    this.#search = new LeaderSearch({
      ...options,
      wait: (set, name, waitMs) =>
        router.ask(
          set,
          jobMethods.wait,
          { ...this.#addressOf(name), waitMs },
          HELD_MS + ASK_SLACK_MS,
        ),
    });
  }

  /** The `jobs` of a role's context. */
  forUser(user: string): Jobs {
    return {
      enqueue: async (job, ...[input, options]) => this.enqueue(job, input, { ...options, user }),
      cancel: async (id) =>
        (await this.act(readJobId(id), { kind: 'cancel' })).outcome === 'removed',
      wait: (id, options) => this.wait(id, options),
    };
  }

  /** Waits for the end of a job with `forEach`. With `names`, a job of any other name counts as missing. */
  async wait(id: string, options: unknown = {}, names?: readonly string[]): Promise<void> {
    const { timeoutMs = Number.POSITIVE_INFINITY } = parseBody(waitOptionsSchema, options);
    const ref = readJobId(id);
    const patience = { timeoutMs: Math.ceil(Math.min(timeoutMs, PEEK_MS)) };
    const found = names
      ? undefined
      : await this.act(ref, { kind: 'peek' }, patience).catch(() => undefined);
    if (found?.job != null && !isWalk(found.job))
      throw cannotWait(this.#options.catalog.currentName(found.job.name));
    return this.#options.waiter.untilDone(id, timeoutMs, names);
  }

  async enqueue(
    job: Pick<AnyJob, 'name' | 'kind'>,
    input: unknown,
    given: OutsideEnqueueOptions & Origin,
  ): Promise<string> {
    const { catalog, random } = this.#options;
    const { user, attempt, idempotencyKey, timeoutMs, group: chosen, ...options } = given;
    const declared = catalog.require(job);
    const { role, definition } = declared;
    const {
      bytes,
      mark,
      key: own,
    } = runGuarded(`job "${definition.name}"`, () => checkInput(definition, input));
    const orderKey = own ?? orderKeyOf(definition);
    const group = catalog.groupFor(role.name, chosen);
    // A repeat must reach the bucket that has the receipt of the first call.
    const callId = typeof idempotencyKey === 'string' ? idempotencyKey : attempt?.id;
    const key = orderKey ?? [callId ?? random.uuid()];
    const target = catalog.targetOf(declared, own, group);
    const onDead =
      definition.onDead &&
      runGuarded(`job "${definition.name}"`, () =>
        catalog.compensationOf(definition, input, group),
      );
    const place = {
      input: bytes,
      key,
      target,
      mark,
      ...(onDead && { onDead }),
    };
    const wanted = newJob(definition, place, options);
    return this.put(wanted, { user, attempt, idempotencyKey, timeoutMs, group });
  }

  /** Stores a job in the bucket of its key, whether or not the code defines its name. Resolves with its ID. */
  async put(
    job: NewJob,
    { user, attempt, ...options }: MutationCallOptions & Origin & { readonly group: string },
  ): Promise<string> {
    const call = {
      role: STORAGE_ROLE,
      name: PUT,
      input: job,
      key: job.key,
      user,
      options,
      attempt,
    };
    return decode(await this.#options.functions.call(call, putFunction)) as string;
  }

  /** Claims up to `count` jobs of one replica set for a worker. It rejects, and keeps none, if the worker has left. */
  async take(search: Search & { readonly count: number }): Promise<readonly Job[]> {
    const { name, count, signal } = search;
    const jobs = (await this.#search.find(search, (set) => this.#claim(set, name, count))) ?? [];
    if (signal?.aborted !== true) return jobs;
    await Promise.all(
      jobs.map((job) =>
        this.act(job, { kind: 'release', attempt: job.attempt, isUnstarted: true }),
      ),
    );
    throw signal.reason as Error;
  }

  async #claim(set: string, name: string, count: number): Promise<readonly Job[] | undefined> {
    const { router, random } = this.#options;
    const id = random.uuid();
    const address = this.#addressOf(name);
    try {
      const jobs = await router.ask(set, jobMethods.claim, { ...address, count, id });
      return jobs.length > 0 ? jobs : undefined;
    } catch (error) {
      if (mayHaveClaimed(error))
        for (const queue of address.queues) this.lostClaims.add(set, queue, id);
      throw error;
    }
  }

  /** The router parses the inputs for its workers, so it asks only for the queues that its own code reads. */
  #addressOf(name: string): { readonly name: string; readonly queues: readonly string[] } {
    const { catalog } = this.#options;
    const queues = catalog.queuesOf(name);
    return { name: queues[0] ?? name, queues };
  }

  /** Resolves with true as soon as `take` would find a job, and with false at the timeout. It claims nothing. */
  async waitForJob(search: Search): Promise<boolean> {
    const request = { ...this.#addressOf(search.name), waitMs: 0 };
    const found = await this.#search.find(search, async (set) =>
      (await this.#options.router.ask(set, jobMethods.wait, request)) ? true : undefined,
    );
    return found ?? false;
  }

  /** Has one item for each queue and replica set, under the current name of its job. */
  async counts(): Promise<Responding<JobCounts>> {
    const { catalog } = this.#options;
    const { parts, failed } = await readResponding<readonly JobCounts[]>(this.#options, COUNT, []);
    const named = parts.flat().map((part) => ({ ...part, name: catalog.currentName(part.name) }));
    return { parts: named, failed };
  }

  /** Rejects unless every replica set responds. */
  async list(request: ListRequest): Promise<Listed> {
    const read = (name: string) =>
      readStorages<ListedPart>(this.#options, LIST, [{ ...request, name }]);
    const parts = await Promise.all(this.#options.catalog.queuesOf(request.name).map(read));
    return pageOf(parts.flat(), request.first);
  }

  async listResponding(request: ListRequest): Promise<Listed & Pick<Responding<Job>, 'failed'>> {
    const read = (name: string) =>
      readResponding<ListedPart>(this.#options, LIST, [{ ...request, name }]);
    const answers = await Promise.all(this.#options.catalog.queuesOf(request.name).map(read));
    const parts = answers.flatMap((one) => one.parts);
    const failed = new Map(answers.flatMap((one) => [...one.failed]));
    return { ...pageOf(parts, request.first), failed };
  }
}

function pageOf(parts: readonly ListedPart[], first: number): Listed {
  const all = parts.flatMap(({ jobs }) => jobs).toSorted(compareTurns);
  // The page must end where a replica set's part was cut off, or the next page would skip the rest of that part.
  const ends = parts.flatMap(({ jobs, hasMore }) =>
    hasMore ? jobs.slice(-1).map((last) => all.indexOf(last) + 1) : [],
  );
  const jobs = all.slice(0, Math.min(first, ...ends));
  const last = jobs.at(-1);
  const hasMore = ends.length > 0 || jobs.length < all.length;
  return { jobs, next: hasMore && last !== undefined ? placeOf(last) : null };
}

/** Returns the key of an ordered job without `by`. One with `forEach` can have no `by`, so the name of its order serves. */
function orderKeyOf(job: AnyJob): CallKey | undefined {
  const { name, ordered = false, forEach } = job;
  if (ordered === false) return undefined;
  if (forEach !== undefined) return [ordered === true ? storedNameOf(job) : ordered];
  const message = `Job "${name}" is ordered by key, so it needs "by" to be enqueued outside a mutation.`;
  throw new ClusterError('ROLE_FAILED', { message });
}

export function cannotWait(name: string): ClusterError {
  const message = `Job "${name}" has no "forEach", so its end is not recorded. To wait for a mutation job, call the mutation that enqueues it with waitFor: 'mutationJobs'.`;
  return new ClusterError('REQUEST_INVALID', { field: 'id', message });
}

function mayHaveClaimed(error: unknown): boolean {
  return !(error instanceof ClusterError) || error.effect !== 'none';
}
