/** All ways into the cluster. Whoever asks is given the one that is least busy, and waits while none is open. */

import type { Clock } from '../foundation/clock.ts';
import { ClusterError } from '../foundation/errors.ts';
import { Entrance, type EntranceOptions } from './entrance.ts';

/** One that has taken more than it could send tells nobody when it is free again. */
const LOOK_AGAIN_MS = 200;

export class Entrances {
  readonly #clock: Clock;
  readonly #all: readonly Entrance[];
  readonly #waiting = new Set<() => void>();
  #turn = 0;

  /** An address that is there twice is connected twice. */
  constructor(addresses: readonly string[], options: Omit<EntranceOptions, 'onChange'>) {
    this.#clock = options.clock;
    const onChange = (): void => {
      for (const wake of [...this.#waiting]) wake();
    };
    this.#all = addresses.map((address) => new Entrance(address, { ...options, onChange }));
  }

  /** Undefined: none is open now. Those that are closed are opened meanwhile. */
  find(): Entrance | undefined {
    const count = this.#all.length;
    this.#turn = (this.#turn + 1) % count;
    let found: Entrance | undefined;
    let least = Number.POSITIVE_INFINITY;
    for (let at = 0; at < count; at++) {
      const entrance = this.#all[(this.#turn + at) % count] as Entrance;
      const { load } = entrance;
      if (load === undefined) entrance.open();
      else if (load < least) {
        found = entrance;
        least = load;
      }
    }
    return found;
  }

  /** Undefined at the deadline. Rejects at once where no address accepts the password. */
  async wait(deadlineMs: number, signal: AbortSignal | undefined): Promise<Entrance | undefined> {
    for (;;) {
      const found = this.find();
      if (found !== undefined) return found;
      signal?.throwIfAborted();
      if (this.#all.every(({ isRefused }) => isRefused)) throw this.#refused();
      const nowMs = this.#clock.monotonicMs();
      if (nowMs >= deadlineMs) return undefined;
      const readyMs = Math.min(...this.#all.map((entrance) => entrance.readyMs));
      const untilMs = Math.min(deadlineMs, readyMs, nowMs + LOOK_AGAIN_MS);
      await this.#news(Math.max(1, untilMs - nowMs), signal);
    }
  }

  /** Why none is open. */
  unreachable(): ClusterError {
    const faults = this.#all.map(({ address, fault }) => `${address}: ${fault}`);
    return new ClusterError('PEER_UNREACHABLE', {
      message: `No address of the cluster could be reached: ${faults.join('; ')}.`,
    });
  }

  close(): void {
    for (const entrance of this.#all) entrance.close();
  }

  /** Resolves when an entrance has changed, after the time, and when the signal aborts. */
  #news(limitMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const over = new AbortController();
      const end = (): void => {
        this.#waiting.delete(end);
        signal?.removeEventListener('abort', end);
        over.abort('heard');
        resolve();
      };
      this.#waiting.add(end);
      signal?.addEventListener('abort', end, { once: true });
      this.#clock.sleep(limitMs, over.signal).then(end, () => undefined);
    });
  }

  #refused(): ClusterError {
    const [first] = this.#all;
    return new ClusterError('UNAUTHORIZED', {
      field: 'password',
      message: `${first?.address ?? 'Nobody'} does not accept this user and password.`,
    });
  }
}
