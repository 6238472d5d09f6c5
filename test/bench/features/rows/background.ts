/** Jobs, timers, queues, streams and expiry. Each figure includes the call that causes the work. */
import assert from 'node:assert/strict';
import { waitUntil } from '../../../support/wait-until.ts';
import { atMost } from '../../comparison.ts';
import { consumedAccount, item, login } from '../app/spaces.ts';
import { outsideTask, rewriteItems } from '../app/store.ts';
import { type Bed, TIMEOUT_MS } from '../bed.ts';
import { FEW, idOf, times } from '../data.ts';
import { measureLoop, measureOnce } from '../measure.ts';
import {
  ADDS_BALANCE,
  anAccount,
  CALLERS,
  type Caller,
  callerOf,
  type Operation,
  writing,
} from '../operations.ts';
import type { Measure, Row } from '../row.ts';
import { inClient, inConnector, through } from '../transports.ts';

/** Works until `signal` aborts, and reports how many jobs or events it has handled. */
type Consume = (bed: Bed, signal: AbortSignal, count: (more: number) => void) => Promise<void>;

const twoAccounts = (at: number) => ({ id: idOf(at), to: idOf(at + 1) });
const aCapturedAccount = (at: number) => ({ id: idOf(at, FEW) });
const addsTo = (space: string) => ({ effect: { ...ADDS_BALANCE, space } });

/** The job's handler is the proof of this call's work. */
function enqueueing(name: 'enqueueTask' | 'enqueueOutside'): Operation<Caller> {
  return { run: (call, at) => call(name, anAccount(at)).then(() => true) };
}

function handledInRole(operation: Operation<Caller>): Measure {
  return async (systems) => {
    const server = await systems.bed();
    const finished = (): Promise<number> => server.store.handled();
    return measureLoop(systems, { server, via: callerOf(server.store), operation, finished });
  };
}

/** `backlog` is the number of events that wait for the consumer before the first operation. */
function handledOutside(operation: Operation<Caller>, consume: Consume, backlog = 0): Measure {
  return async (systems, resources) => {
    const server = await systems.bed();
    const ended = new AbortController();
    let handled = 0;
    const consuming = consume(server, ended.signal, (more) => (handled += more));
    resources.defer(() => {
      ended.abort();
      return consuming;
    });
    const measure = async () => {
      await waitUntil('the backlog is consumed', () => handled >= backlog, TIMEOUT_MS);
      const via = callerOf(server.store);
      return measureLoop(systems, { server, via, operation, finished: () => handled });
    };
    return Promise.race([
      measure(),
      consuming.then(() => assert.fail('The consumer has stopped.')),
    ]);
  };
}

const tubeTasks: Measure = async (systems, resources) => {
  await (await systems.bed()).client.call('queue.create_tube', ['mail', { ttr: 60 }]);
  return inConnector({
    async run(call, at) {
      await call('queue.tube.mail:put', at);
      const [id] = (await call('queue.tube.mail:take', 30)) as [unknown];
      const [, status] = (await call('queue.tube.mail:ack', id)) as [unknown, string];
      return status === '-';
    },
  })(systems, resources);
};

const expiry: Measure = async (systems, resources) => {
  const bed = await systems.bed();
  const { rows } = systems.plan;
  const logins = bed.client.space(login);
  await bed.load(
    login,
    times(rows, (at) => ({ id: `login-${at}`, user: idOf(at), expires_at: 1e9 + at })),
  );
  assert.equal(await logins.len(), rows);
  resources.defer(() => bed.configure({ expiration: null }));
  const spaces = { login: { field: 'expires_at', unit: 'seconds' } };
  const sample = await measureOnce(bed, async () => {
    await bed.configure({ expiration: { interval: 1, spaces } });
    await waitUntil(
      'the rows have expired',
      async () => (await logins.len()) === 0,
      TIMEOUT_MS,
      100,
    );
    return rows;
  });
  return [sample];
};

const everyRow: Measure = async (systems) => {
  const bed = await systems.bed();
  const jobs = bed.client.job<typeof rewriteItems>(rewriteItems.name);
  const [rows, before] = [await bed.client.space(item).len(), await bed.store.handled()];
  const sample = await measureOnce(bed, async () => {
    await jobs.wait(await jobs.enqueue(), { timeoutMs: TIMEOUT_MS });
    return rows;
  });
  assert.equal((await bed.store.handled()) - before, rows);
  return [sample];
};

export const backgroundRows: readonly Row[] = [
  {
    name: 'expire',
    about: 'a row that the role expiration deletes',
    measure: expiry,
    baseline: 'crud-insert',
  },
  {
    name: 'stream-in-role',
    about: "an update, and a role's handler for its event",
    measure: handledInRole(writing('updateHandled', aCapturedAccount, addsTo('handled_account'))),
    baseline: 'fn-update',
    goal: atMost(1.5),
  },
  {
    name: 'stream-outside',
    about: 'an update, and a consumer in the Node client',
    measure: handledOutside(
      writing('updateConsumed', aCapturedAccount, addsTo('consumed_account')),
      ({ client }, signal, count) =>
        client
          .stream('consumed', { spaces: [consumedAccount] })
          .consume((events) => count(events.length), { signal }),
      FEW,
    ),
    baseline: 'fn-update',
  },
  {
    name: 'job-in-role',
    about: 'a job with an empty handler',
    measure: handledInRole(enqueueing('enqueueTask')),
    baseline: 'fn-update',
    goal: atMost(2),
  },
  {
    name: 'job-outside',
    about: 'a job for a worker in the Node client',
    measure: handledOutside(enqueueing('enqueueOutside'), ({ client }, signal, count) =>
      client
        .job<typeof outsideTask>(outsideTask.name)
        .work(() => count(1), { concurrency: CALLERS, signal }),
    ),
    baseline: 'fn-update',
  },
  {
    name: 'job-timer',
    about: 'setting a timer, or cancelling it',
    measure: through((bed) => bed.store)({
      units: 2,
      run: async (store, at) =>
        store.cancelTimer({ id: idOf(at), job: await store.setTimer(anAccount(at)) }),
    }),
    baseline: 'fn-update',
  },
  {
    name: 'queue-task',
    about: 'put, take and ack of a sharded-queue task, from a connector',
    measure: tubeTasks,
    baseline: 'job-outside',
  },
  // These come last, because the storages delete their receipts about 40 seconds later.
  {
    name: 'job-for-each',
    about: 'a row that a job with `forEach` updates',
    measure: everyRow,
    baseline: 'fn-update',
  },
  {
    name: 'job-mutation',
    about: 'a mutation job that updates another key',
    measure: handledInRole(writing('enqueueCredit', twoAccounts, { effect: ADDS_BALANCE })),
    baseline: 'fn-update',
    goal: atMost(4),
  },
  {
    name: 'job-awaited',
    about: 'the same with `waitFor`',
    measure: inClient(
      writing('enqueueCredit', twoAccounts, { effect: ADDS_BALANCE }, () => ({
        waitFor: 'mutationJobs',
      })),
    ),
    baseline: 'fn-update',
  },
];
