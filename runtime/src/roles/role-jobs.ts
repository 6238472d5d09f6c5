/** Validates the `jobs` and `streams` that roles declare, because Node runs TypeScript without checking types. */
import { z } from 'zod';
import { type JobKind, workNameSchema } from '../contract/admin/jobs.ts';
import { brokenRule } from '../contract/parsing/broken-rule.ts';
import { didYouMean } from '../foundation/suggest.ts';
import { BUCKET_ID } from '../storage/core/buckets/sharding-metadata.ts';
import type { RoleDefinition } from './api/define-role.ts';
import type { AnyStream } from './api/define-stream.ts';
import type { AnyJob } from './api/defined-job.ts';
import { isTotal } from './api/spaces/define-space.ts';
import { namesOf, queuesOf } from './core/job-names.ts';
import { faultOfKeyFields, NAMES_INSTEAD } from './core/key-fields.ts';
import { budgetSchema } from './role-functions.ts';

type Declaring = Pick<RoleDefinition, 'name' | 'jobs' | 'streams'>;

const DAY_MS = 86_400_000;
const callback = z.custom((value) => typeof value === 'function', 'must be a function');
const key = z.custom(
  (value) => typeof value === 'function',
  `must be a function, ${NAMES_INSTEAD}`,
);
const duration = z.int().min(1).max(DAY_MS).optional();
const concurrency = z.int().min(1).max(10_000).optional();
const delay = z
  .int()
  .min(0)
  .max(30 * DAY_MS)
  .optional();

const common = {
  kind: z.string(),
  name: workNameSchema,
  formerNames: z.array(workNameSchema).optional(),
  storedAs: z.string().optional(),
  version: z.int().min(1).max(100).optional(),
  upgrade: callback.optional(),
  input: z
    .custom((value) => typeof (value as Partial<z.ZodType> | null)?.safeParse === 'function', {
      error: 'must be a zod schema',
    })
    .optional(),
  by: key.optional(),
  ordered: z.union([z.boolean(), workNameSchema]).optional(),
  attempts: z.int().min(1).optional(),
  atMostOnce: z.boolean().optional(),
  backoff: z.strictObject({ firstMs: delay, maxMs: delay }).optional(),
  onDead: z.object({ kind: z.string(), name: z.string() }, 'must be a mutation job').optional(),
  cron: z.string().optional(),
  timeZone: z.string().optional(),
};

const jobShapes: Readonly<Record<JobKind, z.ZodRawShape>> = {
  handler: { ...common, run: callback, concurrency, timeoutMs: duration },
  mutation: { ...common, run: callback, by: key, concurrency, budget: budgetSchema },
  external: { ...common, leaseMs: duration },
};

const forEachShape: z.ZodRawShape = {
  ...jobShapes.mutation,
  by: z.undefined('must be left out, because each row gives its own key').optional(),
  forEach: z.object(
    { name: z.string(), indexes: z.array(z.unknown()) },
    'must come from defineSpace()',
  ),
};

const streamShape: z.ZodRawShape = {
  name: workNameSchema,
  spaces: z.array(z.object({ name: z.string(), indexes: z.array(z.unknown()) })).min(1),
  from: z.enum(['beginning', 'now']).optional(),
  backlogBytes: z.int().min(1024).optional(),
  whenFull: z.enum(['reject', 'recopy']).optional(),
  batchSize: z.int().min(1).max(10_000).optional(),
  timeoutMs: duration,
  upgrade: callback.optional(),
  run: callback.optional(),
};

/** Throws a `TypeError` for the first mistake. */
export function checkJobsAndStreams(roles: readonly Declaring[]): void {
  checkAll(roles, 'job', ({ jobs }) => jobs, faultOfJob);
  checkQueues(roles);
  const all = roles.flatMap(({ jobs = [] }) => jobs);
  checkAll(
    roles,
    'job',
    ({ jobs }) => jobs,
    (job) => faultOfCompensation(job, all),
  );
  checkAll(roles, 'stream', ({ streams }) => streams, faultOfStream);
}

function checkAll<T extends { readonly name: string }>(
  roles: readonly Declaring[],
  what: string,
  listOf: (role: Declaring) => readonly T[] | undefined,
  faultOf: (definition: T) => string | undefined,
): void {
  const owners = new Map<string, string>();
  for (const role of roles) {
    const list: unknown = listOf(role) ?? [];
    if (!Array.isArray(list) || list.some((item) => typeof item !== 'object' || item === null))
      throw new TypeError(`role "${role.name}": "${what}s" must be a list of definitions`);
    for (const definition of list as readonly T[]) {
      const owner = owners.get(definition.name);
      const fault =
        owner === undefined ? faultOf(definition) : `role "${owner}" has one with the same name`;
      if (fault !== undefined)
        throw new TypeError(`role "${role.name}", ${what} "${definition.name}": ${fault}`);
      owners.set(definition.name, role.name);
    }
  }
}

