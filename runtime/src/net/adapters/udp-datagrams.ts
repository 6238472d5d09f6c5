/** Implements `Datagrams` over UDP. */
import { createSocket, type Socket } from 'node:dgram';
import { ADDRCONFIG, V4MAPPED } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { isIP, isIPv4, isIPv6 } from 'node:net';
import type { DatagramSocket, DatagramSocketOptions } from '../datagrams.ts';
import type { PodAddresses } from '../pod-addresses.ts';

/**
 * The limit on concurrent DNS lookups. Each occupies one of the few threads that disk I/O also needs, and does so for
 * seconds if the name server does not respond.
 */
const LOOKUPS_MAX = 2;
/** When this many names are waiting for a lookup, datagrams to further unresolved names are dropped. */
const WAITING_MAX = 64;

export class UdpDatagrams implements DatagramSocket {
  /** The port to which the socket is bound. */
  readonly port: number;
  readonly #socket: Socket;
  readonly #family: 4 | 6;
  /** True if the socket is bound to `::`, so that it also serves IPv4 through mapped addresses. */
  readonly #isDualStack: boolean;
  readonly #pods: PodAddresses | undefined;
  readonly #addresses = new Map<string, string>();
  /** The names whose lookup is running or queued. */
  readonly #unresolved = new Set<string>();
  readonly #waiting: (() => void)[] = [];
  #lookups = 0;

  static async bind({ host, port, pods }: DatagramSocketOptions): Promise<UdpDatagrams> {
    const family = isIPv6(host) ? 6 : 4;
    const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
    try {
      await new Promise<void>((resolve, reject) => {
        socket.once('error', reject);
        socket.bind({ address: host, port, exclusive: true }, () => {
          socket.off('error', reject);
          resolve();
        });
      });
    } catch (error) {
      socket.close();
      const { code = '', message } = error as NodeJS.ErrnoException;
      throw new Error(`UDP port ${port} of ${host} cannot be opened: ${reasons[code] ?? message}`, {
        cause: error,
      });
    }
    return new UdpDatagrams(socket, family, pods);
  }

  private constructor(socket: Socket, family: 4 | 6, pods: PodAddresses | undefined) {
    this.#pods = pods;
    this.#socket = socket;
    this.#family = family;
    this.#isDualStack = socket.address().address === '::';
    this.port = socket.address().port;
    // Send errors are ignored, since a datagram can be lost anywhere on its way.
    socket.on('error', () => undefined);
  }

  async send(to: string, bytes: Uint8Array): Promise<void> {
    const { host, port } = splitPlace(to);
    const reported = this.#pods?.find(host);
    if (reported !== undefined && (this.#isDualStack || reported.family === this.#family))
      this.#addresses.set(host, reported.address);
    const address = this.#addresses.get(host) ?? (await this.#find(host));
    const target = this.#isDualStack && isIPv4(address) ? `::ffff:${address}` : address;
    await new Promise<void>((resolve, reject) => {
      this.#socket.send(bytes, port, target, (error) => {
        if (error === null) resolve();
        else reject(error);
      });
    });
  }

  onDatagram(listener: (bytes: Uint8Array, from: string) => void): void {
    this.#socket.removeAllListeners('message');
    this.#socket.on('message', (message, { address, port }) => {
      const host = address.replace(/^::ffff:(?=[\d.]+$)/, '');
      listener(Uint8Array.from(message), `${isIPv6(host) ? `[${host}]` : host}:${port}`);
    });
  }

  addressOf(to: string): { readonly address: string; readonly port: number } | undefined {
    const { host, port } = splitPlace(to);
    const address = isIP(host) === 0 ? this.#addresses.get(host) : host;
    return address === undefined ? undefined : { address, port };
  }

  forget(to: string): void {
    this.#addresses.delete(splitPlace(to).host);
  }

  async close(): Promise<void> {
    await new Promise<void>((resolve) => this.#socket.close(resolve));
  }

  /** The last known address serves until the lookup has succeeded. */
  async #find(host: string): Promise<string> {
    const asked = this.#resolve(host);
    const last = this.#pods?.last(host);
    if (last === undefined || !(this.#isDualStack || last.family === this.#family)) return asked;
    asked.catch(() => undefined);
    return last.address;
  }

  async #resolve(host: string): Promise<string> {
    if (isIP(host) !== 0) return host;
    if (this.#unresolved.has(host) || this.#unresolved.size >= WAITING_MAX)
      throw new Error(`${host} is not looked up, because an earlier DNS lookup is still pending`);
    this.#unresolved.add(host);
    if (this.#lookups >= LOOKUPS_MAX)
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    this.#lookups += 1;
    try {
      // The ADDRCONFIG flag skips address families for which the machine has only a loopback address. It is not set
      // for IPv4, because a machine that is offline could then not even look up `localhost`.
      const hints = this.#family === 6 ? ADDRCONFIG | V4MAPPED : 0;
      // IPv4 is preferred, because a peer that has both an IPv4 and an IPv6 address may be listening only on IPv4.
      const { address } = await lookup(
        host,
        this.#isDualStack ? { order: 'ipv4first' } : { family: this.#family, hints },
      );
      this.#addresses.set(host, address);
      this.#pods?.resolved(host, address);
      return address;
    } finally {
      this.#lookups -= 1;
      this.#unresolved.delete(host);
      this.#waiting.shift()?.();
    }
  }
}

const reasons: Readonly<Record<string, string>> = {
  EADDRINUSE:
    'another process is using it. Choose another with the option "port", or stop that process',
  EADDRNOTAVAIL:
    'this machine has no such address. Set the option "http_host" to one of its addresses',
  EACCES:
    'permission was denied. Ports below 1024 need a privilege; choose another with the option "port"',
};

function splitPlace(place: string): { readonly host: string; readonly port: number } {
  const colon = place.lastIndexOf(':');
  const host = place.slice(0, colon);
  return {
    host: host.startsWith('[') ? host.slice(1, -1) : host,
    port: Number(place.slice(colon + 1)),
  };
}
