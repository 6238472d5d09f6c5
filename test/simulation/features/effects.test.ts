/** Tests that the `effect` of an error agrees with the stored rows, for each kind of call and each client. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, it } from 'node:test';
import { connect as connectBrowser } from '@tonearm/runtime/browser';
import { type Client, connect, type Effect } from '@tonearm/runtime/client';
import {
  AppError,
  defineBrowserApi,
  defineRole,
  defineSpace,
  mutation,
  mutationJob,
  query,
  queryAll,
  type RoleContext,
} from '@tonearm/runtime/role';
import { z } from 'zod';
import { interceptBucketCalls } from './support/bucket-calls.ts';
import { type SimulatedCluster, startCluster } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

const marks = defineSpace({
  name: 'mark',
  fields: { id: 'string' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
/** Mutations and `rpc` functions throw the same object, with different effects. */
const POOR = new AppError('POOR', { status: 409 });
const keyed = { input: z.string(), by: (id: string): string => id };
const doomed = mutationJob({
  ...keyed,
  name: 'doomed',
  run() {
    throw POOR;
  },
});
const functions = {
  mark: mutation({ ...keyed, run: (tx, id) => tx(marks).insert({ id }).id }),
  refuse: mutation({
    ...keyed,
    run(tx, id) {
      tx(marks).insert({ id });
      throw POOR;
    },
  }),
  crash: mutation({
    ...keyed,
    run(tx, id) {
      tx(marks).insert({ id });
      throw new TypeError('A bug.');
    },
  }),
  doom: mutation({
    ...keyed,
    run(tx, id) {
      tx(marks).insert({ id });
      tx.enqueue(doomed, id);
    },
  }),
  survey: queryAll({
    run: () => 0,
    merge() {
      throw POOR;
    },
  }),
  peek: query({
    ...keyed,
    run() {
      throw POOR;
    },
  }),
};
const store = defineRole({ name: 'store', spaces: [marks], jobs: [doomed], functions });

/** The second mutation has no effect, and its error says so. */
async function markTwice(context: RoleContext, id: string): Promise<void> {
  await context.call(store).mark(id);
  await context.call(store).mark(id);
}

const scripts = defineRole({
  name: 'scripts',
  rpc: {
    markTwice,
    async markAndRefuse(context: RoleContext, id: string) {
      await context.call(store).mark(id);
      throw POOR;
    },
    refuse() {
      throw POOR;
    },
  },
});

const api = defineBrowserApi({
  name: 'api',
  role: store,
  functions: { refuse: 'public', crash: 'public', doom: 'public' },
});

interface Failure {
  readonly code: string;
  readonly effect: Effect;
}

async function failureOf(call: Promise<unknown>): Promise<[code: string, effect: Effect]> {
  const { code, effect } = await call.then(
    () => assert.fail('The call has succeeded.'),
    (error: unknown) => error as Failure,
  );
  return [code, effect];
}

