/** The options `waitFor` and `onDead` on a whole instance, through each kind of caller. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { z } from 'zod';
import { type Client, connect } from '../../client/index.ts';
import { AppError } from '../../foundation/app-error.ts';
import { ClusterError } from '../../foundation/errors.ts';
import { mutation, query } from '../../roles/api/define-function.ts';
import { externalJob, job, mutationJob } from '../../roles/api/define-job.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import type { AnyJob } from '../../roles/api/defined-job.ts';
import { defineSpace } from '../../roles/api/spaces/define-space.ts';
import type { Transaction } from '../../roles/api/transaction.ts';
import { withReference } from '../../roles/core/describe-failure.ts';
import { checkJobsAndStreams } from '../../roles/role-jobs.ts';
import { startRole } from '../../testing/index.ts';

const wallets = defineSpace({
  name: 'wallet',
  fields: { id: 'string', balance: 'integer' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const add = (tx: Transaction, id: string, amount: number): number =>
  tx(wallets).upsert({ id, balance: amount }, [['+', 'balance', amount]]).balance;

const payment = z.object({ from: z.string(), to: z.string() });
const refund = mutationJob({
  name: 'refund',
  input: z.object({ from: z.string().min(1) }),
  by: ({ from }) => from,
  run: (tx, { from }) => add(tx, from, 1),
});
const credit = mutationJob({
  name: 'credit',
  input: payment,
  by: ({ to }) => to,
  onDead: refund,
  run(tx, { to }) {
    if (to === 'closed') throw new AppError('CLOSED', { message: 'a secret' });
    add(tx, to, 1);
  },
});
const ship = externalJob({ name: 'ship', input: payment, attempts: 1, onDead: refund });
const bank = defineRole({
  name: 'bank',
  spaces: [wallets],
  jobs: [credit, refund, ship],
  functions: {
    pay: mutation({
      input: payment.extend({
        copies: z.int().default(1),
        options: z.looseObject({}).optional(),
        cancels: z.boolean().default(false),
      }),
      by: ({ from }) => from,
      run(tx, { copies, options, cancels, ...input }) {
        const ids = Array.from({ length: copies }, () => tx.enqueue(credit, input, options));
        if (cancels) for (const id of ids) tx.cancel(id);
        return { left: add(tx, input.from, -copies) };
      },
    }),
    balance: query({
      input: z.string(),
      by: (id) => id,
      run: (tx, id) => tx(wallets).get(id)?.balance ?? 0,
    }),
  },
});

const WAIT = { waitFor: 'mutationJobs' } as const;
const start = () => startRole(bank);
let role: Awaited<ReturnType<typeof start>>;
let client: Client;

before(async () => {
  role = await start();
  client = await connect(role);
});
after(async () => {
  await client.close();
  await role.stop();
});

/** Resolves with the error as HTTP shows it. */
async function failureOf(
  call: Promise<unknown>,
): Promise<Pick<ClusterError, 'code' | 'message' | 'details'>> {
  const error = await call.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  assert.ok(error instanceof ClusterError, String(error));
  return { code: error.code, message: error.message, details: error.details };
}

async function overHttp(input: unknown): Promise<unknown> {
  const { status, body } = await role.request(
    'POST',
    '/functions/bank/pay?waitFor=mutationJobs',
    input,
  );
  if (status === 200) return body;
  const error = body as ClusterError;
  throw new ClusterError(error.code, { details: error.details ?? {}, message: error.message });
}

