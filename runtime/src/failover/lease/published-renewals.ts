/**
 * Tracks the state of a lease renewal worker from the updates that the worker publishes. The worker runs either in
 * another thread or as a task on this thread's event loop.
 */

import type { Position } from '../../contract/instance-status.ts';
import { assert } from '../../foundation/assert.ts';
import type {
  RenewalEnd,
  RenewalState,
  RenewalTask,
  RunningRenewals,
  StartedRenewals,
} from './lease-renewals.ts';
import type { RenewalNews } from './renewal-loop.ts';

export abstract class PublishedRenewals implements StartedRenewals, RunningRenewals {
  #isReady = false;
  #state: RenewalState | undefined;
  #end: RenewalEnd | undefined;
  #onNews: (() => void) | undefined;
  #isTelling = false;

  get isReady(): boolean {
    this.catchUp();
    return this.#isReady;
  }

  get state(): RenewalState {
    this.catchUp();
    assert(this.#state !== undefined, 'lease renewals must have a state once they have started');
    return this.#state;
  }

  get end(): RenewalEnd | undefined {
    this.catchUp();
    return this.#end;
  }

  begin(task: RenewalTask, onNews: () => void): RunningRenewals {
    this.#state = task.state;
    this.#onNews = onNews;
    this.permit(task.permittedUntilMs, task.acknowledged);
    this.give(task);
    return this;
  }

  abstract permit(untilMs: number, acknowledged?: Position): void;
  abstract stop(): Promise<void>;
  protected abstract give(task: RenewalTask): void;
  /** Receives the updates that were published but have not been delivered yet. */
  protected abstract catchUp(): void;

  protected receive(news: RenewalNews): void {
    if (news.kind === 'ready') this.#isReady = true;
    else if (news.kind === 'state') this.#state = news.state;
    else this.#end ??= news.end;
    this.#tell();
  }

  /**
   * Notifies the listener in a microtask instead of at once, because this method may be running inside a getter that
   * the listener itself has called.
   */
  #tell(): void {
    if (this.#isTelling) return;
    this.#isTelling = true;
    void Promise.resolve().then(() => {
      this.#isTelling = false;
      this.#onNews?.();
    });
  }
}
