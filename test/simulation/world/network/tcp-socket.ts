/** Stands in for `net.Socket`, as far as our adapters and `node:http` use it. */
import type { OnReadOpts } from 'node:net';
import { Duplex } from 'node:stream';
import type { Scheduled } from '../process.ts';
import { type Owner, systemError } from './links.ts';
import { TcpEnd } from './tcp-end.ts';

export interface SocketOptions {
  readonly allowHalfOpen?: boolean | undefined;
  readonly onread?: OnReadOpts | undefined;
  readonly keepAlive?: boolean | undefined;
  readonly keepAliveInitialDelay?: number | undefined;
}

const SEGMENT_BYTES = 64 * 1024;
/** Linux's default idle time before the first keep-alive probe. */
const KEEP_ALIVE_MS = 7_200_000;

export class TcpSocket extends Duplex {
  /** Without a handle, our adapters and `node:http` use the stream instead of a file descriptor. */
  readonly _handle = null;
  readonly owner: Owner;
  connecting = true;
  remoteAddress: string | undefined;
  remotePort: number | undefined;
  localPort: number | undefined;
  timeout = 0;
  /** `node:http` keeps its native parser here. */
  parser: { remove(): void; close(): void } | null = null;
  readonly #onread: OnReadOpts | undefined;
  #end: TcpEnd | undefined;
  #keepAliveMs = Number.POSITIVE_INFINITY;
  #isBufferFull = false;
  #hasEnded = false;
  /** Continues the write that waits for the connection, or for room in its buffer. */
  #blocked: (() => void) | undefined;
  #activeMs = 0;
  #idleCheck: { readonly dueMs: number; readonly timer: Scheduled } | undefined;

  constructor(owner: Owner, options: SocketOptions) {
    super({ allowHalfOpen: options.allowHalfOpen ?? false });
    this.owner = owner;
    this.#onread = options.onread;
    this.setKeepAlive(options.keepAlive, options.keepAliveInitialDelay);
    owner.sockets.add(this);
  }

  /** Creates the kernel's end of the connection. The process learns of it in `established`. */
  open(remoteAddress: string, remotePort: number, peer?: TcpEnd): TcpEnd {
    const { process } = this.owner;
    const user = { process, readable: () => this.#receive(), writable: () => this.#unblock() };
    this.remoteAddress = remoteAddress;
    this.remotePort = remotePort;
    this.#end = new TcpEnd(this.owner, user, peer);
    this.#end.keepAliveMs = this.#keepAliveMs;
    return this.#end;
  }

  established(): void {
    if (this.destroyed) return;
    this.connecting = false;
    this.#unblock();
    this.emit('connect');
    this.#receiveSoon();
  }

  abandon(): void {
    this.#end?.close();
    this.destroyed = true;
    // An open parser would keep the whole process in memory. It may be running just now, so it is closed later.
    queueMicrotask(() => {
      this.parser?.remove();
      this.parser?.close();
      this.parser = null;
    });
  }

  setKeepAlive(isOn = false, delayMs = 0): this {
    this.#keepAliveMs = isOn ? delayMs || KEEP_ALIVE_MS : Number.POSITIVE_INFINITY;
    if (this.#end !== undefined) this.#end.keepAliveMs = this.#keepAliveMs;
    return this;
  }

  setTimeout(timeoutMs: number, listener?: () => void): this {
    this.timeout = timeoutMs;
    this.#activeMs = this.owner.links.time.nowMs;
    if (listener !== undefined) this[timeoutMs === 0 ? 'off' : 'once']('timeout', listener);
    this.#checkIdle();
    return this;
  }

  setNoDelay(): this {
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  resetAndDestroy(): this {
    this.#end?.close(true);
    return this.destroy();
  }

  override resume(): this {
    if (this.#onread !== undefined) this.#receiveSoon();
    return super.resume();
  }

  override _read(): void {
    if (this.#isBufferFull) this.#receiveSoon();
    this.#isBufferFull = false;
  }

  override _writev(chunks: readonly { readonly chunk: Buffer }[], done: () => void): void {
    if (this.connecting) {
      this.#blocked = () => this._writev(chunks, done);
      return;
    }
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    this.#activeMs = this.owner.links.time.nowMs;
    for (let at = 0; at < bytes.length; at += SEGMENT_BYTES)
      this.#end?.send(bytes.subarray(at, at + SEGMENT_BYTES));
    if (this.#end?.isFull === true) this.#blocked = done;
    else done();
  }

  override _final(done: () => void): void {
    if (this.connecting) {
      this.#blocked = () => this._final(done);
      return;
    }
    this.#end?.send('FIN');
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.connecting = false;
    this.#end?.close();
    this.#idleCheck?.timer.cancel();
    // Node emits `close` in a later phase of the event loop.
    this.owner.process.after(0, () => {
      this.owner.sockets.delete(this);
      done(error);
    });
  }

  #unblock(): void {
    const blocked = this.#blocked;
    this.#blocked = undefined;
    blocked?.();
  }

  #receiveSoon(): void {
    this.owner.process.after(0, () => this.#receive());
  }

  #receive(): void {
    while (
      !this.connecting &&
      !(this.#onread === undefined ? this.#isBufferFull : this.isPaused())
    ) {
      const segment = this.#end?.take();
      if (segment === undefined) return;
      this.#activeMs = this.owner.links.time.nowMs;
      if (typeof segment !== 'string') this.#pass(segment);
      // Promise callbacks that the last bytes have caused run before the process sees the end.
      else this.owner.process.after(0, () => this.#finish(segment));
    }
  }

  #pass(bytes: Buffer): void {
    if (this.#onread === undefined) {
      this.#isBufferFull = !this.push(bytes);
      return;
    }
    const buffer = this.#onread.buffer as Uint8Array;
    buffer.set(bytes);
    this.#onread.callback(bytes.length, buffer);
  }

  #finish(how: string): void {
    if (how !== 'FIN') {
      this.#end?.close(true);
      this.destroy(systemError('read', how));
    } else if (!this.#hasEnded) {
      this.#hasEnded = true;
      this.push(null);
      this.read(0);
    }
  }

  /** `node:http` sets the timeout for each request, so a timer that fires early enough is kept. */
  #checkIdle(): void {
    const dueMs = this.#activeMs + this.timeout;
    if (this.timeout === 0 || this.destroyed) return;
    if (this.#idleCheck !== undefined && this.#idleCheck.dueMs <= dueMs) return;
    this.#idleCheck?.timer.cancel();
    const timer = this.owner.process.after(dueMs - this.owner.links.time.nowMs, () => {
      this.#idleCheck = undefined;
      if (this.timeout > 0 && this.#activeMs + this.timeout <= dueMs) this.emit('timeout');
      else this.#checkIdle();
    });
    this.#idleCheck = { dueMs, timer };
  }
}
