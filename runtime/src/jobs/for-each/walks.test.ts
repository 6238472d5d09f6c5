/** Jobs with `forEach` through failures, lost calls, leader deaths and bucket moves, on a simulated clock. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { AppError } from '../../foundation/app-error.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { encode } from '../../net/core/msgpack/encode.ts';
import { mutation } from '../../roles/api/define-function.ts';
import { mutationJob } from '../../roles/api/define-job.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import type { RowOf } from '../../roles/api/spaces/row-types.ts';
import type { Transaction } from '../../roles/api/transaction.ts';
import { checkDefinitions } from '../../roles/check-definitions.ts';
import { BUCKETS, JobWorld } from '../../test-doubles/storages/job-world.ts';
import { compareJobs, describeJob } from '../core/compare-jobs.ts';
import { JOB_SPACE, type Job, jobOf, jobTuple } from '../core/job-row.ts';
import { CURSOR_SPACE } from './core/cursors.ts';
import { VISIT } from './core/visit-messages.ts';
import { progressOf } from './core/walk.ts';

const shape = {
  fields: { owner: 'string', id: 'unsigned', visits: 'unsigned' },
  primaryKey: ['owner', 'id'],
  shardingKey: ['owner'],
} as const;
const items = defineSpace({ name: 'item', ...shape });
const others = defineSpace({ name: 'other', ...shape });
type Item = RowOf<typeof items>;
type Visit = (tx: Transaction, row: Item) => void;

function appWith(also: Visit = () => undefined, forEach = items) {
  const count = mutationJob({
    name: 'count',
    forEach,
    attempts: 3,
    backoff: { firstMs: 50, maxMs: 50 },
    run(tx, row) {
      tx(items).update([row.owner, row.id], [['=', 'visits', row.visits + 1]]);
      also(tx, row);
    },
  });
  const functions = {
    fill: mutation({
      input: z.object({ owner: z.string(), ids: z.array(z.int()) }),
      by: 'owner',
      run(tx, { owner, ids }) {
        for (const id of ids) tx(items).insert({ owner, id, visits: 0 });
      },
    }),
    start: mutation({ by: () => 'admin', run: (tx) => tx.enqueue(count) }),
    cancel: mutation({ input: z.string(), by: () => 'admin', run: (tx, id) => tx.cancel(id) }),
  };
  return defineRole({ name: 'app', spaces: [items, others], jobs: [count], functions });
}

const upTo = (count: number, step = 1): number[] =>
  Array.from({ length: count }, (_, at) => at * step);
const jobsOf = async (world: JobWorld): Promise<Job[]> =>
  (await world.select(JOB_SPACE)).map((tuple) => jobOf(tuple as never));

/** Returns how many rows have each number of visits. */
async function visitsOf(world: JobWorld): Promise<Record<number, number>> {
  const groups = Map.groupBy(await world.select('item'), (row) => row.at(-1));
  return Object.fromEntries([...groups].map(([visits, rows]) => [visits, rows.length])) as never;
}

async function filled(role: ReturnType<typeof appWith>, sizes: readonly number[], seed = 1) {
  const world = await new JobWorld(role, { seed }).start();
  for (const [at, size] of sizes.entries())
    await world.mutate('fill', { owner: `owner-${at}`, ids: upTo(size, 10) });
  return world;
}

/** Lets each request take 400 ms, so that a walk can be met halfway. */
function slowDown(world: JobWorld): void {
  world.network = async ({ fn }, deliver) => {
    if (fn === VISIT) await world.clock.sleep(400);
    return deliver();
  };
}

async function sweep(world: JobWorld): Promise<void> {
  const sweeps = world.sets.map(({ leader }) => leader.jobs.cursors.run(leader.context.signal));
  await world.clock.advance(1000);
  await Promise.all(sweeps);
}

