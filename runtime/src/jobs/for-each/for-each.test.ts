/** Jobs with `forEach` on one real instance. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, it } from 'node:test';
import { z } from 'zod';
import { connect } from '../../client/index.ts';
import type { JobPage, JobsOverview } from '../../contract/admin/jobs.ts';
import { AppError } from '../../foundation/app-error.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { mutation, queryAll } from '../../roles/api/define-function.ts';
import { mutationJob } from '../../roles/api/define-job.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import { startRole } from '../../testing/start-role.ts';

const HOUR_MS = 3_600_000;

function appOn(engine: 'memory' | 'disk') {
  const items = defineSpace({
    name: 'item',
    engine,
    fields: { owner: 'string', id: 'unsigned', visits: 'unsigned' },
    primaryKey: ['owner', 'id'],
    shardingKey: ['owner'],
    totals: { owners: { by: ['owner'] } },
  });
  const broken = new Set<string>();
  const add = mutationJob({
    name: 'add',
    forEach: items,
    input: z.int(),
    run(tx, { owner, id }, amount) {
      if (broken.has(`${owner} ${id}`)) throw new AppError('BROKEN');
      tx(items).update([owner, id], [['+', 'visits', amount]]);
      if (owner === 'copied') tx(items).insert({ owner, id: id + 1, visits: 100 });
    },
  });
  const yearly = mutationJob({
    name: 'yearly',
    forEach: items,
    cron: '0 0 1 1 *',
    run(tx, row) {
      if (tx(items.totals.owners).select()[0]?.count === 3) tx.enqueue(mark, row);
    },
  });
  const mark = mutationJob({
    name: 'mark',
    input: items.validator,
    by: 'owner',
    run: (tx, { owner, id }) => void tx(items).update([owner, id], [['+', 'visits', 7]]),
  });
  const purge = mutationJob({
    name: 'purge',
    forEach: items,
    input: z.string(),
    run(tx, { owner }, wanted) {
      if (owner === wanted) tx.erase([items]);
    },
  });
  const drop = mutationJob({
    name: 'drop',
    forEach: items,
    run: (tx, { owner, id }) => void tx(items).delete([owner, id]),
  });
  const byOwner = { input: z.string(), by: (owner: string) => owner };
  const functions = {
    fill: mutation({
      input: z.object({ owner: z.string(), count: z.int() }),
      by: 'owner',
      run(tx, { owner, count }) {
        for (let at = 0; at < count; at++) tx(items).insert({ owner, id: 2 * at, visits: 0 });
      },
    }),
    add: mutation({ ...byOwner, run: (tx) => tx.enqueue(add, 1) }),
    purge: mutation({ ...byOwner, run: (tx, owner) => tx.enqueue(purge, owner) }),
    erase: mutation({ ...byOwner, run: (tx) => tx.erase([items]) }),
    hurriedErase: mutation({ ...byOwner, budget: { timeMs: 20 }, run: (tx) => tx.erase([items]) }),
    smallErase: mutation({
      ...byOwner,
      budget: { writtenBytes: 30_000 },
      run: (tx) => tx.erase([items]),
    }),
    visits: queryAll({
      run: (tx) =>
        tx(items)
          .select()
          .map(({ visits }) => visits),
      merge: (parts) =>
        Object.fromEntries(
          [...Map.groupBy(parts.flat(), String)].map(([n, all]) => [n, all.length]),
        ),
    }),
  };
  const jobs = [add, yearly, mark, purge, drop];
  return {
    add,
    mark,
    drop,
    broken,
    role: defineRole({ name: 'app', spaces: [items], jobs, functions }),
  };
}

for (const engine of ['memory', 'disk'] as const) {
  describe(`a job with forEach in a ${engine} space`, () => {
    const { role: definition, add, mark, drop, broken } = appOn(engine);
    const start = () => startRole(definition);
    let role: Awaited<ReturnType<typeof start>>;
    const fill = (owner: string, count: number) => role.functions.fill({ owner, count });
    const get = async <T>(path: string) => (await role.request('GET', `/admin/${path}`)).body as T;
    before(async () => {
      role = await start();
    });
    after(() => role.stop());
    beforeEach(async () => {
      broken.clear();
      await role.context.jobs.wait(await role.context.jobs.enqueue(drop));
      assert.deepEqual(await role.functions.visits(), {});
    });

    it('can be awaited by a role, the caller of a mutation, and a program', async () => {
      await Promise.all([fill('ada', 70), fill('bob', 1), fill('copied', 3)]);
      const id = await role.context.jobs.enqueue(add, 1);
      await role.context.jobs.wait(id);
      assert.deepEqual(await role.functions.visits(), { 1: 74, 100: 3 });
      await role.context.jobs.wait(id, { timeoutMs: 5000 });
      await role.functions.erase('copied');
      await role.functions.add('admin', { waitFor: 'mutationJobs' });
      assert.deepEqual(await role.functions.visits(), { 2: 71 });
      await using client = await connect(role);
      const adds = client.job<typeof add>('add');
      await adds.wait(await adds.enqueue(3));
      assert.deepEqual(await role.functions.visits(), { 5: 71 });
    });

    it('tells a waiter about a timeout, a cancellation and another kind of job', async () => {
      const { jobs } = role.context;
      await using client = await connect(role);
      const id = await jobs.enqueue(add, 1, { delayMs: HOUR_MS });
      await assert.rejects(jobs.wait(id, { timeoutMs: 50 }), { code: 'JOB_STILL_RUNNING' });
      const timeout = client.job('add').wait(id, { timeoutMs: 50 });
      await assert.rejects(timeout, { code: 'JOB_STILL_RUNNING' });
      const cancelled = assert.rejects(jobs.wait(id), { code: 'JOB_OUTCOME_UNKNOWN' });
      assert.equal(await jobs.cancel(id), true);
      await cancelled;
      const plain = await jobs.enqueue(
        mark,
        { owner: 'a', id: 0, visits: 0 },
        { delayMs: HOUR_MS },
      );
      await assert.rejects(jobs.wait(plain), /has no "forEach"/);
      await jobs.cancel(plain);
    });

    it('shows where it has failed, and lets the key in its cursor be erased', async () => {
      await Promise.all([fill('ada', 5), fill('bob', 5)]);
      broken.add('ada 4');
      const id = await role.context.jobs.enqueue(add, 1);
      await assert.rejects(role.context.jobs.wait(id), {
        code: 'JOB_DEAD',
        message: /Row \["ada", 4\] of "item" failed: BROKEN/,
      });
      const [dead] = (await get<JobPage>('jobs/add?state=dead')).jobs;
      assert.ok([2, 7].includes(dead?.progress?.rows ?? 0));
      const { jobs } = await get<JobsOverview>('jobs');
      const listed = { forEach: 'item', progress: [{ id, state: 'dead', ...dead?.progress }] };
      assert.partialDeepStrictEqual(jobs[0], listed);
      const hasKey = async (): Promise<boolean> => {
        const cursors = await role.context.space('_job_cursor').select();
        return Buffer.from(encode(cursors as never)).includes('\xa3ada', 0, 'latin1');
      };
      assert.ok(await hasKey());
      assert.equal(await role.functions.erase('ada'), 5);
      assert.ok(!(await hasKey()));
      await role.request('POST', '/admin/jobs/retry', { id });
      await role.context.jobs.wait(id);
      assert.deepEqual(await role.functions.visits(), { 1: 5 });
    });

    it('may erase the key of its row, even one that has enqueued it', async () => {
      await Promise.all([fill('ada', 5), fill('bob', 5)]);
      await role.functions.purge('ada', { waitFor: 'mutationJobs' });
      assert.deepEqual(await role.functions.visits(), { 0: 5 });
    });

    it('is what tx.erase advises for a large key', async () => {
      await fill('whale', engine === 'memory' ? 50_001 : 4000);
      const advice = { code: 'BUDGET_EXCEEDED', message: /"tonearm key erase".*"forEach"/ };
      await assert.rejects(role.functions.smallErase('whale'), advice);
      if (engine === 'memory') await assert.rejects(role.functions.hurriedErase('whale'), advice);
      await role.functions.erase('whale');
    });

    it('runs by cron, reads totals and enqueues jobs', async () => {
      await Promise.all([fill('ada', 3), fill('bob', 2)]);
      const now = new Date();
      await role.advanceTime(Date.UTC(now.getUTCFullYear() + 1, 0, 2) - now.getTime());
      assert.deepEqual(await role.functions.visits(), { 0: 2, 7: 3 });
    });
  });
}
