/** Workers outside the cluster, over the binary protocol of two storage replica sets that run in this process. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import type { Client } from '../../client/client.ts';
import { connect } from '../../client/connect.ts';
import { AppError } from '../../foundation/app-error.ts';
import { checkInput, newJob } from '../../jobs/core/new-job.ts';
import type { TubeStatistics } from '../../jobs/tubes/tube-router.ts';
import { externalJob, job } from '../../roles/api/define-job.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import { firstSections } from '../../testing/cluster/first-config.ts';
import { COOKIE, OneInstance } from '../../testing/one-instance.ts';

type Task = [id: number, status: string, data: unknown];

const render = externalJob({
  name: 'render',
  input: z.object({ page: z.int(), format: z.string().default('pdf') }),
  backoff: { firstMs: 0 },
});
const brief = externalJob({ name: 'brief', leaseMs: 1500 });
const inside = job({ name: 'inside', run: () => undefined });
const paint = externalJob({
  name: 'paint',
  formerNames: ['draw', 'sketch'],
  version: 2,
  input: z.object({ colour: z.string() }),
  upgrade: (old: { color: string }) => ({ colour: old.color }),
});
let admin: RoleContext['admin'];
const app = defineRole({
  name: 'app',
  jobs: [render, brief, inside, paint],
  init(context) {
    admin = context.admin;
  },
});

const SETS = ['00000000-0000-4000-8000-00000000000a', '00000000-0000-4000-8000-00000000000b'];
const HOUR = 3600;
const instances: OneInstance[] = [];
const clients: Client[] = [];
let client: Client;

async function open(at: number, user = 'admin', password = COOKIE): Promise<Client> {
  const addresses = `127.0.0.1:${instances[at]!.port}`;
  clients.push(await connect({ addresses, user, password, timeoutMs: 60_000 }));
  return clients.at(-1)!;
}

async function userWith(name: string, execute: string[], spaces: string[] = []): Promise<Client> {
  const grants = { execute, read: spaces, write: spaces };
  const user = { name, password: 'a long password', grants };
  const { status, body } = await instances[0]!.request('POST', '/admin/database-users', user);
  assert.ok(status < 300, JSON.stringify(body));
  return open(0, name, user.password);
}

async function until(isMet: () => Promise<boolean> | boolean): Promise<void> {
  const endMs = performance.now() + 60_000;
  while (!(await isMet())) {
    assert.ok(performance.now() < endMs, `timed out: ${isMet.toString()}`);
    await sleep(10);
  }
}

function advance(seconds: number): void {
  for (const one of instances) one.clock.shiftMs += 1000 * seconds;
  for (const one of instances) one.work.wake();
}

async function tubeOf(name: string, options?: object) {
  if (options !== undefined) await client.call('queue.create_tube', [name, options]);
  return (method: string, ...args: unknown[]) =>
    client.call(`queue.tube.${name}:${method}`, args) as Promise<Task>;
}

async function statisticsOf(name: string): Promise<TubeStatistics> {
  return (await client.call('queue.statistics', [name])) as TubeStatistics;
}

async function countsOf(name: string) {
  return (await admin.getJobs()).jobs.find((one) => one.name === name)!.counts;
}

describe('workers outside the cluster', { timeout: 240_000 }, () => {
  before(async () => {
    const replicaSets = [];
    for (const [at, uuid] of SETS.entries()) {
      const one = await OneInstance.unconfigured([app], {});
      instances.push(one);
      const { uuid: own, uri } = await one.status();
      const members = [{ name: `s${at}`, uuid: own, uri, httpUri: new URL(one.url).host }];
      const roles = ['app', 'sharded_queue.api', 'sharded_queue.storage'];
      replicaSets.push({ uuid, alias: `s${at}`, roles, weight: 1, members });
    }
    const sections = firstSections({
      replicaSets,
      failover: { mode: 'disabled' },
      bucketCount: 12,
    });
    assert.equal((await instances[0]!.patch(sections)).status, 200);
    for (const one of instances) await one.comesTo('RolesConfigured');
    client = await open(0);
  });

  after(async () => {
    for (const one of clients) await one.close();
    for (const one of instances) await one[Symbol.asyncDispose]();
  });

  it('get the jobs of former names and earlier versions, and none that they would misread', async () => {
    const putAs = (name: string, version: number, input: object, idempotencyKey?: string) => {
      const terms = { kind: 'external', name, version, input: z.looseObject({}) };
      const { bytes, mark } = checkInput(terms, input);
      const stored = newJob(
        terms,
        { input: bytes, mark, key: [idempotencyKey ?? 'k'], target: null },
        {},
      );
      return instances[0]!.work.jobRouter.put(stored, {
        user: 'admin',
        group: 'default',
        idempotencyKey,
      });
    };
    const jobs = client.job<typeof paint>('paint');
    const misread = await putAs('draw', 2, { colour: 'grey', gloss: true });
    await putAs('draw', 3, { colour: 'black' });
    await putAs('draw', 1, { color: 'red' });
    await putAs('sketch', 1, { color: 'green' });
    const id = await putAs('draw', 2, { colour: 'blue' }, 'once');
    assert.equal(await jobs.enqueue({ colour: 'blue' }, { idempotencyKey: 'once' }), id);
    assert.equal((await countsOf('paint')).ready, 4);
    assert.equal((await admin.listJobs('paint', { state: 'ready' })).jobs.length, 4);
    const stop = new AbortController();
    const seen: string[] = [];
    const worker = client
      .job<typeof paint>('draw')
      .work(({ colour }) => void seen.push(colour), { signal: stop.signal });
    const left = { delayed: 1, ready: 0, blocked: 0, running: 0, dead: 0 };
    await until(async () => isDeepStrictEqual(await countsOf('paint'), left));
    stop.abort();
    await worker;
    assert.deepEqual(seen.toSorted(), ['blue', 'green', 'red']);
    assert.equal(await jobs.cancel(misread), true);
    assert.equal((await admin.cancelJobs({ name: 'draw::v3', state: 'ready' })).changed, 1);
  });

  it('get each job with its parsed input, again after a failure, and never above their concurrency', async () => {
    const jobs = client.job<typeof render>('render');
    const stop = new AbortController();
    const seen: string[] = [];
    const load = { now: 0, most: 0 };
    const worker = jobs.work(
      async ({ page, format }, { attempt }) => {
        load.most = Math.max(load.most, ++load.now);
        await sleep(1);
        load.now -= 1;
        seen.push(`${page} ${format.toUpperCase()} ${attempt}`);
        if (page === 0) throw new AppError('NO_SUCH_PAGE', { status: 404 });
        if (page === 1 && attempt === 1) throw new Error('try again');
      },
      { concurrency: 3, signal: stop.signal },
    );
    const pages = Array.from({ length: 20 }, (_, page) => page);
    await Promise.all(pages.map((page) => jobs.enqueue({ page })));
    await until(() => seen.length === 21);
    stop.abort();
    await worker;
    assert.deepEqual(seen.sort(), [...pages.map((page) => `${page} PDF 1`), '1 PDF 2'].sort());
    assert.ok(load.most <= 3);
    assert.partialDeepStrictEqual(await countsOf('render'), { ready: 0, running: 0, dead: 1 });
  });

  it('enqueue once per idempotency key, cancel only their own name, and get errors for mistakes', async () => {
    const jobs = client.job<typeof render>('render');
    const options = { idempotencyKey: 'one', delayMs: 60_000 };
    const id = await jobs.enqueue({ page: 1 }, options);
    const other = (await open(1)).job<typeof render>('render');
    assert.equal(await other.enqueue({ page: 1 }, options), id);
    assert.equal(await client.job('brief').cancel(id), false);
    assert.deepEqual([await jobs.cancel(id), await jobs.cancel(id)], [true, false]);
    await assert.rejects(jobs.enqueue({ page: 0.5 }), { code: 'REQUEST_INVALID', field: 'page' });
    await assert.rejects(
      client.job('rendr').work(() => assert.fail('No job may run.')),
      /no job "rendr"/,
    );
    await assert.rejects(client.job('rendr').cancel(id), /no job "rendr"/);
    await assert.rejects(
      client.job('inside').work(() => assert.fail('No job may run.')),
      /runs inside the cluster/,
    );
  });

  it('are told when they have lost a lease, and finish before their client closes', async () => {
    const own = await open(1);
    const id = await own.job<typeof brief>('brief').enqueue();
    const errors: Error[] = [];
    const steps: string[] = [];
    const worker = own.job<typeof brief>('brief').work(
      async (_input, { signal }) => {
        steps.push('started');
        await until(() => signal.aborted);
        steps.push('lost');
      },
      { concurrency: 1, onError: (error) => errors.push(error) },
    );
    await until(() => steps.length > 0);
    await Promise.all([own.close(), admin.cancelJobs({ id, force: true })]);
    assert.deepEqual(steps, ['started', 'lost']);
    assert.match(errors[0]!.message, /no longer has the lease/);
    await worker;
  });

  it('need a grant for the job or the tube', async () => {
    await tubeOf('granted', {});
    const denied = { code: 'UNAUTHORIZED' };
    const all = await userWith('all', ['*']);
    await assert.rejects(all.job<typeof render>('render').enqueue({ page: 1 }), denied);
    await assert.rejects(
      all.job('render').work(() => assert.fail('No job may run.')),
      denied,
    );
    await assert.rejects(all.call('queue.create_tube', ['more']), denied);
    await assert.rejects(all.call('queue.tube.granted:drop'), denied);
    const some = await userWith('some', ['tonearm.jobs.render.enqueue', 'queue.tube.granted.*']);
    await some.job<typeof render>('render').enqueue({ page: 1 });
    await assert.rejects(
      some.job('render').work(() => assert.fail('No job may run.')),
      denied,
    );
    await some.call('queue.tube.granted:put', [1]);
    await assert.rejects(some.call('queue.tube.other:put', [1]), denied);
  });

  it('cannot read inputs and tasks with the grant for all spaces', async () => {
    const reader = await userWith('reader', [], ['*']);
    const denied = { code: 'UNAUTHORIZED', message: /Read access to space '_job'/ };
    await assert.rejects(reader.call('box.space._job:select'), denied);
    await assert.rejects(reader.call('crud.select', ['_job']), denied);
    assert.ok(Array.isArray(await reader.call('box.space._bucket:select')));
    assert.ok(Array.isArray(await client.call('box.space._job:select')));
  });

  it('get no task from a take that was waiting when their grant was revoked', async () => {
    const tube = await tubeOf('revoked', {});
    const former = await userWith('former', ['queue.tube.revoked.*']);
    const ended = assert.rejects(former.call('queue.tube.revoked:take'), { code: 'UNAUTHORIZED' });
    await former.call('queue.tube.revoked:kick', [1]);
    assert.ok((await instances[0]!.request('DELETE', '/admin/database-users/former')).status < 300);
    const [id] = await tube('put', 'secret');
    await ended;
    assert.deepEqual(await tube('take', 0), [id, 't', 'secret']);
  });

  it('are told if a tube is dropped while they wait', async () => {
    const tube = await tubeOf('gone', {});
    const ended = [1, 2].map(() => assert.rejects(tube('take'), /tube gone/));
    await tube('drop');
    await Promise.all(ended);
  });

  it('move a task of a tube through every state, and count the calls', async () => {
    const tube = await tubeOf('states', {});
    const waiting = tube('take');
    const [id, ...rest] = await tube('put', { to: 'Ann' });
    assert.deepEqual(rest, ['r', { to: 'Ann' }]);
    assert.deepEqual(await waiting, [id, 't', { to: 'Ann' }]);
    const statuses = [];
    for (const method of ['touch', 'release', 'bury', 'peek'])
      statuses.push((await tube(method, id, 1))[1]);
    assert.deepEqual(statuses, ['t', 'r', '!', '!']);
    assert.deepEqual([await tube('take', 0), await tube('kick', 5)], [null, 1]);
    assert.deepEqual([(await tube('ack', id))[1], await tube('ack', id)], ['-', null]);
    const [delayed, status] = await tube('put', 1, { delay: HOUR });
    assert.deepEqual([status, (await tube('delete', delayed))[1]], ['~', '-']);
    await Promise.all(Array.from({ length: 30 }, (_, at) => tube('put', at)));
    assert.equal((await statisticsOf('states')).tasks['total'], 30);
    await tube('truncate');
    assert.deepEqual(await statisticsOf('states'), {
      tasks: { ready: 0, taken: 0, buried: 0, delayed: 0, total: 0, done: 2 },
      calls: {
        ...{ put: 32, take: 1, ack: 1, release: 1, touch: 1 },
        ...{ bury: 1, kick: 1, delete: 1, truncate: 2, done: 2 },
      },
    });
  });

  it('create tubes at the same time, reject wrong options, and drop a tube with its tasks', async () => {
    const other = await open(1);
    const names = ['a', 'b', 'c', 'd'];
    await Promise.all(
      names.map((name, at) => (at % 2 ? client : other).call('queue.create_tube', [name])),
    );
    for (const name of names) assert.equal((await statisticsOf(name)).calls.put, 0);
    assert.equal(await client.call('queue.create_tube', ['a', { ttl: 1 }]), null);
    await assert.rejects(tubeOf('e', { wait_max: 0 }), /wait_max must be number greater than 0/);
    await assert.rejects(tubeOf('e', { driver: 'own' }), /Driver own could not be loaded/);
    assert.notEqual((await instances[0]!.patch({ tubes: { e: { ttl: 'long' } } })).status, 200);
    const tube = await tubeOf('a');
    await assert.rejects(tube('put', 1, { ttr: -1 }), { field: 'ttr' });
    await assert.rejects(tube('ack', 'first'), { field: 'task_id' });
    await tube('put', 1);
    await tube('drop');
    await assert.rejects(tube('put', 1), /there is no tube a/);
    await tubeOf('a', {});
    assert.partialDeepStrictEqual(await statisticsOf('a'), {
      tasks: { total: 0 },
      calls: { put: 0 },
    });
  });

  it('lose a task to its ttl, or to the dead letter queue at the release limit', async () => {
    const tube = await tubeOf('limited', { release_limit: 2, release_limit_policy: 'DLQ' });
    const [id] = await tube('put', 'work', { ttr: HOUR, ttl: 3 * HOUR });
    await tube('take');
    assert.equal((await tube('release', id))[1], 'r');
    await tube('take');
    await tube('put', 'stale', { ttl: HOUR });
    advance(2 * HOUR);
    await until(async () => (await statisticsOf('limited')).tasks['total'] === 0);
    assert.equal((await statisticsOf('limited')).calls.delete, 2);
    // In the dead letter queue, the task has the tube's time to live, which is unlimited here.
    advance(2 * HOUR);
    assert.deepEqual(await (await tubeOf('limited_dlq'))('take', 30), [id, 't', 'work']);
    assert.equal((await statisticsOf('limited_dlq')).calls.put, 1);
  });

  it('do not delay a shutdown while they wait', async () => {
    await tubeOf('idle', {});
    const other = await open(1);
    const waiting = other.call('queue.tube.idle:take');
    const ended = assert.rejects(waiting, /The connection is closing/);
    await other.call('queue.statistics', ['idle']);
    await instances[1]!.stop();
    await ended;
  });
});
