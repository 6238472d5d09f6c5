/**
 * Provides an HTTP proxy, and TLS with a private CA, to put between a client and an S3 server. Both stay on loopback.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, request } from 'node:http';
import { type AddressInfo, connect, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { createServer as createTlsServer } from 'node:tls';
import { createCa, issue } from '../certificates.ts';

/** The host name of the test S3 server. Clients reach it through the HTTP proxy, which forwards it to loopback. */
export const S3_DOMAIN = 's3.localhost';

export interface Listening extends Disposable {
  readonly port: number;
}

export async function listenOnLoopback(server: Server): Promise<Listening> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => {
    sockets.add(socket.once('close', () => sockets.delete(socket)));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

export interface HttpProxy extends Listening {
  readonly url: string;
  /** The host and port of each tunnel and plain request that was forwarded. */
  readonly targets: string[];
}

/**
 * Starts an HTTP proxy that forwards every request to `port` on loopback, whatever host the request names. If `login`
 * ("user:password") is given, the proxy requires it.
 */
export async function startHttpProxy(port: number, login?: string): Promise<HttpProxy> {
  const targets: string[] = [];
  const isAllowed = ({ headers }: IncomingMessage): boolean =>
    login === undefined || headers['proxy-authorization'] === `Basic ${btoa(login)}`;
  const server = createServer((incoming, response) => {
    if (!isAllowed(incoming)) return void response.writeHead(407).end();
    const { host, pathname, search } = new URL(incoming.url ?? '');
    targets.push(host);
    const { method, headers } = incoming;
    const options = { host: '127.0.0.1', port, method, headers, path: `${pathname}${search}` };
    const outgoing = request({ ...options, agent: false }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
    );
    incoming.pipe(outgoing).on('error', () => response.destroy());
  });
  server.on('connect', (incoming: IncomingMessage, client: Duplex) => {
    client.on('error', () => undefined);
    if (!isAllowed(incoming))
      return void client.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n');
    targets.push(incoming.url ?? '');
    client.write('HTTP/1.1 200 Connection Established\r\n\r\n');
    join(client, port);
  });
  const listening = await listenOnLoopback(server);
  return { ...listening, targets, url: `http://127.0.0.1:${listening.port}` };
}

/** Starts an HTTP proxy that forwards nothing. It responds with this status and an error page, or resets the connection. */
export async function startFailingProxy(failure: number | 'reset'): Promise<HttpProxy> {
  const targets: string[] = [];
  const page = '<!DOCTYPE html><html><body>The request has failed.<hr></body></html>';
  const fail = ({ socket, headers }: IncomingMessage): void => {
    targets.push(headers.host ?? '');
    socket.on('error', () => undefined);
    if (failure === 'reset') socket.resetAndDestroy();
    else
      socket.end(
        `HTTP/1.1 ${failure} Failed\r\nConnection: close\r\nContent-Length: ${page.length}\r\n\r\n${page}`,
      );
  };
  const server = createServer((incoming) => incoming.resume().on('end', () => fail(incoming)));
  const listening = await listenOnLoopback(server.on('connect', fail));
  return { ...listening, targets, url: `http://127.0.0.1:${listening.port}` };
}

export interface TlsFront extends Listening {
  readonly ca: string;
}

/**
 * Starts a TLS proxy in front of the server on `port`. Its certificate is valid for 127.0.0.1, `S3_DOMAIN` and the
 * subdomains of `S3_DOMAIN`, because an S3 client may put the bucket's name in front of the host name.
 */
export async function startTlsFront(port: number): Promise<TlsFront> {
  const { ca, cert, key } = await issue(await createCa(), S3_DOMAIN, `*.${S3_DOMAIN}`);
  const server = createTlsServer({ cert, key }, (client) => join(client, port));
  return { ...(await listenOnLoopback(server)), ca };
}

function join(client: Duplex, port: number): void {
  const upstream = connect(port, '127.0.0.1');
  upstream.on('error', () => client.destroy());
  client.on('error', () => upstream.destroy()).on('close', () => upstream.destroy());
  client.pipe(upstream).pipe(client);
}
