/** Jobs through lost and late calls, leader deaths and bucket moves, on a simulated clock. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { z } from 'zod';
import { AppError } from '../foundation/app-error.ts';
import { ClusterError } from '../foundation/errors.ts';
import { mutation } from '../roles/api/define-function.ts';
import { job, mutationJob } from '../roles/api/define-job.ts';
import { defineRole } from '../roles/api/define-role.ts';
import type { RoleContext } from '../roles/api/role-context.ts';
import { defineSpace } from '../roles/api/spaces/define-space.ts';
import { bucketIdStrCrc32 } from '../sharding/core/bucket-id.ts';
import { BUCKETS, JobWorld } from '../test-doubles/storages/job-world.ts';
import { JOB_SPACE, type Job, jobOf } from './core/job-row.ts';
import { DELIVER } from './core/messages.ts';

const wallets = defineSpace({
  name: 'wallet',
  fields: { id: 'string', balance: 'integer' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const payment = z.object({ from: z.string(), to: z.string(), amount: z.int() });
const entry = z.object({ key: z.string(), number: z.int() });
const HOUR_MS = 3_600_000;

interface Hooks {
  readonly beforeCredit?: () => void;
  readonly handle?: (
    input: z.infer<typeof entry>,
    signal: AbortSignal,
    context: RoleContext,
  ) => unknown;
}

function bankWith({ beforeCredit, handle }: Hooks = {}) {
  const credit = mutationJob({
    name: 'credit',
    input: payment,
    by: ({ to }) => to,
    attempts: 1000,
    backoff: { firstMs: 50, maxMs: 50 },
    run(tx, { to, amount }) {
      tx(wallets).upsert({ id: to, balance: amount }, [['+', 'balance', amount]]);
      beforeCredit?.();
    },
  });
  const post = job({
    name: 'post',
    input: entry,
    ordered: true,
    attempts: 1000,
    timeoutMs: 2 * HOUR_MS,
    backoff: { firstMs: 50, maxMs: 50 },
    run: (context, input, { signal }) => handle?.(input, signal, context),
  });
  const transfer = mutation({
    input: payment,
    by: ({ from }) => from,
    run(tx, input) {
      tx(wallets).upsert({ id: input.from, balance: -input.amount }, [
        ['-', 'balance', input.amount],
      ]);
      return tx.enqueue(credit, input);
    },
  });
  const record = mutation({
    input: entry,
    by: ({ key }) => key,
    run: (tx, input) => tx.enqueue(post, input),
  });
  const cancel = mutation({
    input: z.object({ key: z.string(), id: z.string() }),
    by: ({ key }) => key,
    run: (tx, { id }) => tx.cancel(id),
  });
  const functions = { transfer, record, cancel };
  return defineRole({ name: 'bank', spaces: [wallets], jobs: [credit, post], functions });
}

const jobsOf = async (world: JobWorld): Promise<Job[]> =>
  (await world.select(JOB_SPACE)).map((tuple) => jobOf(tuple as never));
const balances = async (world: JobWorld): Promise<object> =>
  Object.fromEntries(
    (await world.select('wallet')).map(([, id, balance]) => [id, balance]),
  ) as object;
const ONE = { from: 'ada', to: 'bob', amount: 5 };
const FIRST = { key: 'ada', number: 1 };

async function sweepReceipts(world: JobWorld): Promise<void> {
  const sweeps = world.sets.map(({ leader }) => leader.functions.sweep(leader.context.signal));
  await world.clock.advance(1);
  await Promise.all(sweeps);
}

describe('a mutation job', () => {
  it('keeps its receipt, and cannot be cancelled, for as long as its own storage lacks the outcome', async () => {
    using world = await new JobWorld(bankWith()).start();
    world.network = async ({ fn }, deliver) => {
      const reply = await deliver();
      if (fn === DELIVER) throw new ClusterError('OUTCOME_UNKNOWN');
      return reply;
    };
    const id = await world.mutate('transfer', ONE);
    await world.clock.advance(1);
    world.sections = { 'tonearm.paused': { jobs: { all: true } } };
    await world.clock.advance(24 * HOUR_MS);
    await sweepReceipts(world);
    assert.partialDeepStrictEqual(await jobsOf(world), [{ state: 'ready', failures: 0 }]);
    assert.equal(await world.mutate('cancel', { key: 'ada', id }), false);
    world.network = (_call, deliver) => deliver();
    world.sections = {};
    world.wake();
    await world.clock.advance(1);
    assert.deepEqual([await balances(world), await jobsOf(world)], [{ ada: -5, bob: 5 }, []]);
  });

  it('has no effect after it has died, even if an attempt arrives again', async () => {
    let isRejected = true;
    const beforeCredit = (): void => {
      if (isRejected) throw new AppError('CLOSED');
    };
    using world = await new JobWorld(bankWith({ beforeCredit })).start();
    const sent: (() => Promise<unknown>)[] = [];
    world.network = ({ fn }, deliver) => {
      if (fn === DELIVER) sent.push(deliver);
      return deliver();
    };
    await world.mutate('transfer', ONE);
    await world.clock.advance(1);
    assert.partialDeepStrictEqual(await jobsOf(world), [{ state: 'dead', error: 'CLOSED' }]);
    isRejected = false;
    assert.deepEqual(await sent[0]!(), { error: 'CLOSED', isFinal: true });
    await world.clock.advance(HOUR_MS);
    await sweepReceipts(world);
    await assert.rejects(sent[0]!(), { code: 'REQUEST_EXPIRED' });
    assert.deepEqual(await balances(world), { ada: -5 });
  });

  it('is kept while the code does not know its name', async () => {
    const bank = bankWith();
    using world = await new JobWorld(bank).start();
    world.sections = { 'tonearm.paused': { jobs: { all: true } } };
    await world.mutate('transfer', ONE);
    for (const set of world.sets) await set.failOver({ ...bank, jobs: [] });
    world.sections = {};
    world.wake();
    await world.clock.advance(HOUR_MS);
    assert.partialDeepStrictEqual(await jobsOf(world), [{ state: 'ready', attempt: 0 }]);
    for (const set of world.sets) await set.failOver(bank);
    await world.clock.advance(10_000);
    assert.deepEqual(await balances(world), { ada: -5, bob: 5 });
  });
});

describe('a handler', () => {
  it('keeps its lease for an hour while its bucket moves, and reports to the new owner', async () => {
    let starts = 0;
    const handle: Hooks['handle'] = (_input, signal) => {
      starts += 1;
      return world.clock.sleep(HOUR_MS, signal);
    };
    using world: JobWorld = await new JobWorld(bankWith({ handle })).start();
    await world.mutate('record', FIRST);
    await world.clock.advance(0);
    assert.equal(starts, 1);
    await world.move(bucketIdStrCrc32('ada', BUCKETS));
    await world.clock.advance(HOUR_MS + 1);
    assert.deepEqual([starts, await jobsOf(world)], [1, []]);
  });

  it('starts again at the new owner if it looks for its rows after they have moved', async () => {
    const found: unknown[] = [];
    const handle: Hooks['handle'] = async (_input, signal, context) => {
      await world.clock.sleep(1000, signal);
      const wallet = context.space('wallet').get(['ada']);
      found.push(
        await wallet.then(
          (row) => row?.['id'],
          () => 'an error',
        ),
      );
    };
    using world: JobWorld = await new JobWorld(bankWith({ handle })).start();
    await world.mutate('transfer', { from: 'ada', to: 'ada', amount: 0 });
    await world.mutate('record', FIRST);
    await world.clock.advance(0);
    await world.move(bucketIdStrCrc32('ada', BUCKETS));
    await world.clock.advance(HOUR_MS);
    assert.deepEqual([found, await jobsOf(world)], [['an error', 'ada'], []]);
  });

  it('does not store its error if that would take more memory than the limit', async () => {
    const memoryBytes = 16 * 1024 * 1024;
    const handle = (): never => assert.fail('x'.repeat(1000));
    using world = await new JobWorld(bankWith({ handle }), { memoryBytes }).start();
    const [set] = world.sets;
    const { budget } = set.rows.engine.memory;
    world.sections = { 'tonearm.restored': { id: 'paused' } };
    for (let number = 0; budget.usedBytes < 0.9 * memoryBytes; number++) {
      const key = String(number).padEnd(800, '-');
      if (world.ownerOf(bucketIdStrCrc32(key, BUCKETS)) === set)
        await world.mutate('record', { ...FIRST, key });
    }
    world.sections = {};
    world.wake();
    await world.clock.advance(10);
    const jobs = await jobsOf(world);
    assert.ok(jobs.every(({ failures }) => failures === 1));
    const withError = jobs.filter(({ error }) => error !== null).length;
    assert.ok(withError > 0 && withError < jobs.length / 2, `${withError} of ${jobs.length}`);
  });

  it('is aborted before the next attempt starts if it cannot renew its lease', async () => {
    const signals: AbortSignal[] = [];
    const overlaps: boolean[] = [];
    const handle: Hooks['handle'] = (_input, signal) => {
      overlaps.push(signals.some(({ aborted }) => !aborted));
      signals.push(signal);
      return world.clock.sleep(HOUR_MS, signal);
    };
    using world: JobWorld = await new JobWorld(bankWith({ handle })).start();
    world.network = () => Promise.reject(new ClusterError('NO_LEADER'));
    await world.mutate('record', FIRST);
    await world.clock.advance(15_000);
    assert.deepEqual(overlaps, [false, false]);
  });

  it('is aborted before the next attempt starts if a renewal was confirmed late', async () => {
    const signals: AbortSignal[] = [];
    const overlaps: boolean[] = [];
    const handle: Hooks['handle'] = (_input, signal) => {
      overlaps.push(signals.some(({ aborted }) => !aborted));
      signals.push(signal);
      return world.clock.sleep(HOUR_MS, signal);
    };
    using world: JobWorld = await new JobWorld(bankWith({ handle })).start();
    world.network = async (_call, deliver) => {
      world.network = () => Promise.reject(new ClusterError('NO_LEADER'));
      const reply = await deliver();
      await world.clock.sleep(4500);
      return reply;
    };
    await world.mutate('record', FIRST);
    await world.clock.advance(15_000);
    assert.deepEqual(overlaps, [false, false]);
  });

  it('does not start on a claim that was acknowledged after most of its lease', async () => {
    const leases: number[] = [];
    const handle = async (): Promise<void> => {
      const [running] = await jobsOf(world);
      leases.push((running?.leaseUntil ?? 0) - world.clock.wallMs(), running?.failures ?? -1);
    };
    using world: JobWorld = await new JobWorld(bankWith({ handle })).start();
    await world.clock.advance(1);
    await world.mutate('record', FIRST);
    const { storage } = world.ownerOf(bucketIdStrCrc32('ada', BUCKETS)).leader;
    const write = storage.write.bind(storage);
    storage.write = async (work) => {
      storage.write = write;
      const result = await write(work);
      await world.clock.sleep(9000);
      return result;
    };
    await world.clock.advance(20_000);
    assert.deepEqual([leases, await jobsOf(world)], [[10_000, 0], []]);
  });
});

describe('a recurring job', () => {
  it('runs once for each time in the cluster, through failovers and moves', async () => {
    const hours: number[] = [];
    const hourly = job({
      name: 'hourly',
      cron: '0 * * * *',
      run: () => hours.push(world.clock.wallMs() / HOUR_MS),
    });
    using world: JobWorld = await new JobWorld(
      defineRole({ name: 'clock', jobs: [hourly] }),
    ).start();
    const first = Math.ceil(world.clock.wallMs() / HOUR_MS);
    for (let hour = 0; hour < 4; hour++) {
      await world.clock.advance(HOUR_MS);
      await world.move(bucketIdStrCrc32('hourly', BUCKETS));
      for (const set of world.sets) await set.failOver();
    }
    assert.deepEqual(hours, [first, first + 1, first + 2, first + 3]);
  });

  it('leaves no row that keeps its bucket from moving, once the code has no jobs', async () => {
    const hourly = job({ name: 'hourly', cron: '0 * * * *', run: () => undefined });
    using world = await new JobWorld(defineRole({ name: 'clock', jobs: [hourly] })).start();
    await world.clock.advance(1);
    assert.equal((await world.select('_job_schedule')).length, 1);
    for (const set of world.sets) await set.failOver(defineRole({ name: 'clock' }));
    await world.clock.advance(1);
    assert.deepEqual(await world.select('_job_schedule'), []);
  });
});

describe('jobs that a leader has dated while its clock was a day ahead', () => {
  /** Returns a function that corrects the clock. */
  function setAhead({ clock }: JobWorld): () => void {
    const wallMs = clock.wallMs.bind(clock);
    clock.wallMs = () => wallMs() + 24 * HOUR_MS;
    return () => void (clock.wallMs = wallMs);
  }

  for (const [state, reply] of [
    ['delayed', () => Promise.reject(new ClusterError('OUTCOME_UNKNOWN'))],
    ['running', () => new Promise<never>(() => undefined)],
  ] as const) {
    it(`go on if a mutation job is ${state}, and its receipt outlasts the wrong deadline`, async () => {
      using world = await new JobWorld(bankWith()).start();
      const correct = setAhead(world);
      const late: (() => Promise<unknown>)[] = [];
      world.network = ({ fn }, deliver) => {
        if (fn !== DELIVER || late.length > 0) return deliver();
        late.push(deliver);
        return reply();
      };
      await world.mutate('transfer', ONE);
      await world.clock.advance(1);
      assert.partialDeepStrictEqual(await jobsOf(world), [{ state }]);
      correct();
      for (const set of world.sets) await set.failOver();
      await world.clock.advance(2000);
      assert.deepEqual([await balances(world), await jobsOf(world)], [{ ada: -5, bob: 5 }, []]);
      await world.clock.advance(HOUR_MS);
      await sweepReceipts(world);
      await late[0]!();
      assert.deepEqual(await balances(world), { ada: -5, bob: 5 });
    });
  }

  for (const state of ['delayed', 'running']) {
    it(`go on if a handler's job is ${state}, and so does the next one in its order`, async () => {
      const numbers: number[] = [];
      const handle: Hooks['handle'] = ({ number }, signal) => {
        if (numbers.push(number) > 1) return undefined;
        if (state === 'delayed') throw new Error('not yet');
        return world.clock.sleep(HOUR_MS, signal);
      };
      using world: JobWorld = await new JobWorld(bankWith({ handle })).start();
      const correct = setAhead(world);
      for (const number of [1, 2]) await world.mutate('record', { key: 'ada', number });
      await world.clock.advance(1);
      assert.partialDeepStrictEqual(await jobsOf(world), [{ state }, { state: 'blocked' }]);
      correct();
      // The first leader lives on where it can, so that both a new and a running survey are tried.
      if (state === 'running') for (const set of world.sets) await set.failOver();
      world.wake();
      await world.clock.advance(70_000);
      assert.deepEqual([numbers, await jobsOf(world)], [[1, 1, 2], []]);
    });
  }
});
