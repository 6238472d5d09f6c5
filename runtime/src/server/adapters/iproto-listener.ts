/**
 * TCP for the server of the binary protocol.
 *
 * Lean: a read goes into one buffer that all connections share. Node has no public way to that for accepted sockets, so
 * private parts of `net` are used where they are as expected; otherwise, and when not wanted, the public way does the
 * same.
 */
import { randomBytes } from 'node:crypto';
import { createServer, type Server, Socket, type SocketConstructorOpts } from 'node:net';
import type { Logger } from '../../foundation/logger.ts';
import { type SocketInside, TcpConnection } from '../../net/adapters/tcp-connection.ts';
import type {
  ByteConnection,
  ByteListener,
  ByteSession,
} from '../../net/core/iproto/connection.ts';

export interface IprotoListenerOptions {
  readonly host: string;
  /** 0 asks for any. */
  readonly port: number;
  readonly logger: Logger;
  /** Default true. */
  readonly lean?: boolean;
}

const READ_BUFFER = 128 * 1024;
const BACKLOG = 511;

export class IprotoListener implements ByteListener {
  readonly #options: IprotoListenerOptions;
  readonly #isLean: boolean;
  readonly #buffer = new Uint8Array(READ_BUFFER);
  #server: Server | undefined;

  constructor(options: IprotoListenerOptions) {
    this.#options = options;
    this.#isLean = (options.lean ?? true) && process.platform !== 'win32';
  }

  async listen(accept: (connection: ByteConnection) => ByteSession): Promise<number> {
    const { host, port, logger } = this.#options;
    const server = createServer({ noDelay: true, pauseOnConnect: true }, (socket) => {
      this.#open(socket, accept);
    });
    this.#server = server;
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen({ host, port, backlog: BACKLOG }, () => {
        server.off('error', reject);
        resolve();
      });
    });
    server.on('error', (error) => logger.error({ error }, 'the binary port failed'));
    const address = server.address();
    return typeof address === 'object' && address !== null ? address.port : port;
  }

  stop(): void {
    this.#server?.close();
  }

  randomBytes(size: number): Uint8Array {
    return randomBytes(size);
  }

  #open(socket: Socket, accept: (connection: ByteConnection) => ByteSession): void {
    const lean = this.#isLean ? this.#reopenLean(socket) : undefined;
    const connection = new TcpConnection(lean?.socket ?? socket, lean !== undefined);
    const session = accept(connection);
    connection.start(session);
    if (lean === undefined) {
      socket.on('data', (chunk) => {
        // A `Buffer` would share its memory with its slices.
        const bytes = new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length);
        session.received(bytes, 0, bytes.length);
      });
    } else lean.begin(session);
    connection.socket.resume();
  }

  /** The same connection with a socket that reads into the shared buffer. */
  #reopenLean(
    accepted: Socket,
  ): { readonly socket: Socket; begin(session: ByteSession): void } | undefined {
    const inside = accepted as unknown as SocketInside;
    const handle = inside._handle;
    if (typeof handle?.fd !== 'number' || handle.fd < 0) return undefined;
    let session: ByteSession | undefined;
    const onread = {
      buffer: this.#buffer,
      callback: (count: number): boolean => {
        session?.received(this.#buffer, 0, count);
        return true;
      },
    };
    inside._handle = null;
    const options: SocketConstructorOpts = { onread };
    const socket = new Socket(Object.assign(options, { handle }));
    return {
      socket,
      begin: (begun) => {
        session = begun;
      },
    };
  }
}
