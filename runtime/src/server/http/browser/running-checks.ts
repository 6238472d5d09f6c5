/**
 * Lets the attempts of one call share a run of `allow`. A page repeats a slow mutation that keeps others waiting, and the
 * repeat would otherwise ask the application again.
 */
import { isDeepStrictEqual } from 'node:util';
import { within } from '../../../foundation/async/within.ts';
import type { Clock } from '../../../foundation/clock.ts';
import { CLIENT_SLACK_MS } from '../../../functions/core/attempt-times.ts';

interface Running {
  readonly subject: unknown;
  readonly answer: Promise<unknown>;
  readonly isInTime: Promise<boolean>;
}

export class RunningChecks {
  readonly #clock: Clock;
  readonly #byCall = new Map<string, Running>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A browser chooses `callId`, so `subject` must have everything on which the answer depends. */
  async ask(callId: string, subject: unknown, check: () => unknown): Promise<unknown> {
    const running = this.#byCall.get(callId);
    if (running && isDeepStrictEqual(running.subject, subject) && (await running.isInTime))
      return running.answer;
    const answer = check();
    if (answer instanceof Promise) {
      // By then the first attempt has expired, and its check may hang for good.
      const isInTime = within(this.#clock, CLIENT_SLACK_MS, answer).catch(() => true);
      this.#byCall.set(callId, { subject, answer, isInTime });
      void isInTime.then(() => this.#byCall.delete(callId));
    }
    return answer;
  }
}
