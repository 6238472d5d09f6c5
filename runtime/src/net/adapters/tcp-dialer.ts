/** TCP for links to other instances: all of them read into one buffer. */
import { connect } from 'node:net';
import type { ByteConnection, ByteDialer, ByteSession } from '../core/iproto/connection.ts';
import { NameCache } from './name-cache.ts';
import { TcpConnection } from './tcp-connection.ts';

const READ_BUFFER = 256 * 1024;
/** An idle connection whose other end has vanished is closed some seconds after that. */
const KEEP_ALIVE_MS = 5000;

export class TcpDialer implements ByteDialer {
  readonly #names = new NameCache();
  readonly #buffer = new Uint8Array(READ_BUFFER);

  dial(address: string, session: ByteSession): ByteConnection {
    const colon = address.lastIndexOf(':');
    const host = address.slice(0, colon).replace(/^\[(.*)\]$/, '$1');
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
          session.received(this.#buffer, 0, count);
          return true;
        },
      },
    });
    // Whatever ended it, there may be another address behind the name by now.
    socket.on('close', () => this.#names.forget(host));
    const connection = new TcpConnection(socket, process.platform !== 'win32');
    connection.start(session);
    return connection;
  }
}
