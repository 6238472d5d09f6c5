/** The router role of the measured application: routes of its own, a browser API, and loops that call from inside a role. */
import { defineBrowserApi, defineRole, type Guard, type RoleContext } from '@tonearm/runtime/role';
import { z } from 'zod';
import { CALLERS, callerOf, crudCalls, crudSpacesOf, functionCalls } from '../operations.ts';
import { member } from './spaces.ts';
import { store } from './store.ts';

const guard: Guard<{ owner: string }> = (tx, user, { owner }) =>
  tx(member).get([owner, user.sub]) !== undefined;

/** A token is simply the user's ID, so that no row measures a library for tokens. */
export const browserApi = defineBrowserApi({
  name: 'pages',
  role: store,
  authenticate: ({ headers }) => ({ sub: headers.authorization?.replace('Bearer ', '') ?? '' }),
  functions: {
    getItem: { guard },
    list: { guard },
    setPrice: { guard },
    priceInAll: { guard, guardBy: 'owner' },
  },
});

/** Resolves with the number of runs whose result was right. */
async function repeat(count: number, run: (at: number) => Promise<boolean>): Promise<number> {
  let [next, right] = [0, 0];
  const caller = async (): Promise<void> => {
    while (next < count) if (await run(next++)) right++;
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
  return right;
}

/** `LocalCluster` enables the role of this name on its routers. */
export const front = defineRole({
  name: 'app.roles.api',
  dependencies: ['crud-router', 'sharded_queue.api'],

  rpc: {
    repeatFunction(context: RoleContext, name: keyof typeof functionCalls, count: number) {
      const caller = callerOf(context.call(store));
      return repeat(count, (at) => functionCalls[name].run(caller, at));
    },
    repeatCrud(context: RoleContext, name: keyof typeof crudCalls, count: number) {
      const spaces = crudSpacesOf(context.crud);
      return repeat(count, (at) => crudCalls[name].run(spaces, at));
    },
  },

  init(context) {
    const calls = context.call(store);
    const id = { schema: { body: z.object({ id: z.string() }) } };
    const owner = { schema: { body: z.object({ owner: z.string() }) } };
    context.http.register(async (app) => {
      await app.register(context.http.expose(browserApi), { prefix: '/api' });
      app.post('/routes/get', id, ({ body }) => calls.get(body));
      app.post('/routes/refuse', id, ({ body }) => calls.refuse(body));
      app.post('/routes/list', owner, ({ body }) => calls.list(body));
    });
  },
});
