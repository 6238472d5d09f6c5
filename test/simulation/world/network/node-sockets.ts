/** Replaces Node's sockets, resolver and `fetch` during a run, so that our real adapters and clients use the simulated network. */
import dgram from 'node:dgram';
import dns from 'node:dns/promises';
import net, { type ListenOptions, type Server, type TcpNetConnectOpts } from 'node:net';
import { assign } from '../virtual-globals.ts';
import { simulatedFetch } from './http-client.ts';
import type { Owner } from './links.ts';
import type { Ports } from './ports.ts';
import { TcpListener } from './tcp-listener.ts';
import { TcpSocket } from './tcp-socket.ts';
import { UdpSocket } from './udp-socket.ts';

export interface Kernel {
  readonly tcp: Ports<TcpListener>;
  readonly udp: Ports<UdpSocket>;
  caller(): Owner;
  lookup(name: string): Promise<string>;
  dial(socket: TcpSocket, ip: string, port: number): void;
}

/** Turns the overloads of `connect` and `listen` into options and a callback. */
const normalize = Reflect.get(net, '_normalizeArgs') as (
  args: readonly unknown[],
) => [TcpNetConnectOpts & ListenOptions, (() => void) | null];

function refuse(): never {
  throw new Error('A simulation opens no real socket, and has neither TLS nor Unix sockets.');
}

function connect(kernel: Kernel, args: readonly unknown[]): TcpSocket {
  const [options, onConnect] = normalize(args);
  const { host = 'localhost', port, path, lookup } = options;
  if (typeof path === 'string') refuse();
  const socket = new TcpSocket(kernel.caller(), options);
  if (onConnect !== null) socket.once('connect', onConnect);
  const dial = (ip: string): void => kernel.dial(socket, ip, Number.parseInt(String(port), 10));
  const fail = (error: unknown): void => void socket.destroy(error as Error);
  if (lookup === undefined || net.isIP(host) !== 0) kernel.lookup(host).then(dial, fail);
  else lookup(host, {}, (error, ip) => (error === null ? dial(ip as string) : fail(error)));
  return socket;
}

function listen(kernel: Kernel, server: Server, args: readonly unknown[]): Server {
  const [{ port, path }, onListening] = normalize(args);
  if (typeof path === 'string') refuse();
  const owner = kernel.caller();
  if (!owner.process.isAlive) return server;
  if (onListening !== null) server.once('listening', onListening);
  try {
    const listener = new TcpListener(owner, server, kernel.tcp, port);
    server.address = () => listener.address;
    server.close = (done) => {
      if (done !== undefined) server.once('close', done);
      listener.close();
      return server;
    };
  } catch (error) {
    owner.process.after(0, () => server.emit('error', error));
  }
  return server;
}

/** Returns a function that restores the real ones. */
export function replaceSockets(kernel: Kernel): () => void {
  async function lookup(name: string, options?: { readonly all?: boolean }): Promise<unknown> {
    const found = { address: await kernel.lookup(name), family: 4 };
    return options?.all === true ? [found] : found;
  }
  function listenOn(this: Server, ...args: unknown[]): Server {
    return listen(kernel, this, args);
  }
  const real = assign([
    [net, 'connect', (...args: unknown[]) => connect(kernel, args)],
    [net, 'createConnection', (...args: unknown[]) => connect(kernel, args)],
    [net.Socket.prototype, 'connect', refuse],
    [net.Server.prototype, 'listen', listenOn],
    [dgram, 'createSocket', () => new UdpSocket(kernel.caller(), kernel.udp)],
    [dns, 'lookup', lookup],
    [globalThis, 'fetch', simulatedFetch],
  ]);
  return () => void assign(real);
}
