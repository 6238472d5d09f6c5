/**
 * Opens the TCP connections to other instances. All of them share one read buffer.
 *
 * In the binary protocol the server speaks first. The TLS handshake therefore starts after the server's plaintext
 * greeting, and the server then repeats the greeting over TLS.
 */

import { connect, isIP } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import type { ByteConnection, ByteDialer, ByteSession } from '../core/iproto/connection.ts';
import { GREETING_SIZE } from '../core/iproto/greeting.ts';
import type { PodAddresses } from '../pod-addresses.ts';
import { NameCache } from './name-cache.ts';
import { nodeTls } from './node-tls.ts';
import { TcpConnection } from './tcp-connection.ts';

const READ_BUFFER = 256 * 1024;
/** TCP keep-alive starts after this idle time, and closes the connection if the other end has vanished. */
const KEEP_ALIVE_MS = 5000;

export class TcpDialer implements ByteDialer {
  readonly #names: NameCache;
  readonly #buffer = new Uint8Array(READ_BUFFER);
  readonly #tls: () => ConnectionOptions | undefined;

  /** @param tls Returns the TLS options for each new connection, or undefined to connect without TLS. */
  constructor(tls: () => ConnectionOptions | undefined = () => undefined, pods?: PodAddresses) {
    this.#names = new NameCache({ pods });
    this.#tls = tls;
  }

  dial(address: string, session: ByteSession): ByteConnection {
    const colon = address.lastIndexOf(':');
    const host = address.slice(0, colon).replace(/^\[(.*)\]$/, '$1');
    const tls = this.#tls();
    let skipped = 0;
    const secure = (): void => {
      if (socket.destroyed) return;
      const name = isIP(host) === 0 ? { servername: host } : {};
      connection.continueOver(nodeTls().connect({ host, ...name, ...tls, socket }));
    };
    const socket = connect({
      host,
      port: Number(address.slice(colon + 1)),
      lookup: this.#names.lookup,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: KEEP_ALIVE_MS,
      onread: {
        buffer: this.#buffer,
        callback: (count) => {
          if (tls === undefined) session.received(this.#buffer, 0, count);
          else skipped += count;
          if (skipped < GREETING_SIZE) return true;
          process.nextTick(secure);
          return false;
        },
      },
    });
    // The cached address is dropped whenever a connection closes, because the name may now resolve to a different one.
    socket.on('close', () => this.#names.forget(host));
    const connection = new TcpConnection(socket, process.platform !== 'win32');
    connection.isDialed = true;
    connection.start(session);
    return connection;
  }
}
