/** Tests where a client with `directFunctions` sends a call, and what it does if the leader cannot run it. */
import assert from 'node:assert/strict';
import { it, type TestContext } from 'node:test';
import { completeWith } from '../foundation/async/completion.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { FunctionCall } from '../functions/router/function-call.ts';
import { encode } from '../net/core/msgpack/encode.ts';
import {
  type CallableFunctions,
  withFunctionRoutes,
  withFunctions,
} from '../server/iproto/function-calls.ts';
import { ClientWorld } from '../test-doubles/protocol/client-world.ts';
import { SeededRandom } from '../testing/seeded-random.ts';
import { ClientWatches } from './client-watches.ts';
import { DirectRoutes } from './direct-routes.ts';
import { RoleFunctions } from './role-functions.ts';

/** Each instance responds with its name. The client has learned that `leader` owns every key. */
async function start(t: TestContext) {
  const world = new ClientWorld(['router']);
  const { calls, clock } = world;
  const state = {
    uri: 'leader',
    atLeader: (): Promise<Uint8Array> => Promise.resolve(encode('leader')),
    attempts: [] as FunctionCall['attempt'][],
  };
  const withRoutes = withFunctionRoutes(
    () => ({
      bucket_count: 1,
      sharding_func: 'vshard.router.bucket_id_strcrc32',
      sharding_key: ['id'],
      primary_key: [],
      ranges: [{ first: 1, last: 1, uri: state.uri }],
    }),
    async () => null,
  );
  for (const address of ['router', 'leader']) {
    const call = async ({ attempt }: FunctionCall): Promise<Uint8Array> => {
      state.attempts.push(attempt);
      return address === 'leader' ? state.atLeader() : encode(address);
    };
    const find = (role: string) => (role === 'r' ? { kind: 'mutation' } : undefined);
    const router: CallableFunctions = {
      find,
      start: (given, done) => completeWith(call(given), done),
      release: () => undefined,
    };
    await world.serve(address, withRoutes, (others) => withFunctions(router, clock, others));
  }
  const routes = new DirectRoutes(calls, world.dialing, { rows: false, functions: true });
  t.after(() => {
    routes.stop();
    routes.close();
    world.endpoints.close();
  });
  const watches = new ClientWatches(world.endpoints, clock);
  const random = new SeededRandom(1);
  const functions = new RoleFunctions({ calls, clock, watches, random, timeoutMs: 10_000, routes });
  const call = (input: unknown = { id: 'a' }, options = {}): Promise<unknown> =>
    world.outcome(
      functions.call('r.f', input, options).catch((error: unknown) => (error as ClusterError).code),
    );
  assert.equal(await call(), 'router');
  for (let tries = 0; (await call()) !== 'leader'; tries++) assert.ok(tries < 20);
  state.attempts.length = 0;
  return { state, call, routes };
}

it('a call goes through a router if the client cannot guess its leader', async (t) => {
  const { call, routes } = await start(t);
  for (const input of [{}, { id: 1.5 }, null, 'a']) assert.equal(await call(input), 'router');
  assert.equal(await call({ id: 'a' }, { group: 'hot' }), 'router');
  assert.equal(routes.find('space', { row: { id: 'a' } }), undefined);
});

it('a leader that lacks the function leaves the call to a router, but its other errors are final', async (t) => {
  const { state, call } = await start(t);
  state.atLeader = () => Promise.reject(new ClusterError('ROLE_FUNCTION_UNKNOWN'));
  assert.equal(await call(), 'router');
  state.atLeader = () => Promise.reject(new ClusterError('NOT_FOUND'));
  assert.equal(await call(), 'NOT_FOUND');
  assert.equal(state.attempts.length, 3);
});

it('a lone call that a deposed leader holds is repeated under its id through a router', async (t) => {
  const { state, call } = await start(t);
  state.atLeader = () => {
    state.uri = 'successor';
    return new Promise(() => undefined);
  };
  assert.equal(await call(), 'router');
  const id = state.attempts[0]?.id;
  assert.deepEqual(state.attempts, [
    { id, isRepeat: false },
    { id, isRepeat: true },
  ]);
});