function checkQueues(roles: readonly Declaring[]): void {
  const owners = new Map<string, string>();
  for (const role of roles) {
    const queues = (role.jobs ?? []).flatMap((job) =>
      [...queuesOf(job).keys()].map((queue) => ({ job, queue })),
    );
    for (const { job, queue } of queues) {
      const owner = owners.get(queue);
      if (owner !== undefined)
        throw new TypeError(
          `role "${role.name}", job "${job.name}": job "${owner}" has the name "${queue}" too, and a former name cannot be used again`,
        );
      owners.set(queue, job.name);
    }
  }
}

function faultOfJob(job: AnyJob): string | undefined {
  if (!Object.hasOwn(jobShapes, job.kind))
    return 'it must come from job(), mutationJob() or externalJob()';
  const hasForEach = job.kind === 'mutation' && 'forEach' in job;
  const fault = faultOfShape(hasForEach ? forEachShape : jobShapes[job.kind], job);
  return (
    fault ??
    faultOfForEach(job) ??
    faultOfNames(job) ??
    faultOfCallbacks(job) ??
    faultOfKeyFields(job) ??
    faultOfSchedule(job) ??
    faultOfRepeats(job)
  );
}

function faultOfForEach({ forEach }: AnyJob): string | undefined {
  if (isTotal(forEach))
    return `"forEach" cannot visit the total "${forEach.name}". Visit a space with its sharding key, and read the total in "run"`;
  if (forEach === undefined || forEach.indexes.some(({ name }) => name === BUCKET_ID))
    return undefined;
  return `"forEach" needs a sharded space, and "${forEach.name}" is not sharded`;
}

function faultOfRepeats({ kind, atMostOnce, attempts = 1 }: AnyJob): string | undefined {
  if (atMostOnce !== true) return undefined;
  if (kind === 'mutation')
    return 'a mutation job takes no "atMostOnce", because it already takes effect exactly once';
  if (attempts === 1) return undefined;
  return `"atMostOnce" allows one attempt, but "attempts" is ${attempts}. Remove one of the two`;
}

function faultOfCompensation({ onDead, cron }: AnyJob, all: readonly AnyJob[]): string | undefined {
  if (onDead === undefined) return undefined;
  if (cron !== undefined) return 'a job with "cron" takes no "onDead"';
  const listed = all.find(({ name }) => name === onDead.name);
  const its = `its compensation "${onDead.name}"`;
  if (listed === undefined) return `${its} must be listed in the "jobs" of a role`;
  if (listed.kind !== 'mutation') return `${its} must come from mutationJob()`;
  if (listed.forEach !== undefined) return `${its} cannot have "forEach"`;
  return listed.onDead === undefined ? undefined : `${its} cannot have "onDead" itself`;
}

function faultOfNames(job: AnyJob): string | undefined {
  const names = namesOf(job);
  if (names.some((name) => name.startsWith('tube:')))
    return 'names that start with "tube:" are reserved';
  if (!names.includes(job.storedAs ?? job.name))
    return '"storedAs" must be its name or one of "formerNames"';
  if (job.upgrade !== undefined && (job.version ?? 1) === 1)
    return '"upgrade" needs a "version" of at least 2';
  const long = [...queuesOf(job).keys()].find((queue) => !workNameSchema.safeParse(queue).success);
  return long && `its name with its version, "${long}", must have at most 128 characters`;
}

function faultOfCallbacks({ kind, by, run, upgrade }: AnyJob): string | undefined {
  if (upgrade?.constructor.name === 'AsyncFunction') return '"upgrade" must not be async';
  if (by?.constructor.name === 'AsyncFunction') return '"by" must not be async';
  if (kind !== 'mutation' || run?.constructor.name !== 'AsyncFunction') return undefined;
  return '"run" must not be async, because a transaction cannot wait. Use job() for asynchronous work';
}

/** A schedule enqueues its job inside the runner's own transaction, so nothing in that may fail. */
function faultOfSchedule({ kind, cron, timeZone, input, by }: AnyJob): string | undefined {
  if (cron === undefined) return timeZone === undefined ? undefined : '"timeZone" needs "cron"';
  if (input !== undefined) return 'a job with "cron" takes no "input"';
  if (by === undefined || kind === 'mutation') return undefined;
  return 'a job with "cron" takes no "by", unless it is a mutation job';
}

function faultOfStream(stream: AnyStream): string | undefined {
  const fault = faultOfShape(streamShape, stream);
  if (fault !== undefined) return fault;
  const total = stream.spaces.find(isTotal);
  if (total !== undefined)
    return `"${total.name}" is a total, which has no events. Capture its space, "${total.totalOf}"`;
  const plain = stream.spaces.find(
    ({ indexes }) => !indexes.some(({ name }) => name === BUCKET_ID),
  );
  return plain && `space "${plain.name}" is not sharded, and only sharded spaces can be captured`;
}

function faultOfShape(shape: z.ZodRawShape, definition: object): string | undefined {
  const known = Object.keys(shape);
  const other = Object.keys(definition).find((name) => !known.includes(name));
  if (other !== undefined) return `there is no option "${other}"${didYouMean(other, known)}`;
  const issue = z.object(shape).safeParse(definition).error?.issues[0];
  return issue && `${issue.path.join('.')}: ${brokenRule(issue)}`;
}
