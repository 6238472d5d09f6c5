/**
 * One connection of the binary protocol, accepted or dialed.
 *
 * A write is made at once on the socket's file descriptor, without the layers of streams between. Node has no public way
 * to that, so private parts of `net` are used where they are as expected; otherwise, and when not wanted, the public way
 * does the same.
 */
import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';
import type { ByteConnection, ByteSession } from '../core/iproto/connection.ts';

/** How long a peer may take to close its side when ours is closed. */
const END_MS = 1000;

/** The private parts: the handle of an open socket, and what of it is used. */
export interface SocketInside {
  _handle: { readonly fd: number } | null;
}

export class TcpConnection implements ByteConnection {
  socket: Socket;
  #isLean: boolean;
  readonly #mayBePeer: ((socket: Socket) => boolean) | undefined;
  /** What broke it. */
  #why: string | undefined;
  /** Undefined before the first write. */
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

  /** Gives the session what the socket's stream reads. */
  readStream(): void {
    this.socket.on('data', (chunk: Buffer) => {
      // A `Buffer` would share its memory with its slices.
      const bytes = new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length);
      this.#session?.received(bytes, 0, bytes.length);
    });
  }

  /** The session goes on over the TLS socket that wraps the present one. */
  continueOver(socket: Socket): void {
    this.socket = socket;
    this.#isLean = false;
    this.#watch();
    this.readStream();
  }

  /** Ends the session, and leaves the socket open for another. */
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
      // The stream writes later, when the caller has other bytes in its buffer.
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
    setImmediate(() => {
      this.#isWaking = false;
      this.#session?.wake();
    });
  }

  end(): void {
    this.socket.end();
    // A peer that never closes its side would keep the connection for ever.
    const timer = setTimeout(() => this.socket.destroy(), END_MS).unref();
    this.socket.once('close', () => {
      clearTimeout(timer);
    });
  }

  destroy(): void {
    this.socket.destroy();
  }

  /**
   * Only while nothing waits in the stream, which would be overtaken; and only while the handle is open: a closed
   * descriptor's number may belong to somebody else by now.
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
