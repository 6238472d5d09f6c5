/**
 * A simulated process. Everything that wakes it, such as a timer, a packet or a finished disk write, is one of its events.
 * So a pause only has to hold its events back, and a kill only has to drop them.
 */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import type { Clock } from '../../../runtime/src/foundation/clock.ts';
import { ownerOfError } from '../../../runtime/src/foundation/guards/stray-errors.ts';
import type { SeededRandom } from '../../../runtime/src/testing/seeded-random.ts';
import type { QueuedEvent } from './event-queue.ts';

export interface ProcessOptions {
  readonly name: string;
  /** The wall clock of the process's machine. Default: the true time. */
  readonly wallMs?: () => number;
  /** Receives uncaught exceptions and unhandled rejections. Default: a violation. */
  readonly onCrash?: (error: unknown) => void;
}

export interface Scheduled {
  cancel(): void;
}

export interface Scheduler {
  readonly readClock: () => number;
  schedule(delayMs: number, fire: () => void): QueuedEvent;
  cancel(event: QueuedEvent): void;
  outside<T>(work: Promise<T>): Promise<T>;
}

const running = new AsyncLocalStorage<VirtualProcess>();
const inEmptyContext = AsyncLocalStorage.snapshot();
const last: { woken?: VirtualProcess } = {};

/** Returns the process whose code runs. A mutation or query runs in a context of its own, so the last event decides there. */
export function runningProcess(): VirtualProcess | undefined {
  return running.getStore() ?? (ownerOfError(undefined) && last.woken);
}

export class VirtualProcess {
  readonly name: string;
  readonly clock: Clock;
  /** The end of the last blocking call. Such a call returns at once, so the clock shows that time early. */
  blockedUntilMs = 0;
  readonly random: SeededRandom;
  readonly scheduler: Scheduler;
  readonly crash: (error: unknown) => void;
  readonly #scope = inEmptyContext(() => running.run(this, () => new AsyncResource('Process')));
  readonly #pending = new Set<QueuedEvent>();
  /** The events that became due during a pause, in their order. */
  readonly #held = new Map<QueuedEvent, () => void>();
  readonly #killListeners = new Set<() => void>();
  #state: 'running' | 'paused' | 'dead' = 'running';

  constructor(scheduler: Scheduler, random: SeededRandom, options: Required<ProcessOptions>) {
    this.scheduler = scheduler;
    this.random = random;
    this.name = options.name;
    this.crash = options.onCrash;
    this.clock = {
      monotonicMs: () => Math.max(scheduler.readClock(), this.blockedUntilMs),
      wallMs: options.wallMs,
      sleep: (delayMs, signal) => this.#sleep(delayMs, signal),
    };
  }

  get isAlive(): boolean {
    return this.#state !== 'dead';
  }

  get isPaused(): boolean {
    return this.#state === 'paused';
  }

  /** The number of pending events. */
  get timers(): number {
    return this.#pending.size + this.#held.size;
  }

  /** Runs code at once as this process, which then owns the timers that the code sets. */
  run<T>(work: () => T): T {
    return this.#scope.runInAsyncScope(work);
  }

  after(delayMs: number, work: () => void): Scheduled {
    if (!this.isAlive || delayMs === Number.POSITIVE_INFINITY) return { cancel: () => undefined };
    const event = this.scheduler.schedule(delayMs, () => {
      this.#pending.delete(event);
      if (this.isPaused || this.#held.size > 0) this.#held.set(event, work);
      else this.#wake(work);
    });
    this.#pending.add(event);
    return {
      cancel: () => {
        if (this.#pending.delete(event)) this.scheduler.cancel(event);
        else this.#held.delete(event);
      },
    };
  }

  pause(): void {
    if (this.isAlive) this.#state = 'paused';
  }

  resume(): void {
    if (!this.isPaused) return;
    this.#state = 'running';
    this.#releaseHeld();
  }

  kill(): void {
    if (!this.isAlive) return;
    this.#state = 'dead';
    for (const event of this.#pending) this.scheduler.cancel(event);
    this.#pending.clear();
    this.#held.clear();
    for (const listener of this.#killListeners) listener();
    this.#killListeners.clear();
  }

  /** Returns a function that removes the listener. */
  onKill(listener: () => void): () => void {
    this.#killListeners.add(listener);
    return () => void this.#killListeners.delete(listener);
  }

  /** Node has left the asynchronous context when it reports an uncaught exception, so the error is caught here. */
  #wake(work: () => void): void {
    last.woken = this;
    try {
      this.run(work);
    } catch (error) {
      this.crash(error);
    }
  }

  /** Each held event gets its own turn, so that its promise callbacks run before the next one. */
  #releaseHeld(): void {
    this.scheduler.schedule(0, () => {
      const [first] = this.#held;
      if (first === undefined || this.isPaused) return;
      this.#held.delete(first[0]);
      this.#releaseHeld();
      this.#wake(first[1]);
    });
  }

  #sleep(delayMs: number, signal: AbortSignal | undefined): Promise<void> {
    if (signal === undefined) return new Promise((resolve) => void this.after(delayMs, resolve));
    return new Promise((resolve, reject) => {
      if (!this.isAlive) return;
      signal.throwIfAborted();
      const abort = (): void => {
        timer.cancel();
        if (this.isAlive) reject(signal.reason as Error);
      };
      const timer = this.after(delayMs, () => {
        signal.removeEventListener('abort', abort);
        resolve();
      });
      signal.addEventListener('abort', abort, { once: true });
    });
  }
}
