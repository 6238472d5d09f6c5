/** Hands WebSocket requests to the Fastify application, whose own server never listens, and ends them with it. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { FastifyInstance } from 'fastify';

/** A WebSocket close frame with status 1001, "going away". */
const GOING_AWAY = Uint8Array.of(0x88, 2, 0x03, 0xe9);
const UNAVAILABLE = 'HTTP/1.1 503 Service Unavailable\r\nconnection: close\r\n\r\n';
/** A client gets this long to read the last bytes, and is then disconnected. */
const LAST_READ_MS = 500;

export class WebSockets {
  readonly #app: FastifyInstance;
  readonly #sockets = new Set<Duplex>();
  #isClosed = false;

  constructor(app: FastifyInstance) {
    this.#app = app;
  }

  /** Whether a plugin of a role listens for upgrades. */
  get areServed(): boolean {
    return this.#app.server.listenerCount('upgrade') > 0;
  }

  accept(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    socket.on('error', () => socket.destroy());
    if (this.#isClosed) return disconnect(socket, UNAVAILABLE);
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    this.#app.server.emit('upgrade', request, socket, head);
    // `@fastify/websocket` routes every upgrade, but closes the socket after an ordinary response only for routes in its
    // own scope. Node no longer watches the socket, so it would stay open for ever after a 401 or a 404.
    const { _httpMessage: response } = socket as { _httpMessage?: ServerResponse | null };
    response?.once('finish', () => disconnect(socket, ''));
  }

  close(): void {
    this.#isClosed = true;
    for (const socket of this.#sockets) disconnect(socket, GOING_AWAY);
  }
}

function disconnect(socket: Duplex, lastBytes: string | Uint8Array): void {
  if (socket.writable) socket.end(lastBytes);
  setTimeout(() => socket.destroy(), LAST_READ_MS).unref();
}
