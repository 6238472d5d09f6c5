/** Feeds a real `net.Server` or `http.Server` with simulated connections. */
import { Server as HttpServer } from 'node:http';
import type { AddressInfo, Server } from 'node:net';
import type { Owner } from './links.ts';
import type { Ports } from './ports.ts';
import { type SocketOptions, TcpSocket } from './tcp-socket.ts';

type ParserList = Record<'all' | 'idle', () => { readonly socket: TcpSocket }[]>;

export class TcpListener {
  readonly owner: Owner;
  readonly address: AddressInfo;
  readonly #server: Server;
  readonly #ports: Ports<TcpListener>;
  readonly #accepted = new Set<TcpSocket>();

  constructor(owner: Owner, server: Server, ports: Ports<TcpListener>, port: number) {
    this.owner = owner;
    this.#server = server;
    this.#ports = ports;
    this.address = ports.bind(owner, port, this);
    owner.sockets.add(this);
    owner.process.after(0, () => {
      server.emit('listening');
      if (server instanceof HttpServer) this.#makeRepeatable(server as HttpServer);
    });
  }

  /** The kernel completes the handshake, even if the process is paused. */
  accept(client: TcpSocket): void {
    const { links, process } = this.owner;
    const options = this.#server as SocketOptions;
    // A server stores this option in seconds.
    const socket = new TcpSocket(this.owner, options).setKeepAlive(
      options.keepAlive,
      1000 * (options.keepAliveInitialDelay ?? 0),
    );
    socket.localPort = this.address.port;
    const peer = client.open(this.address.address, this.address.port);
    socket.open(client.owner.host.ip, this.#ports.ephemeral(), peer);
    client.owner.process.after(links.latencyMs(), () => client.established());
    process.after(links.latencyMs(), () => {
      if (!this.owner.sockets.has(this)) return void socket.resetAndDestroy();
      this.#accepted.add(socket);
      socket.once('close', () => {
        this.#accepted.delete(socket);
        this.#reportIfClosed();
      });
      socket.established();
      this.#server.emit('connection', socket);
    });
  }

  close(): void {
    if (this.#server instanceof HttpServer) this.#server.closeIdleConnections();
    this.abandon();
    this.#reportIfClosed();
  }

  abandon(): void {
    if (this.owner.sockets.delete(this)) this.#ports.release(this.address);
  }

  #reportIfClosed(): void {
    if (this.#accepted.size === 0 && !this.owner.sockets.has(this))
      this.owner.process.after(0, () => this.#server.emit('close'));
  }

  /** An HTTP server reads the real clock for a timer and a header, and closes connections in the order of their memory addresses. */
  #makeRepeatable(server: HttpServer): void {
    const field = (name: string): unknown =>
      Reflect.get(
        server,
        Object.getOwnPropertySymbols(server).find(
          ({ description }) => description === `http.server.${name}`,
        )!,
      );
    clearInterval(field('connectionsCheckingInterval') as NodeJS.Timeout);
    server.prependListener('request', (_request, response) => {
      response.sendDate = false;
    });
    const parsers = field('connections') as ParserList;
    for (const name of ['all', 'idle'] as const) {
      const list = parsers[name].bind(parsers);
      parsers[name] = () => list().sort((a, b) => a.socket.remotePort! - b.socket.remotePort!);
    }
  }
}
