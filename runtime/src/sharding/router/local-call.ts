/** A router's call to its own instance. While it may be waiting in the queue, crud's fast path must not overtake it. */
import type { Completion } from '../../foundation/async/completion.ts';
import type { CallsInFlight } from './core/calls-in-flight.ts';

export class LocalCall implements Completion<unknown> {
  readonly #inFlight: CallsInFlight;
  readonly #bucketId: number;
  readonly #done: Completion<unknown>;
  #state: 'started' | 'counted' | 'ended' = 'started';

  constructor(inFlight: CallsInFlight, bucketId: number, done: Completion<unknown>) {
    this.#inFlight = inFlight;
    this.#bucketId = bucketId;
    this.#done = done;
  }

  /** Counts the call as queued until it ends. */
  mayWait(): void {
    if (this.#state !== 'started') return;
    this.#state = 'counted';
    this.#inFlight.queued.add(this.#bucketId, 1);
  }

  resolve(value: unknown): void {
    this.#end();
    this.#done.resolve(value);
  }

  reject(error: unknown): void {
    this.#end();
    this.#done.reject(error);
  }

  #end(): void {
    if (this.#state === 'counted') this.#inFlight.queued.add(this.#bucketId, -1);
    this.#state = 'ended';
  }
}
