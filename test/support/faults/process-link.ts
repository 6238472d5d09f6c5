/**
 * A TCP proxy between processes and a server, such as the state provider or an instance. It can stop forwarding for
 * selected processes without closing their connections, like a network that drops packets. It finds the owner of a
 * connection in procfs, so it works only on Linux.
 */
import { readFileSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { freePorts } from '../../../runtime/src/testing/free-ports.ts';
import { inodesOf } from '../sockets.ts';

interface Link {
  readonly inode: string;
  readonly ends: readonly [Socket, Socket];
  isCut: boolean;
}

export class ProcessLink {
  readonly port: number;
  readonly #to: number;
  readonly #server: Server;
  readonly #links = new Set<Link>();
  /** The processes whose traffic is currently blocked. */
  #cut: ReadonlySet<number> = new Set();

  private constructor(port: number, to: number) {
    this.port = port;
    this.#to = to;
    this.#server = createServer((socket) => this.#accept(socket));
  }

  /** Starts a proxy in front of the server at `endpoint`, a URL such as `http://127.0.0.1:2379`. */
  static async open(endpoint: string): Promise<ProcessLink> {
    const [port = 0] = await freePorts(1);
    const link = new ProcessLink(port, Number(new URL(endpoint).port));
    await new Promise<void>((resolve) => link.#server.listen(port, '127.0.0.1', resolve));
    return link;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  /** Adds these processes to those whose existing and future connections are blocked, until `heal` is called. */
  cut(pids: readonly number[]): void {
    this.#cut = new Set([...this.#cut, ...pids]);
    const inodes = inodesOf(this.#cut);
    for (const link of this.#links) if (inodes.has(link.inode)) swallow(link);
  }

  /**
   * Unblocks all processes. If `swallowed` is `lost`, the blocked connections are closed. If it is `late`, they stay
   * open and their pending data is delivered, as if it had been retransmitted.
   */
  heal(swallowed: 'lost' | 'late' = 'lost'): void {
    this.#cut = new Set();
    for (const link of this.#links) {
      if (!link.isCut) continue;
      if (swallowed === 'late') join(link);
      else for (const end of link.ends) end.destroy();
    }
  }

  async close(): Promise<void> {
    for (const { ends } of this.#links) for (const end of ends) end.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #accept(client: Socket): void {
    const inode = inodeOf(client.remotePort ?? 0, this.port);
    const server = connect({ port: this.#to, host: '127.0.0.1', noDelay: true });
    client.setNoDelay(true);
    const link: Link = { inode, ends: [client, server], isCut: false };
    this.#links.add(link);
    join(link);
    for (const [from, to] of [
      [client, server],
      [server, client],
    ] as const) {
      from.on('error', () => to.destroy());
      from.on('close', () => {
        to.destroy();
        this.#links.delete(link);
      });
    }
    if (this.#cut.size > 0 && inodesOf(this.#cut).has(inode)) swallow(link);
  }
}

function join(link: Link): void {
  const [a, b] = link.ends;
  link.isCut = false;
  a.pipe(b);
  b.pipe(a);
}

function swallow(link: Link): void {
  link.isCut = true;
  for (const end of link.ends) {
    end.unpipe();
    end.pause();
  }
}

/** Returns the socket inode of the client's end of a loopback connection. */
function inodeOf(port: number, toPort: number): string {
  const hex = (number: number): string =>
    `0100007F:${number.toString(16).toUpperCase().padStart(4, '0')}`;
  for (const line of readFileSync('/proc/net/tcp', 'utf8').split('\n')) {
    const fields = line.trim().split(/\s+/);
    if (fields[1] === hex(port) && fields[2] === hex(toPort)) return fields[9] ?? '';
  }
  return '';
}
