/**
 * Carries one binary protocol connection over a TCP socket, which this process has either accepted or dialed.
 *
 * For speed, writes go directly to the socket's file descriptor and bypass Node's streams. Node has no public API for
 * that, so this file uses a private field of `net.Socket`. If that field has no usable descriptor, or the constructor's
 * `isLean` argument is false, writes go through the public stream API with the same result.
 */
import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';
import type { ByteConnection, ByteSession } from '../core/iproto/connection.ts';

/** How long the peer may take to close its side after this side has closed. */
const END_MS = 1000;

/** The private parts of a Node socket that this file relies on. */
export interface SocketInside {
  _handle: { readonly fd: number } | null;
}

/** The sessions of dialed connections that have requests to send at the end of the tick. */
const sending = new Set<ByteSession>();

/** Sends the requests that wait for the end of the tick now, because the caller knows that its batch is complete. */
export function sendWaitingRequests(): void {
  for (const session of [...sending]) session.wake();
}

export class TcpConnection implements ByteConnection {
  socket: Socket;
  /** Whether this process has dialed the connection, and so sends the requests. */
  isDialed = false;
  #isLean: boolean;
  readonly #mayBePeer: ((socket: Socket) => boolean) | undefined;
  /** The error that broke the connection. */
  #why: string | undefined;
  /** The socket's file descriptor, cached at the first write. */
  #fd: number | undefined;
  #session: ByteSession | undefined;
  #isWaking = false;

  constructor(socket: Socket, isLean: boolean, mayBePeer?: (socket: Socket) => boolean) {
    this.#mayBePeer = mayBePeer;
    this.socket = socket;
    this.#isLean = isLean;
  }

  get peer(): string {
    return `${this.socket.remoteAddress ?? ''}:${this.socket.remotePort ?? ''}`;
  }

  get mayBePeer(): boolean {
    return this.#mayBePeer?.(this.socket) ?? true;
  }

  get unsentBytes(): number {
    return this.socket.writableLength;
  }

  start(session: ByteSession): void {
    this.#session = session;
    this.#watch();
  }

  /** Passes the data from the socket's stream to the session. */
  readStream(): void {
    this.socket.on('data', (chunk: Buffer) => {
      // The session gets a plain `Uint8Array`, whose `slice` makes a copy. On a `Buffer`, `slice` would return a view.
      const bytes = new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length);
      this.#session?.received(bytes, 0, bytes.length);
    });
  }

  /** Switches the session to `socket`, which is a TLS socket that wraps the current plaintext one. */
  continueOver(socket: Socket): void {
    this.socket = socket;
    this.#isLean = false;
    this.#watch();
    this.readStream();
  }

  /** Ends the protocol session, but leaves the socket open so that a new session can start on it. */
  abandon(): void {
    const session = this.#session;
    this.#session = undefined;
    session?.closed();
  }

  #watch(): void {
    const { socket } = this;
    socket.on('error', (error: NodeJS.ErrnoException) => {
      this.#why ??= error.code ?? error.message;
    });
    socket.on('drain', () => this.#session?.drained());
    socket.on('close', () => {
      if (socket === this.socket) this.#session?.closed(this.#why);
    });
  }

  send(bytes: Uint8Array, start: number, end: number): void {
    const sent = this.#canWriteNow() ? this.#writeNow(bytes, start, end) : 0;
    if (start + sent < end && !this.socket.destroyed) {
      // The bytes are copied because the stream writes later, when the caller has reused its buffer.
      this.socket.write(bytes.slice(start + sent, end));
    }
  }

  pause(): void {
    this.socket.pause();
  }

  resume(): void {
    this.socket.resume();
  }

  wakeSoon(): void {
    if (this.#isWaking) return;
    this.#isWaking = true;
    const sender = this.isDialed ? this.#session : undefined;
    if (sender !== undefined) sending.add(sender);
    setImmediate(() => {
      this.#isWaking = false;
      if (sender !== undefined) sending.delete(sender);
      this.#session?.wake();
    });
  }

  end(): void {
    this.socket.end();
    // A peer that never closes its side would otherwise keep the connection open forever.
    const timer = setTimeout(() => this.socket.destroy(), END_MS).unref();
    this.socket.once('close', () => {
      clearTimeout(timer);
    });
  }

  destroy(): void {
    this.socket.destroy();
  }

  /**
   * Returns whether bytes may be written directly to the file descriptor. The stream's buffer must be empty, or the new
   * bytes would overtake the buffered ones. The socket must also still be open, because the number of a closed
   * descriptor may have been reused.
   */
  #canWriteNow(): boolean {
    const { socket } = this;
    const { _handle: handle } = socket as unknown as SocketInside;
    if (!this.#isLean || handle === null || socket.connecting) return false;
    this.#fd ??= handle.fd;
    return this.#fd >= 0 && socket.writableLength === 0 && !socket.writableEnded;
  }

  #writeNow(bytes: Uint8Array, start: number, end: number): number {
    try {
      return writeSync(this.#fd as number, bytes, start, end - start);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') this.socket.destroy();
      return 0;
    }
  }
}
