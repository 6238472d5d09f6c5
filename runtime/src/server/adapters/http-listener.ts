/**
 * The HTTP server on the instance's HTTP port. Fastify accepts no new routes once it is serving, so when the routes
 * change, a new Fastify application is swapped in. The new application takes all further requests, and the old one is
 * closed after its last response. Its WebSockets and the streams of browsers end at once, and their clients reconnect.
 * An application that lends its admin routes to later ones stays open until the listener closes.
 */

import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { FastifyInstance } from 'fastify';
import { afterPromises } from '../../foundation/async/after-tick.ts';
import type { Logger } from '../../foundation/logger.ts';
import { nodeHttp } from '../../foundation/node/node-http.ts';
import { timerMs } from '../../foundation/timer-delay.ts';
import { lingerAfter } from '../../net/adapters/lingering-close.ts';
import { sendWaitingRequests } from '../../net/adapters/tcp-connection.ts';
import type { Tls } from '../../net/tls.ts';
import { retirementOf } from '../http/app-retirement.ts';
import { isForLender } from '../http/lent-routes.ts';
import type { HttpPort } from '../listeners.ts';
import { ClientConnections } from './client-connections.ts';
import { DualPort } from './dual-port.ts';
import { WebSockets } from './web-sockets.ts';

interface Served {
  readonly app: FastifyInstance;
  readonly webSockets: WebSockets;
  requestCount: number;
  isRetired: boolean;
}

interface Arrived {
  readonly served: Served;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

const BATCH_REQUESTS = 16;

export class HttpListener implements HttpPort {
  readonly #logger: Logger;
  readonly #server: Server;
  readonly #clients = new ClientConnections();
  readonly #dualPort: DualPort | undefined;
  #served: Served | undefined;
  #lender: Served | undefined;
  #arrived: Arrived[] = [];
  #isStopping = false;

  constructor(logger: Logger, tls?: Tls) {
    this.#logger = logger;
    const options = {
      shouldUpgradeCallback: (request: IncomingMessage) => this.#upgrades(request),
    };
    this.#server = nodeHttp.createServer(options, (request, response) => {
      lingerAfter(response);
      if (this.#dualPort?.rejectsPlaintext(request, response) !== true)
        this.#dispatch(request, response);
    });
    // Google's load balancers reuse a connection for 600 s, and respond with 502 if the server closes it just then.
    this.#server.keepAliveTimeout = 620_000;
    this.#server.on('connection', (socket) => this.#clients.accepted(socket));
    this.#dualPort = tls && new DualPort(this.#server, tls);
  }

  async listen(host: string, port: number): Promise<number> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen({ host, port }, () => {
        this.#server.off('error', reject);
        resolve();
      });
    });
    const address = this.#server.address();
    return typeof address === 'object' && address !== null ? address.port : port;
  }

  readonly handler = (request: IncomingMessage, response: ServerResponse): void =>
    this.#dispatch(request, response);

  get app(): FastifyInstance | undefined {
    return this.#served?.app;
  }

  get lender(): FastifyInstance | undefined {
    return this.#lender?.app;
  }

  swap(app: FastifyInstance, { lends = false } = {}): void {
    const old = this.#served;
    const webSockets = new WebSockets(app);
    this.#served = { app, webSockets, requestCount: 0, isRetired: false };
    if (lends) this.#lender ??= this.#served;
    // Node before 24.9 ignores `shouldUpgradeCallback`, and upgrades whenever there is a listener.
    this.#server.off('upgrade', this.#upgrade);
    if (webSockets.areServed) this.#server.on('upgrade', this.#upgrade);
    if (this.#isStopping) endStreams(this.#served);
    if (old === undefined) return;
    endStreams(old);
    old.isRetired = old !== this.#lender;
    this.#closeWhenIdle(old);
  }

  drain(limitMs: number): Promise<void> {
    this.#beginStop();
    return this.#clients.drain(limitMs);
  }

  async close(graceMs: number): Promise<void> {
    this.#beginStop();
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    this.#dualPort?.close();
    this.#server.closeIdleConnections();
    const timer = setTimeout(() => this.#server.closeAllConnections(), timerMs(graceMs));
    await closed;
    clearTimeout(timer);
    const apps = [...new Set([this.app, this.lender])].filter((app) => app !== undefined);
    await Promise.all(apps.map((app) => this.#closeApp(app, graceMs)));
  }

  #beginStop(): void {
    this.#isStopping = true;
    if (this.#served !== undefined) endStreams(this.#served);
  }

  /** Other offers of an upgrade, such as the `h2c` that some HTTP clients always send, are served as ordinary requests. */
  #upgrades(request: IncomingMessage): boolean {
    return (
      this.#served?.webSockets.areServed === true &&
      request.headers.upgrade?.toLowerCase() === 'websocket' &&
      this.#dualPort?.allows(request) !== false
    );
  }

  readonly #upgrade = (request: IncomingMessage, socket: Duplex, head: Buffer): void => {
    try {
      if (this.#upgrades(request)) return this.#served?.webSockets.accept(request, socket, head);
    } catch (error) {
      this.#logger.error({ error }, 'a role failed to accept a WebSocket');
    }
    socket.destroy();
  };

  #dispatch(request: IncomingMessage, response: ServerResponse): void {
    const { app } = this;
    const served = app !== undefined && isForLender(app, request) ? this.#lender : this.#served;
    if (served === undefined) {
      response.writeHead(503, { 'content-type': 'application/json' });
      response.end(
        '{"code":"STATE_FORBIDS","message":"The instance is starting.","effect":"none"}',
      );
      return;
    }
    served.requestCount++;
    const { socket } = request;
    this.#clients.began(request, response);
    response.on('close', () => {
      this.#clients.ended(socket);
      served.requestCount--;
      this.#closeWhenIdle(served);
    });
    const count = this.#arrived.push({ served, request, response });
    if (count === 1) setImmediate(() => this.#route());
    else if (count === BATCH_REQUESTS) process.nextTick(() => this.#route());
  }

  /**
   * Dispatches the requests that arrived in one event loop turn in batches. Alternating between socket reads and route
   * handlers would keep evicting the handlers' code from the CPU caches. No request waits for later ones to arrive.
   * The calls of a batch leave as soon as its handlers have made them, so that the storages work during the next batch.
   */
  #route(): void {
    const arrived = this.#arrived;
    if (arrived.length === 0) return;
    this.#arrived = [];
    for (const { served, request, response } of arrived) served.app.routing(request, response);
    void afterPromises().then(sendWaitingRequests);
  }

  #closeWhenIdle({ app, isRetired, requestCount }: Served): void {
    if (isRetired && requestCount === 0) void this.#closeApp(app);
  }

  /**
   * Closes a Fastify application, which runs the `onClose` hooks that roles have registered. Errors of the hooks are
   * only logged. If `limitMs` is given, a hook that hangs is abandoned after that time.
   */
  async #closeApp(app: FastifyInstance, limitMs?: number): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<never>((_resolve, reject) => {
      if (limitMs === undefined) return;
      timer = setTimeout(
        () => reject(new Error('an onClose hook has not finished')),
        timerMs(limitMs),
      );
    });
    try {
      await Promise.race([app.close(), late]);
    } catch (error) {
      this.#logger.error({ error }, 'the HTTP routes of a role failed to close');
    } finally {
      clearTimeout(timer);
    }
  }
}

function endStreams({ app, webSockets }: Served): void {
  retirementOf(app).abort();
  webSockets.close();
}