describe('a job with forEach', () => {
  for (const seed of [1, 2]) {
    it(`visits each row once through lost and repeated calls, failovers and moves, seed ${seed}`, async () => {
      using world = await filled(appWith(), [1700, 600, ...upTo(20)], seed);
      const { random, clock } = world;
      world.network = async (_call, deliver) => {
        await clock.sleep(random.integer(300));
        const fault = random.integer(8);
        if (fault === 0) void clock.sleep(random.integer(3000)).then(deliver).catch(String);
        const reply = await deliver();
        if (fault === 1) throw new ClusterError('OUTCOME_UNKNOWN');
        return reply;
      };
      await world.mutate('start', undefined);
      for (let round = 0; (await jobsOf(world)).length > 0; round++) {
        assert.ok(round < 1000, 'the job ends');
        await clock.advance(random.integer(400));
        if (round >= 12) continue;
        if (round % 4 === 1) await world.sets[random.integer(2) as 0].failOver();
        else await world.move(1 + random.integer(BUCKETS), () => clock.advance(50));
      }
      await clock.advance(5000);
      assert.deepEqual(await visitsOf(world), { 1: 2490 });
    });
  }

  it('ends, and visits none of them, if it inserts rows before, between and after the others', async () => {
    const copy: Visit = (tx, { owner, id }) => {
      for (const to of [id + 1, id + 100_000, 12_005 - id])
        tx(items).insert({ owner, id: to, visits: 0 });
    };
    using world = await filled(appWith(copy), [1200, 3, 3, 3, 3, 3, 3, 3, 3, 3]);
    await world.mutate('start', undefined);
    await world.clock.advance(1000);
    assert.deepEqual(await visitsOf(world), { 0: 3 * 1227, 1: 1227 });
    assert.deepEqual(await jobsOf(world), []);
  });

  it('sees what it has done to later rows, and visits one that it has deleted and put back', async () => {
    const seen: number[] = [];
    const meddle: Visit = (tx, { owner, id, visits }) => {
      seen.push(id + visits);
      if (id > 0) return;
      tx(items).delete([owner, 10]);
      tx(items).update([owner, 20], [['=', 'visits', 5]]);
      tx(items).insert(tx(items).delete([owner, 30]) as Item);
      tx(items).delete([owner, 50]);
    };
    using world = await filled(appWith(meddle), [6]);
    await world.mutate('start', undefined);
    await world.clock.advance(1000);
    assert.deepEqual(seen, [0, 25, 30, 40]);
  });

  it('names a failing row, runs no other twice, and continues there after a retry', async () => {
    let isBroken = true;
    const runs: number[] = [];
    const fail: Visit = (_tx, { id }) => {
      runs.push(id);
      if (id === 20 && isBroken) throw new Error('no price');
    };
    using world = await filled(appWith(fail), [5]);
    await world.mutate('start', undefined);
    await world.clock.advance(1000);
    const [dead] = (await jobsOf(world)) as [Job];
    const error = 'Row ["owner-0", 20] of "item" failed: no price';
    assert.partialDeepStrictEqual(dead, { state: 'dead', failures: 3, error });
    assert.equal(progressOf(dead).rows, 2);
    assert.deepEqual(await visitsOf(world), { 0: 3, 1: 2 });
    isBroken = false;
    const { storage } = world.ownerOf(dead.bucketId).leader.jobs;
    await storage.act({ ...dead, action: { kind: 'retry' } });
    await world.clock.advance(1000);
    assert.deepEqual(runs, [0, 10, 20, 20, 20, 20, 30, 40]);
    assert.deepEqual(await visitsOf(world), { 1: 5 });
  });

  it('gives each row all attempts, and dies at once of a rejection', async () => {
    const tries = new Map<number, number>();
    const flaky: Visit = (_tx, { id }) => {
      if (id === 90) throw new AppError('NO_PLAN');
      if (tries.set(id, (tries.get(id) ?? 0) + 1).get(id) !== 3) throw new Error('not yet');
    };
    using world = await filled(appWith(flaky), [10]);
    await world.mutate('start', undefined);
    await world.clock.advance(5000);
    assert.deepEqual(await visitsOf(world), { 0: 1, 1: 9 });
    const dead = { state: 'dead', failures: 1, errorCode: 'NO_PLAN' };
    assert.partialDeepStrictEqual(await jobsOf(world), [dead]);
  });

  it('is dead once it has kept ending its storage', async () => {
    let deaths = 0;
    using world = await filled(appWith(), [5]);
    const [[bucketId]] = (await world.select('item')) as [[number]];
    world.network = async ({ fn, bucketId: to }, deliver) => {
      const set = world.ownerOf(bucketId);
      if (fn !== VISIT || world.ownerOf(to) !== set) return deliver();
      const before = set.wal.length;
      const reply = (await deliver()) as { hasMoved: boolean };
      if (!reply.hasMoved) return reply;
      // Only the mark of a suspect is acknowledged before the batch.
      await set.failOverWithLoss(before + (deaths++ === 0 ? 0 : 1));
      throw new ClusterError('OUTCOME_UNKNOWN');
    };
    await world.mutate('start', undefined);
    await world.clock.advance(120_000);
    assert.partialDeepStrictEqual(await jobsOf(world), [{ state: 'dead', lost: 3 }]);
    assert.equal(deaths, 3);
  });

  it('pauses, goes on, and can be cancelled while it runs', async () => {
    using world = await filled(appWith(), [4000]);
    slowDown(world);
    const id = await world.mutate('start', undefined);
    await world.clock.advance(1000);
    world.sections = { 'tonearm.paused': { jobs: { names: ['count'] } } };
    const paused = await visitsOf(world);
    await world.clock.advance(60_000);
    assert.deepEqual(await visitsOf(world), paused);
    const [job] = (await jobsOf(world)) as [Job];
    assert.equal(progressOf(job).rows, paused[1]);
    // Version 0.6.0 drops the later fields of a job that it changes.
    assert.deepEqual(progressOf(jobOf(jobTuple(job).slice(0, 34))), progressOf(job));
    world.sections = {};
    world.wake();
    await world.clock.advance(900);
    assert.equal(await world.mutate('cancel', id), true);
    await world.clock.advance(60_000);
    const { 0: left = 0, 1: visited = 0 } = await visitsOf(world);
    assert.ok(left > 0 && visited > (paused[1] ?? 0), `${visited} were visited`);
    assert.deepEqual(await jobsOf(world), []);
  });

  it('keeps its cursors until no attempt can arrive, and then deletes them', async () => {
    using world = await filled(appWith(), [3, 3, 3, 3]);
    const late: (() => Promise<unknown>)[] = [];
    world.network = ({ fn }, deliver) => {
      if (fn === VISIT) late.push(deliver);
      return deliver();
    };
    await world.mutate('start', undefined);
    await world.clock.advance(1000);
    for (let seconds = 0; seconds < 45; seconds++) {
      await sweep(world);
      await Promise.allSettled(late.map((deliver) => deliver()));
    }
    assert.deepEqual(await visitsOf(world), { 1: 12 });
    assert.deepEqual(await world.select(CURSOR_SPACE), []);
  });

  it('keeps the cursors of a job that is paused', async () => {
    using world = await filled(appWith(), [4000]);
    slowDown(world);
    await world.mutate('start', undefined);
    await world.clock.advance(1000);
    world.sections = { 'tonearm.paused': { jobs: { all: true } } };
    for (let hours = 0; hours < 3; hours++) {
      await sweep(world);
      await world.clock.advance(3_600_000);
    }
    assert.equal((await world.select(CURSOR_SPACE)).length, 1);
  });

  it('waits for the end of an upgrade, and for code that visits the same space', async () => {
    using world = await filled(appWith(), [4000]);
    slowDown(world);
    world.isUpgraded = false;
    await world.mutate('start', undefined);
    await world.clock.advance(3000);
    assert.match((await jobsOf(world))[0]?.error ?? '', /until every instance/);
    assert.deepEqual(await world.select(CURSOR_SPACE), []);
    world.isUpgraded = true;
    while (progressOf((await jobsOf(world))[0] as Job).rows === 0) await world.clock.advance(100);
    for (const set of world.sets) await set.failOver(appWith(undefined, others));
    await world.clock.advance(20_000);
    assert.match((await jobsOf(world))[0]?.error ?? '', /begun to visit "item", and not "other"/);
    for (const set of world.sets) await set.failOver(appWith());
    await world.clock.advance(20_000);
    assert.deepEqual(await visitsOf(world), { 1: 4000 });
  });

  it('goes on from a job and a cursor as version 0.7.0 has stored them', async () => {
    using world = await filled(appWith(), [5]);
    const [[bucketId]] = (await world.select('item')) as [[number]];
    const left = Uint8Array.of(0xfe, 0x01);
    const state = { space: 'item', bucketCount: 8, left, finishedRows: 0, rows: 2, failedAt: null };
    const head = [
      bucketId,
      1,
      'count',
      'ready',
      0,
      0,
      null,
      null,
      'tag',
      ['admin'],
      encode(null),
      'test',
    ];
    const job = [
      ...head,
      0,
      0,
      null,
      1,
      0,
      3,
      'bury',
      10_000,
      0,
      null,
      ['default', 1, [], state],
      true,
    ];
    const position = ['item', 'owner:,id:', encode(['owner-0', 10]), encode(['owner-0', 40])];
    await world.ownerOf(bucketId).write((rows) => {
      rows.insert(JOB_SPACE, job);
      rows.insert(CURSOR_SPACE, [bucketId, `${bucketId}-1-tag`, new Uint8Array(), 2, position]);
      rows.insert(CURSOR_SPACE, [bucketId, `${bucketId}-1-tag`, encode(['owner-0', 30]), 0, null]);
    });
    await world.clock.advance(1000);
    assert.deepEqual(
      (await world.select('item')).map((row) => row.at(-1)),
      [0, 0, 1, 0, 1],
    );
  });

  it('is checked at startup and before a rollout', () => {
    const run = (): void => undefined;
    const check = (options: object) => () => {
      const jobs = [mutationJob({ name: 'walk', run, ...options } as never)];
      checkDefinitions([defineRole({ name: 'app', jobs })]);
    };
    assert.throws(check({ forEach: items, by: run }), /by: must be left out/);
    assert.throws(check({ forEach: 'item' }), /forEach: must come from defineSpace/);
    const plans = defineSpace({ name: 'plan', ...shape, shardingKey: 'everywhere' });
    assert.throws(check({ forEach: plans }), /"plan" is not sharded/);
    const summed = defineSpace({ name: 'sum', ...shape, totals: { all: { by: ['owner'] } } });
    assert.throws(check({ forEach: summed.totals.all }), /cannot visit the total/);
    const over = (forEach: typeof items) => [
      describeJob(mutationJob({ name: 'walk', forEach, run })),
    ];
    assert.equal(compareJobs(over(items), over(items), [])[0]?.verdict, 'unchanged');
    assert.equal(compareJobs(over(items), over(others as never), [])[0]?.verdict, 'unsafe');
  });
});