describe('waitFor', () => {
  const callers: Record<string, (input: z.infer<typeof payment>) => Promise<unknown>> = {
    role: (input) => role.functions.pay(input, WAIT),
    client: (input) => client.role<typeof bank>('bank').pay(input, WAIT),
    connector: (input) => client.call('bank.pay', [input, { wait_for: 'mutationJobs' }]),
    HTTP: overHttp,
  };
  for (const [from, pay] of Object.entries(callers))
    it(`reports a success and a dead job to a caller (${from}), and runs each mutation once`, async () => {
      assert.deepEqual(await pay({ from, to: `${from}-to` }), { left: -1 });
      assert.equal(await role.functions.balance(`${from}-to`), 1);
      const error = await failureOf(pay({ from, to: 'closed' }));
      assert.partialDeepStrictEqual(error, {
        code: 'JOB_DEAD',
        details: { applied: true, result: { left: -2 }, jobName: 'credit', isCompensated: true },
      });
      assert.equal(error.details?.['jobErrorCode'], 'CLOSED');
      assert.match(error.message, /^bank\.pay was applied, .* CLOSED/);
      assert.equal(await role.functions.balance(from), -1);
    });

  it('waits for a timer, and goes on with a repeat of the idempotency key', async () => {
    const input = { from: 'timer', to: 'timer-to', options: { delayMs: 3_600_000 } };
    const options = { ...WAIT, idempotencyKey: 'timer' };
    const { pay } = client.role<typeof bank>('bank');
    const error = await failureOf(pay(input, { ...options, timeoutMs: 1500 }));
    assert.partialDeepStrictEqual(error, {
      code: 'JOB_STILL_RUNNING',
      details: { result: { left: -1 } },
    });
    await role.advanceTime(2 * 3_600_000);
    assert.deepEqual(await pay(input, options), { left: -1 });
    assert.equal(await role.functions.balance('timer-to'), 1);
  });

  it('does not report a success for a key whose first call did not wait', async () => {
    const input = { from: 'late', to: 'closed' };
    await role.functions.pay(input, { idempotencyKey: 'late' });
    const error = await failureOf(role.functions.pay(input, { ...WAIT, idempotencyKey: 'late' }));
    assert.equal(error.code, 'JOB_OUTCOME_UNKNOWN');
  });

  it('leaves out jobs that are not awaited, or that their own transaction cancels', async () => {
    const input = { from: 'free', to: 'free-to' };
    await role.functions.pay({ ...input, options: { delayMs: 1e9, awaited: false } }, WAIT);
    await role.functions.pay({ ...input, cancels: true }, WAIT);
    assert.deepEqual(await role.functions.pay({ ...input, copies: 0 }, WAIT), { left: -2 });
    assert.equal(await role.functions.balance('free-to'), 0);
  });

  it('gives up on more than 1000 jobs', async () => {
    const input = { from: 'many', to: 'many-to', copies: 1001, options: { delayMs: 1e9 } };
    const { code, message } = await failureOf(role.functions.pay(input, WAIT));
    assert.deepEqual([code, message.includes('more than 1000')], ['JOB_OUTCOME_UNKNOWN', true]);
  });

  it('names the field of a wrong option, and runs nothing', async () => {
    const input = { from: 'wrong', to: 'wrong-to' };
    const { pay, balance } = role.functions;
    await assert.rejects(pay(input, { waitFor: 'jobs' as never }), { field: 'waitFor' });
    await assert.rejects(balance('wrong', WAIT as never), { field: 'waitFor' });
    await assert.rejects(pay({ ...input, options: { awaited: 0 } }), { field: 'awaited' });
    assert.equal(await balance('wrong'), 0);
  });

  it('hides the error of a job from an anonymous caller, but neither its code nor that the mutation was applied', async () => {
    const error = await failureOf(role.functions.pay({ from: 'anonymous', to: 'closed' }, WAIT));
    const { message, details } = withReference(
      new ClusterError(error.code, { message: error.message, details: error.details ?? {} }),
      'ref',
    );
    assert.doesNotMatch(JSON.stringify([message, details]), /secret/);
    assert.equal(details?.['jobErrorCode'], 'CLOSED');
    assert.match(message, /was applied/);
  });
});

describe('onDead', () => {
  it('compensates a job that a worker fails, and rejects its retry', async () => {
    const id = await role.context.jobs.enqueue(ship, { from: 'sender', to: 'nowhere' });
    const stop = new AbortController();
    const fail = (): never => {
      stop.abort();
      throw new AppError('NO_ADDRESS');
    };
    await client.job<typeof ship>('ship').work(fail, { signal: stop.signal });
    await role.runDueJobs();
    assert.equal(await role.functions.balance('sender'), 1);
    const one = await role.request('POST', '/admin/jobs/retry', { id });
    assert.match(JSON.stringify(one.body), /STATE_FORBIDS.*compensates it/);
    const all = await role.request('POST', '/admin/jobs/retry', { name: 'ship' });
    assert.partialDeepStrictEqual(all.body, { changed: 0, skipped: 1 });
    const found = await role.request('POST', '/admin/jobs/retry', { name: 'ship', dryRun: true });
    assert.deepEqual(found.body, { changed: 0, skipped: 1, next: null, ids: [] });
    const listed = await role.request('GET', '/admin/jobs/ship');
    assert.match(JSON.stringify(listed.body), /"compensatedBy":"\d+-/);
  });

  it('rejects a job that could end without its compensation', async () => {
    const { jobs } = role.context;
    await assert.rejects(jobs.enqueue(ship, { from: 'a', to: 'b' }, { ttlMs: 5 }), {
      field: 'ttlMs',
    });
    await assert.rejects(
      role.functions.pay({ from: '', to: 'b' }),
      /does not fit its compensation "refund"/,
    );
  });

  it('is checked when the roles are loaded, and by the compiler', () => {
    const check =
      (...jobs: AnyJob[]) =>
      () =>
        checkJobsAndStreams([{ name: 'r', jobs }]);
    const plain = job({ name: 'plain', run: () => undefined });
    assert.throws(check(credit), /"refund" must be listed/);
    assert.throws(check({ ...credit, onDead: plain }, plain), /must come from mutationJob/);
    assert.throws(
      check({ ...ship, onDead: credit }, credit, refund),
      /cannot have "onDead" itself/,
    );
    assert.throws(
      check({ ...plain, cron: '* * * * *', onDead: refund }, refund),
      /takes no "onDead"/,
    );
    assert.throws(check({ ...plain, onDead: 'refund' as never }), /onDead: must be a mutation job/);
    // @ts-expect-error The input lacks `from`, which the compensation needs.
    externalJob({ name: 'other', input: z.object({ to: z.string() }), onDead: refund });
  });
});
