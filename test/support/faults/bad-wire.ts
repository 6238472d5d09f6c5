/**
 * A TCP proxy in front of an instance that injects seeded faults. It delays data, splits it into single bytes, stalls,
 * and breaks connections in the middle of a message.
 */
import { connect, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';

export interface WireFaults {
  /** The maximum delay of each chunk. */
  readonly delayMs: number;
  /**
   * The number of bytes at the start of each chunk to send one at a time, so that the receiver gets partial messages.
   */
  readonly singleBytes: number;
  /** The probability that both connections are closed in the middle of a chunk. */
  readonly breaks: number;
  /** The probability that forwarding stops at a chunk, without closing the connection. */
  readonly stalls: number;
}

export const GOOD_WIRE: WireFaults = { delayMs: 0, singleBytes: 0, breaks: 0, stalls: 0 };

export class BadWire implements AsyncDisposable {
  faults: WireFaults = GOOD_WIRE;
  readonly counts = { pieces: 0, breaks: 0, stalls: 0 };
  readonly #server: Server;
  readonly #random: SeededRandom;
  readonly #sockets = new Set<Socket>();

  private constructor(random: SeededRandom, target: number) {
    this.#random = random;
    this.#server = createServer((near) => this.#join(near, connect(target, '127.0.0.1')));
  }

  static async to(target: number, random: SeededRandom): Promise<BadWire> {
    const wire = new BadWire(random, target);
    await new Promise<void>((resolve) => wire.#server.listen(0, '127.0.0.1', resolve));
    return wire;
  }

  get address(): string {
    const address = this.#server.address();
    if (typeof address !== 'object' || address === null) throw new Error('the wire is not laid');
    return `127.0.0.1:${address.port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #join(near: Socket, far: Socket): void {
    const end = (): void => {
      for (const socket of [near, far]) {
        socket.destroy();
        this.#sockets.delete(socket);
      }
    };
    for (const [from, to] of [[near, far] as const, [far, near] as const]) {
      this.#sockets.add(from);
      from.setNoDelay(true);
      from.on('error', end);
      from.on('close', end);
      let last = Promise.resolve();
      from.on('data', (piece: Buffer) => {
        last = last.then(() => this.#carry(piece, to, end)).catch(end);
      });
    }
  }

  async #carry(piece: Buffer, to: Socket, end: () => void): Promise<void> {
    const { delayMs, singleBytes, breaks, stalls } = this.faults;
    const random = this.#random;
    this.counts.pieces += 1;
    if (delayMs > 0) await sleep(random.fraction() * delayMs);
    if (random.chance(stalls)) {
      this.counts.stalls += 1;
      await new Promise((resolve) => to.once('close', resolve));
      return;
    }
    const isBroken = random.chance(breaks);
    const whole = isBroken ? piece.subarray(0, random.integer(piece.length)) : piece;
    const single = Math.min(singleBytes, whole.length);
    for (let at = 0; at < single; at++) await write(to, whole.subarray(at, at + 1));
    if (single < whole.length) await write(to, whole.subarray(single));
    if (!isBroken) return;
    this.counts.breaks += 1;
    end();
  }
}

/** Resolves once the bytes have been handed to the kernel, so that they are not merged with the next write. */
function write(socket: Socket, bytes: Buffer): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.write(bytes, (error) => (error ? reject(error) : resolve()));
  });
}
