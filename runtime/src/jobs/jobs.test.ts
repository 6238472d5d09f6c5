/** Jobs on one real instance. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, it } from 'node:test';
import { z } from 'zod';
import type { JobPage, JobState } from '../contract/admin/jobs.ts';
import { AppError } from '../foundation/app-error.ts';
import { JobServices } from '../instance/wiring/application/job-services.ts';
import { mutation } from '../roles/api/define-function.ts';
import { externalJob, job, mutationJob } from '../roles/api/define-job.ts';
import { defineRole, type RoleDefinition } from '../roles/api/define-role.ts';
import { stream } from '../roles/api/define-stream.ts';
import type { EnqueueOptions } from '../roles/api/defined-job.ts';
import type { RoleContext } from '../roles/api/role-context.ts';
import { checkDefinitions } from '../roles/check-definitions.ts';
import { type JobHelpers, jobHelpers } from '../testing/job-helpers.ts';
import { OneInstance } from '../testing/one-instance.ts';
import { startRole } from '../testing/start-role.ts';
import { jobId } from './core/job-row.ts';
import type { NewJob } from './core/messages.ts';

const HOUR_MS = 3_600_000;
const note = z.object({ key: z.string(), text: z.string() });
const by = ({ key }: { readonly key: string }): string => key;

let ran: string[] = [];
let during: (text: string, signal: AbortSignal) => unknown = () => undefined;
const run = async (
  _context: RoleContext,
  { text }: z.infer<typeof note>,
  { signal }: { readonly signal: AbortSignal },
): Promise<void> => {
  ran.push(text);
  await during(text, signal);
};

const backoff = { firstMs: HOUR_MS, maxMs: 10 * HOUR_MS };
const mail = job({ name: 'mail', input: note, attempts: 3, backoff, concurrency: 2, run });
const step = job({ name: 'step', input: note, by, ordered: true, attempts: 1, run });
const slow = job({ name: 'slow', input: note, timeoutMs: 1, attempts: 1, run });
const render = externalJob({ name: 'render', input: note, leaseMs: HOUR_MS, attempts: 2, backoff });
const dated = externalJob({ name: 'dated', input: z.object({ day: z.coerce.date() }) });
const unlisted = job({ name: 'unlisted', input: note, run });
const all = { mail, step, slow, render, unlisted };

let context: RoleContext;
const app = defineRole({
  name: 'app',
  init: (own) => void (context = own),
  jobs: [mail, step, slow, render, dated],
  functions: {
    enqueue: mutation({
      input: z.object({
        key: z.string(),
        name: z.string(),
        input: z.any(),
        options: z.any().optional(),
      }),
      by,
      run: (tx, { name, input, options }) =>
        tx.enqueue(all[name as 'mail'], input as never, options as EnqueueOptions),
    }),
    cancel: mutation({
      input: z.object({ key: z.string(), id: z.string() }),
      by,
      run: (tx, { id }) => tx.cancel(id),
    }),
  },
});

describe('jobs', () => {
  let one: OneInstance;
  let time: JobHelpers;
  before(async () => {
    one = await OneInstance.start([app], ['app']);
    time = jobHelpers(() => one.work, one.clock);
  });
  after(() => one[Symbol.asyncDispose]());
  beforeEach(() => {
    ran = [];
    during = () => undefined;
  });

  const enqueue = (name: string, text: string, options?: object, key = 'ada'): Promise<string> =>
    context.call(app).enqueue({ key, name, input: { key, text }, options });
  const list = async (name: string, state: JobState): Promise<JobPage['jobs']> =>
    (await context.admin.listJobs(name, { state })).jobs;
  const take = (name: string, waitMs = 0, count = 10) =>
    one.work.jobRouter.take({ group: 'default', name, count, waitMs });

  it('start when they are committed, without any prompting', async () => {
    const started = new Promise((resolve) => (during = resolve));
    await enqueue('mail', 'now');
    assert.equal(await started, 'now');
    await time.runDueJobs();
  });

  it('reject a time in seconds, which would start them at once', async () => {
    const at = one.clock.wallMs() / 1000 + 3600;
    await assert.rejects(enqueue('mail', 'early', { at }), {
      code: 'REQUEST_INVALID',
      message: /must be in milliseconds/,
    });
    await time.runDueJobs();
    assert.deepEqual(ran, []);
  });

  it('are not listed, retried or cancelled under a misspelt name', async () => {
    const { admin } = context;
    const unknown = { code: 'NOT_FOUND', message: /has the name "mial"/ };
    await assert.rejects(list('mial', 'dead'), unknown);
    await assert.rejects(admin.retryJobs({ name: 'mial' }), unknown);
    await assert.rejects(admin.cancelJobs({ name: 'mial', state: 'delayed' }), unknown);
    assert.deepEqual(await list('mail', 'dead'), []);
  });

  it('are cancelled by the IDs of a dry run, without later jobs or those of another selection', async () => {
    const { admin } = context;
    const later = { delayMs: HOUR_MS };
    const selection = { name: 'mail', state: 'delayed' } as const;
    const counted = await enqueue('mail', 'counted', later);
    const { ids = [], changed } = await admin.cancelJobs({ ...selection, dryRun: true });
    assert.deepEqual([ids, changed], [[counted], 0]);
    const [newer, other] = [await enqueue('mail', 'new', later), await enqueue('slow', 'x', later)];
    assert.partialDeepStrictEqual(await admin.retryJobs({ name: 'mail', ids }), { skipped: 1 });
    await assert.rejects(admin.cancelJobs({ id: counted, dryRun: true }), /need name/);
    await assert.rejects(admin.cancelJobs({ ...selection, ids, dryRun: true }), /combined/);
    assert.deepEqual(await admin.cancelJobs({ ...selection, ids: [...ids, other] }), {
      changed: 1,
      skipped: 1,
      next: null,
    });
    for (const id of [newer, other]) assert.equal((await admin.cancelJobs({ id })).changed, 1);
    const { events } = await admin.listEvents({ kind: 'admin.action', limit: 1 });
    assert.equal(events[0]?.target, `id: ${other}, name: slow`);
  });

  it('wait for their time, and can be cancelled until then', async () => {
    await enqueue('mail', 'late', { at: one.clock.wallMs() + 5 * HOUR_MS });
    const id = await enqueue('mail', 'cancelled', { delayMs: HOUR_MS });
    await enqueue('mail', 'soon', { delayMs: 2 * HOUR_MS });
    const { cancel } = context.call(app);
    await assert.rejects(cancel({ key: 'bob', id }), { code: 'WRONG_SHARDING_KEY' });
    assert.deepEqual(
      [await cancel({ key: 'ada', id }), await context.jobs.cancel(id)],
      [true, false],
    );
    await time.advanceTime(3 * HOUR_MS);
    assert.deepEqual(ran, ['soon']);
    await time.advanceTime(3 * HOUR_MS);
    assert.deepEqual(ran, ['soon', 'late']);
  });

  it('are retried with a backoff until they are dead, and can be retried by hand', async () => {
    during = () => assert.fail('no route to host');
    const id = await enqueue('mail', 'doomed');
    const counts: number[] = [];
    for (const hours of [0.5, 0.6, 1, 1, 100]) {
      await time.advanceTime(hours * HOUR_MS);
      counts.push(ran.length);
    }
    assert.deepEqual(counts, [1, 2, 2, 3, 3]);
    assert.partialDeepStrictEqual(await list('mail', 'dead'), [
      { id, attempt: 3, error: 'no route to host', input: { text: 'doomed' }, user: 'role:app' },
    ]);
    const metrics = await (await fetch(`${one.url}/metrics`)).text();
    assert.match(metrics, /^tonearm_jobs\{(?=.*name="mail")(?=.*state="dead").*\} 1$/m);
    assert.match(metrics, /^tonearm_job_attempts_total\{(?=.*name="mail")(?=.*"failed").*\} 3$/m);
    during = () => undefined;
    assert.deepEqual(await context.admin.retryJobs({ name: 'mail' }), {
      changed: 1,
      skipped: 0,
      next: null,
    });
    await time.runDueJobs();
    assert.deepEqual([ran.length, await list('mail', 'dead')], [4, []]);
    await assert.rejects(context.admin.retryJobs({ id }), { code: 'NOT_FOUND' });
  });

  it('die at once from an AppError, and from a timeout at their last attempt', async () => {
    during = (text, signal) => {
      if (text === 'rejected') throw new AppError('NO_SUCH_ADDRESS');
      return new Promise((resolve) =>
        signal.addEventListener('abort', () => setImmediate(resolve)),
      );
    };
    const ids = [await enqueue('mail', 'rejected'), await enqueue('slow', 'hanging')];
    await time.runDueJobs();
    const dead = [...(await list('mail', 'dead')), ...(await list('slow', 'dead'))];
    assert.deepEqual(
      dead.map(({ error }) => error),
      ['NO_SUCH_ADDRESS', 'The attempt timed out after 1 ms.'],
    );
    for (const id of ids) await context.admin.cancelJobs({ id });
  });

  it('block only the later jobs of their own key when they are dead', async () => {
    during = (text) => assert.notEqual(text, 'a1');
    const first = await enqueue('step', 'a1');
    await context.jobs.enqueue(step, { key: 'ada', text: 'a2' });
    await enqueue('step', 'a3');
    await enqueue('step', 'b1', {}, 'bob');
    await time.runDueJobs();
    assert.deepEqual([ran, (await list('step', 'blocked')).length], [['a1', 'b1'], 2]);
    await context.admin.cancelJobs({ id: first });
    await time.runDueJobs();
    assert.deepEqual(ran, ['a1', 'b1', 'a2', 'a3']);
  });

  it('keep to their priorities and concurrency limit, and start none while they are paused', async () => {
    let [running, most] = [0, 0];
    during = async () => {
      most = Math.max(most, ++running);
      await new Promise((resolve) => setTimeout(resolve, 2));
      running -= 1;
    };
    await context.admin.pauseJobs({ name: 'mail' });
    for (const priority of [3, 1, 2, -1, 0])
      await enqueue('mail', String(priority), { priority }, `k${priority}`);
    await enqueue('mail', 'stale', { ttlMs: HOUR_MS });
    await time.advanceTime(2 * HOUR_MS);
    const paused = (await context.admin.getJobs()).jobs.find(({ name }) => name === 'mail');
    assert.partialDeepStrictEqual(paused, { pausedBy: 'name', counts: { ready: 5 } });
    assert.ok(paused!.oldestReadyMs >= 2 * HOUR_MS - 1);
    const page = await context.admin.listJobs('mail', { state: 'ready', first: 3 });
    const rest = await context.admin.listJobs('mail', { state: 'ready', after: page.next! });
    assert.deepEqual(
      [...page.jobs, ...rest.jobs].map(({ priority }) => priority),
      [-1, 0, 1, 2, 3],
    );
    await context.admin.resumeJobs({ name: 'mail' });
    await time.runDueJobs();
    assert.deepEqual([ran, most, rest.next], [['-1', '0', '1', '2', '3'], 2, null]);
    await assert.rejects(context.admin.pauseJobs({ name: 'mial' }), /did you mean "mail"/);
  });

  it('are enqueued once from outside with an idempotency key', async () => {
    const send = () =>
      context.jobs.enqueue(mail, { key: 'ada', text: 'once' }, { idempotencyKey: 'k' });
    assert.equal(await send(), await send());
    await time.runDueJobs();
    assert.deepEqual(ran, ['once']);
  });

  it('are rejected at enqueue if they could not run as asked', async () => {
    const { enqueue: raw } = context.call(app);
    const ofBob = { key: 'ada', name: 'step', input: { key: 'bob', text: '' } };
    await assert.rejects(raw(ofBob), { code: 'WRONG_SHARDING_KEY' });
    await assert.rejects(raw({ key: 'ada', name: 'mail', input: { key: 'ada' } }), {
      field: 'text',
    });
    // @ts-expect-error The input has the wrong type.
    await assert.rejects(context.jobs.enqueue(mail, { key: 7, text: '' }), { field: 'key' });
    await assert.rejects(enqueue('mail', 'x'.repeat(300_000)), /the limit is 262144/);
    await assert.rejects(enqueue('mail', '', { delay: 5 }), /did you mean "delayMs"|not an option/);
    await assert.rejects(enqueue('mail', '', { delayMs: -1 }), { field: 'delayMs' });
    await assert.rejects(enqueue('unlisted', ''), /no role lists it/);
    await assert.rejects(context.jobs.enqueue(dated, { day: '2026-01-01' }), { field: 'day' });
    const elsewhere = context.jobs.enqueue(mail, { key: 'ada', text: '' }, { group: 'cold' });
    await assert.rejects(elsewhere, /"cold" runs the role "app"/);
    await assert.rejects(context.jobs.cancel('7'), { field: 'id' });
    await time.runDueJobs();
    assert.deepEqual(ran, []);
  });

  it('go to a waiting worker, whose report is refused once its lease has ended', async () => {
    const { act } = one.work.jobRouter;
    const waiting = take('render', 60_000);
    const id = await enqueue('render', 'page');
    const [first] = await waiting;
    assert.deepEqual([jobId(first!), first!.attempt, await take('render')], [id, 1, []]);
    await time.advanceTime(HOUR_MS / 2);
    assert.equal((await act(first!, { kind: 'touch', attempt: 1 })).outcome, 'changed');
    await time.advanceTime(HOUR_MS * 0.75);
    assert.deepEqual(await take('render'), []);
    await time.advanceTime(HOUR_MS / 2);
    const [second] = await take('render');
    assert.equal((await act(first!, { kind: 'finish', attempt: 1 })).outcome, 'refused');
    assert.equal((await act(second!, { kind: 'finish', attempt: 2 })).outcome, 'removed');
    await assert.rejects(take('mail'), /runs inside the cluster/);
  });

  it('can have names that the code does not define, with a release limit and a dead letter queue', async () => {
    const { jobRouter } = one.work;
    const task: NewJob = {
      ...{ name: 'tube', key: ['k'], input: Uint8Array.of(1), priority: 0, delayMs: 0, at: null },
      ...{ ttlMs: null, order: null, target: null, leaseMs: HOUR_MS },
      ...{ failuresMax: 2, whenExhausted: { moveTo: 'tube_dlq' } },
    };
    await jobRouter.put(task, { user: 'test', group: 'default' });
    const [{ bucketId, number } = assert.fail()] = await take('tube');
    const act = async (action: Parameters<typeof jobRouter.act>[1]): Promise<unknown> => {
      const { job: found } = await jobRouter.act({ bucketId, number, name: 'tube' }, action);
      return found && `${found.name} ${found.state}`;
    };
    assert.equal(await act({ kind: 'bury' }), 'tube dead');
    assert.equal(await act({ kind: 'retry' }), 'tube ready');
    assert.equal(await act({ kind: 'fail', delayMs: 0 }), 'tube ready');
    assert.equal(await act({ kind: 'fail', delayMs: 0 }), 'tube_dlq ready');
    assert.equal(await act({ kind: 'peek' }), null);
    const moved = (await context.admin.getJobs()).jobs.find(({ name }) => name === 'tube_dlq');
    assert.partialDeepStrictEqual(moved, { kind: null, counts: { ready: 1 } });
  });

  it('are paused in a restored cluster until they are resumed', async () => {
    assert.equal((await one.patch({ 'tonearm.restored': { id: 'first' } })).status, 200);
    await enqueue('mail', 'again');
    await time.advanceTime(HOUR_MS);
    assert.deepEqual([ran, (await context.admin.getJobs()).pausedBy], [[], 'restore']);
    assert.match(JSON.stringify((await one.status()).issues), /Jobs are paused/);
    await assert.rejects(context.admin.resumeJobs({ name: 'mail' }), { code: 'STATE_FORBIDS' });
    await context.admin.resumeJobs();
    await time.runDueJobs();
    assert.deepEqual([ran, (await context.admin.getStreams()).pausedBy], [['again'], 'restore']);
  });
});

describe('the test helpers', () => {
  it('run a schedule at each of its times', async () => {
    const days: string[] = [];
    const nightly = mutationJob({
      name: 'nightly',
      cron: '0 3 * * *',
      timeZone: 'Asia/Tokyo',
      by: () => 'report',
      run: (_tx, _input, { now }) => days.push(new Date(now).toISOString().slice(11, 13)),
    });
    await using role = await startRole(defineRole({ name: 'app', jobs: [nightly] }));
    await role.advanceTime(72 * HOUR_MS);
    assert.deepEqual(days, ['18', '18', '18']);
  });
});

describe('an application without jobs and streams', () => {
  it('has no spaces for them', async () => {
    await using role = await startRole(defineRole({ name: 'plain' }));
    for (const name of ['_job', '_job_schedule', '_receipt', '_stream'])
      assert.equal(await role.context.space(name).describe(), undefined);
  });
});

describe('the definitions of jobs and streams', () => {
  it('are checked at the start, for code that was not type-checked', () => {
    const good = { name: 'j', run: () => undefined };
    const unsharded = { name: 's', format: [], indexes: [] };
    const mistakes: readonly (readonly [object, RegExp])[] = [
      [{ jobs: { mail } }, /must be a list/],
      [{ jobs: [good] }, /must come from job\(\)/],
      [{ jobs: [mail, mail] }, /has one with the same name/],
      [{ jobs: [job({ ...good, atempts: 1 } as never)] }, /did you mean "attempts"/],
      [{ jobs: [job({ ...good, concurrency: 0 })] }, /concurrency/],
      [{ jobs: [mutationJob({ ...good, by, run: async () => 1 } as never)] }, /must not be async/],
      [{ jobs: [job({ ...good, cron: '61 * * * *' })] }, /schedule is invalid/],
      [{ jobs: [job({ ...good, cron: '* * * * *', timeZone: 'Mars' })] }, /schedule is invalid/],
      [{ jobs: [job({ ...good, cron: '* * * * *', input: note })] }, /takes no "input"/],
      [{ streams: [stream({ name: 's', spaces: [unsharded] })] }, /is not sharded/],
    ];
    for (const [parts, message] of mistakes) {
      const roles = [{ name: 'r', ...parts } satisfies RoleDefinition];
      assert.throws(() => {
        checkDefinitions(roles);
        JobServices.check(roles);
      }, message);
    }
  });
});