describeSimulated('the effect of an error', () => {
  let cluster: SimulatedCluster;
  let client: Client;
  let router: RoleContext;
  let fault: 'delays requests' | 'loses replies' | undefined;
  const delayed: (() => Promise<unknown>)[] = [];
  let ids = 0;

  const isStored = async (id: string): Promise<boolean> =>
    (await client.space(marks).get(id)) !== undefined;

  /** Makes a call with a new ID, and returns its code, its effect, and whether the row with that ID is stored. */
  async function outcomeOf(call: (id: string) => Promise<unknown>): Promise<unknown[]> {
    const id = `mark-${++ids}`;
    return [...(await failureOf(call(id))), await isStored(id)];
  }

  async function post(path: string, body: unknown): Promise<never> {
    const response = await cluster.request('POST', path, body);
    throw Object.assign(new Error(), response.body);
  }

  async function callWithCli(name: string, id: string): Promise<never> {
    const call = ['call', `store/${name}`, JSON.stringify(id), '--wait-for', 'mutationJobs'];
    const { problems } = await runTonearm(cluster, [...call, '--output', 'json'], cluster.password);
    throw Object.assign(new Error(), JSON.parse(problems.trimEnd().split('\n').at(-1)!) as object);
  }

  before(async () => {
    interceptBucketCalls(async ({ role, mode }, deliver) => {
      if (fault === undefined || role !== 'store' || mode !== 'write') return deliver();
      if (fault === 'delays requests') delayed.push(deliver);
      else await deliver();
      return new Promise(() => undefined);
    });
    const front = defineRole({
      name: 'front',
      rpc: { markTwice },
      init(context) {
        router = context;
        context.http.register(async (app) => {
          await app.register(context.http.expose(api), { prefix: '/api' });
          app.post('/twice', (request) => markTwice(context, request.body as string));
        });
      },
    });
    cluster = await startCluster(
      { roles: [store, scripts, front] },
      {
        replicaSets: [
          { name: 'router', roles: ['front', 'crud-router'] },
          { name: 'a', roles: ['store', 'scripts', 'crud-storage'] },
        ],
        bucketCount: 8,
      },
    );
    client = await connect({ addresses: cluster.addresses, password: cluster.password });
  });

  beforeEach(() => {
    fault = undefined;
  });

  after(async () => {
    await client.close();
    await cluster.stop();
  });

  it('is none for a mutation that was rolled back, and applied if only its job has failed', async () => {
    type Name = 'refuse' | 'crash' | 'doom';
    const options = { waitFor: 'mutationJobs' } as const;
    const browser = connectBrowser<typeof api>(`${cluster.url}/api`);
    const callers: Record<string, (name: Name, id: string) => Promise<unknown>> = {
      role: (name, id) => router.call(store)[name](id, options),
      client: (name, id) => client.role<typeof store>('store')[name](id, options),
      connector: (name, id) => client.call(`store.${name}`, [id, { wait_for: options.waitFor }]),
      http: (name, id) => post(`/functions/store/${name}?waitFor=mutationJobs`, id),
      cli: callWithCli,
      browser: (name, id) => browser[name](id, options),
    };
    for (const [caller, call] of Object.entries(callers)) {
      const of = (name: Name): Promise<unknown[]> => outcomeOf((id) => call(name, id));
      assert.deepEqual(await of('refuse'), ['POOR', 'none', false], caller);
      assert.deepEqual(await of('crash'), ['ROLE_FAILED', 'none', false], caller);
      assert.deepEqual(await of('doom'), ['JOB_DEAD', 'applied', true], caller);
    }
  });

  it('is never none once a function or a route may have written before the call that failed', async () => {
    const callers: Record<string, (name: string, id: string) => Promise<unknown>> = {
      callrw: (name, id) =>
        router.vshard.callrw(router.vshard.bucketId(id), `scripts.${name}`, [id]),
      mapCallrw: (name, id) => router.vshard.mapCallrw(`scripts.${name}`, [id]),
      rpc: (name, id) => router.rpc.call('scripts', name, [id]),
    };
    for (const [caller, call] of Object.entries(callers)) {
      const of = (name: string): Promise<unknown[]> => outcomeOf((id) => call(name, id));
      assert.deepEqual(await of('markTwice'), ['DUPLICATE_KEY', 'unknown', true], caller);
      assert.deepEqual(await of('markAndRefuse'), ['POOR', 'unknown', true], caller);
    }
    const ofRoute = await outcomeOf((id) => post('/twice', id));
    assert.deepEqual(ofRoute, ['DUPLICATE_KEY', undefined, true]);
    const ofClient = await outcomeOf((id) => client.call('front.markTwice', [id]));
    assert.deepEqual(ofClient, ['DUPLICATE_KEY', 'unknown', true]);
  });

  it('is none for a read', async () => {
    assert.deepEqual(await failureOf(router.call(store).peek('a')), ['POOR', 'none']);
    assert.deepEqual(await failureOf(router.call(store).survey()), ['POOR', 'none']);
    assert.deepEqual(await failureOf(router.vshard.callro(1, 'scripts.refuse', [])), [
      'POOR',
      'none',
    ]);
  });

  it('tells the failures of crud apart', async () => {
    for (const [at, rows] of [client.space(marks), router.crud.space(marks)].entries()) {
      const [taken, free] = [{ id: `taken-${at}` }, { id: `free-${at}` }];
      await rows.insert(taken);
      assert.deepEqual(await failureOf(rows.insert(taken)), ['DUPLICATE_KEY', 'none']);
      assert.deepEqual(await failureOf(rows.insertMany([taken])), ['DUPLICATE_KEY', 'none']);
      assert.deepEqual(await failureOf(rows.insertMany([taken, free])), ['PARTLY_DONE', 'partial']);
    }
    const batch = { space: 'mark', objects: [{ id: 'taken-0' }] };
    const { body } = await cluster.request('POST', '/crud/insert_object_many', batch);
    assert.partialDeepStrictEqual(body, { errors: [{ code: 'DUPLICATE_KEY', effect: 'none' }] });
    const overHttp = post('/crud/insert_object', { space: 'mark', object: { id: 'taken-0' } });
    assert.deepEqual(await failureOf(overHttp), ['DUPLICATE_KEY', 'none']);
  });

  it('is none for an unanswered mutation that was cancelled, whose attempts then change nothing', async () => {
    fault = 'delays requests';
    for (const role of [router.call(store), client.role<typeof store>('store')]) {
      assert.deepEqual(await failureOf(role.mark('late')), ['OVERLOADED', 'none']);
      assert.ok(delayed.length > 0);
      for (const deliver of delayed.splice(0)) await deliver();
      assert.equal(await isStored('late'), false);
    }
  });

  it('stays unknown for an unanswered mutation with an idempotency key, which a repeat settles', async () => {
    const mark = (): Promise<string> => router.call(store).mark('keyed', { idempotencyKey: 'k' });
    fault = 'delays requests';
    assert.deepEqual(await failureOf(mark()), ['OUTCOME_UNKNOWN', 'unknown']);
    for (const deliver of delayed.splice(0)) await deliver();
    fault = undefined;
    assert.equal(await mark(), 'keyed');
  });

  it('gives way to the result if the mutation turns out to have committed', async () => {
    fault = 'loses replies';
    assert.equal(await router.call(store).mark('unheard'), 'unheard');
  });
});
