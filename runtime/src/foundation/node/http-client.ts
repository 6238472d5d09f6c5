/**
 * Loads only the part of undici that the operator uses: requests over a connection pool. Importing the
 * whole package loads four times as much code (fetch, WebSocket, caches and mocks), which would slow every start.
 */
import { createRequire } from 'node:module';
import type * as Undici from 'undici';

export type { Dispatcher } from 'undici';

type Request = Undici.Dispatcher['request'];

const load = createRequire(import.meta.url);

/**
 * undici would use HTTP/2 with servers that prefer it, such as the Kubernetes API server and etcd. If a request with a
 * body is aborted at the wrong moment, Node's HTTP/2 client sends empty frames in an endless loop, which blocks the
 * process until it runs out of memory. So every connection uses HTTP/1.1.
 */
const HTTP_1 = { allowH2: false } as const;

export class Agent extends (load('undici/lib/dispatcher/agent.js') as typeof Undici.Agent) {
  constructor(options?: Undici.Agent.Options) {
    super({ ...options, ...HTTP_1 });
  }
}

const send = load('undici/lib/api/api-request.js') as (
  this: Undici.Dispatcher,
  ...args: Parameters<Request>
) => Promise<Undici.Dispatcher.ResponseData>;

export interface HttpRequest extends Omit<Undici.Dispatcher.RequestOptions, 'origin' | 'path'> {
  readonly dispatcher: Undici.Dispatcher;
}

/** Equivalent to undici's `request`. */
export function request(
  address: string,
  { dispatcher, ...options }: HttpRequest,
): Promise<Undici.Dispatcher.ResponseData> {
  const { origin, pathname, search } = new URL(address);
  return send.call(dispatcher, { ...options, origin, path: `${pathname}${search}` });
}

/** Builds an agent's `connect` function that reads its options for each connection, to pick up renewed certificates. */
export function connectWith(
  options: () => Undici.buildConnector.BuildOptions,
): Undici.buildConnector.connector {
  const build = load('undici/lib/core/connect.js') as typeof Undici.buildConnector;
  return (target, callback) => {
    try {
      build({ ...options(), ...HTTP_1 })(target, callback);
    } catch (error) {
      callback(error as Error, null);
    }
  };
}

/** Creates an agent that connects through a proxy. It loads all of undici. */
export function openProxyAgent(options: Undici.ProxyAgent.Options): Undici.Dispatcher {
  const { ProxyAgent } = load('undici') as typeof Undici;
  return new ProxyAgent({
    ...options,
    ...HTTP_1,
    proxyTls: { ...options.proxyTls, ...HTTP_1 },
    requestTls: { ...options.requestTls, ...HTTP_1 },
  });
}
