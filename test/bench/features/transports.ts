/** Each function here measures an operation through one interface. */
import { type BrowserClient, connect as connectPage } from '@tonearm/runtime/browser';
import { Pool } from 'undici';
import { IprotoClient } from '../../support/clients/iproto-client.ts';
import { COOKIE } from '../../support/clusters/local-instance.ts';
import type { RedisConnection } from '../targets/shop-redis.ts';
import { type browserApi, front } from './app/front.ts';
import { store } from './app/store.ts';
import type { Bed } from './bed.ts';
import { type Connector, connectorOf } from './connector.ts';
import { USER } from './data.ts';
import { measureLoop } from './measure.ts';
import {
  CALLERS,
  type Caller,
  type CrudSpaces,
  callerOf,
  crudCalls,
  crudSpacesOf,
  functionCalls,
  type Operation,
  type Shape,
} from './operations.ts';
import type { Measure, Peer } from './row.ts';

/** Posts JSON, and resolves with the parsed response. */
export type Post = (path: string, body: unknown) => Promise<unknown>;

/** A loop in a role makes this many calls for each request of the client. */
const IN_ROLE = 500;

/** Returns a function that measures operations through whatever `open` returns. */
export function through<Via>(
  open: (bed: Bed, resources: AsyncDisposableStack) => Via | Promise<Via>,
): (operation: Operation<Via>) => Measure {
  return (operation) => async (systems, resources) => {
    const server = await systems.bed();
    return measureLoop(systems, { server, via: await open(server, resources), operation });
  };
}

export const inClient = through<Caller>((bed) => callerOf(bed.store));
export const inClientCrud = through<CrudSpaces>((bed) => crudSpacesOf(bed.client));

export const overHttp = through<Post>(openHttp);
export const overHttpFunctions = through(httpCaller(`/functions/${store.name}`));
export const overRoutes = through(httpCaller('/routes'));

export const inConnector = through<Connector>(openConnector);
export const inConnectorFunctions = through<Caller>(async (bed, resources) => {
  const connector = await openConnector(bed, resources);
  return (name, input) => connector(`${store.name}.${name}`, input);
});

/** A page orders its own mutations, so each caller has a page of its own. */
export const inBrowser = through<Caller>((bed) => {
  const pages = Array.from({ length: CALLERS }, () => callerOf(openPage(bed, USER)));
  let calls = 0;
  return (name, input) => pages[calls++ % CALLERS]!(name, input);
});

export function inRole(name: keyof typeof functionCalls): Measure {
  return repeatedInRole('repeatFunction', name, functionCalls[name]);
}

export function inRoleCrud(name: keyof typeof crudCalls): Measure {
  return repeatedInRole('repeatCrud', name, crudCalls[name] as Shape);
}

/** Calls the Lua procedure that has the function's name. */
export function tarantool(operation: Operation<Caller>): Peer {
  return {
    name: 'Tarantool',
    needs: 'tarantool',
    async measure(systems) {
      const server = await systems.tarantool();
      return measureLoop(systems, { server, via: server.call, operation });
    },
  };
}

export function redis(operation: Operation<RedisConnection>): Peer {
  return {
    name: 'Redis',
    needs: 'redis',
    async measure(systems) {
      const server = await systems.redis();
      return measureLoop(systems, { server, via: server.connection, operation });
    },
  };
}

export function openPage(bed: Bed, user: string): BrowserClient<typeof browserApi> {
  return connectPage<typeof browserApi>(`${bed.cluster.router.url}/api`, { token: user });
}

function repeatedInRole(rpc: string, name: string, { effect }: Shape): Measure {
  return through((bed) => bed.client)({
    callers: 1,
    units: IN_ROLE,
    ...(effect && { effect: { ...effect, amount: IN_ROLE } }),
    run: async (client) => (await client.call(`${front.name}.${rpc}`, [name, IN_ROLE])) === IN_ROLE,
  });
}

async function openConnector(bed: Bed, resources: AsyncDisposableStack): Promise<Connector> {
  const login = { user: 'admin', password: COOKIE };
  const client = await IprotoClient.connect(bed.cluster.router.port, login);
  resources.defer(() => client.close());
  return connectorOf(client);
}

function httpCaller(
  prefix: string,
): (bed: Bed, resources: AsyncDisposableStack) => Promise<Caller> {
  return async (bed, resources) => {
    const post = await openHttp(bed, resources);
    return (name, input) => post(`${prefix}/${name}`, input);
  };
}

async function openHttp(bed: Bed, resources: AsyncDisposableStack): Promise<Post> {
  const pool = new Pool(bed.cluster.router.url, { connections: CALLERS });
  resources.defer(() => pool.destroy());
  const authorization = `Bearer ${await bed.token()}`;
  const headers = { 'content-type': 'application/json', authorization };
  return async (path, body) => {
    const response = await pool.request({
      method: 'POST',
      path,
      headers,
      body: JSON.stringify(body),
    });
    const text = await response.body.text();
    const parsed: unknown = JSON.parse(text);
    if (response.statusCode === 200) return parsed;
    const { code } = parsed as { readonly code?: string };
    throw Object.assign(new Error(`${path} responded with ${response.statusCode}: ${text}`), {
      code,
    });
  };
}
