/** Serves HTTPS and plain HTTP on one port. The first bytes of a connection show which it is. */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { ClusterError, renderError } from '../../foundation/errors.ts';
import { beginsTls } from '../../net/adapters/node-tls.ts';
import type { Tls } from '../../net/tls.ts';

/** How long a new connection may take to send its first byte. This matches Node's timeout for request headers. */
const FIRST_BYTE_MS = 60_000;
/**
 * Paths that are served without TLS even if TLS is required. That is safe, because their callers (the kubelet and
 * Prometheus) send no credentials, and the responses contain no rows.
 */
const ALWAYS_PLAINTEXT = /^\/(health\/(startup|live|ready)|metrics)(\?|$)/;

export class DualPort {
  readonly #tls: Tls;
  /** The sockets that were accepted but not yet passed to the HTTP server. */
  readonly #undecided = new Set<Socket>();
  #isClosed = false;

  /** Intercepts the server's `connection` event, so that its listeners get a socket only once its protocol is known. */
  constructor(server: Server, tls: Tls) {
    this.#tls = tls;
    const listeners = server.listeners('connection') as ((socket: Socket) => void)[];
    server.removeAllListeners('connection');
    const serve = (socket: Socket): void => {
      if (this.#isClosed) socket.destroy();
      else for (const listener of listeners) listener.call(server, socket);
    };
    const secure = tls.acceptor(serve);
    server.on('connection', (socket) => {
      this.#peek(socket, (isTls) => (isTls ? secure(socket) : serve(socket)));
    });
  }

  /** Returns false for a plaintext request if TLS is required. */
  allows({ socket, url = '' }: IncomingMessage): boolean {
    return this.#tls.allowsPlaintext || 'encrypted' in socket || ALWAYS_PLAINTEXT.test(url);
  }

  /** Responds with an error to a plaintext request if TLS is required. Returns true if the request was rejected. */
  rejectsPlaintext(request: IncomingMessage, response: ServerResponse): boolean {
    if (this.allows(request)) return false;
    const error = new ClusterError('FORBIDDEN', {
      message: 'This cluster requires TLS: use https:// with the same port.',
    });
    response.writeHead(error.status, { 'content-type': 'application/json', connection: 'close' });
    response.end(JSON.stringify(renderError(error)));
    return true;
  }

  close(): void {
    this.#isClosed = true;
    for (const socket of this.#undecided) socket.destroy();
  }

  #peek(socket: Socket, decided: (isTls: boolean) => void): void {
    const drop = (): void => void socket.destroy();
    this.#undecided.add(socket);
    socket.on('error', drop).once('end', drop).setTimeout(FIRST_BYTE_MS, drop);
    socket.once('close', () => this.#undecided.delete(socket));
    socket.once('data', (chunk: Buffer) => {
      this.#undecided.delete(socket);
      socket.off('end', drop).setTimeout(0, drop).pause().unshift(chunk);
      const isTls = beginsTls(chunk, chunk.length);
      decided(isTls);
      if (!isTls) socket.resume();
    });
  }
}
