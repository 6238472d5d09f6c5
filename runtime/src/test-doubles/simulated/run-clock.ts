/** Runs a simulated clock until something happens. A wait that never ends fails, and says what it waited for. */
import type { SimulatedClock } from '../../testing/simulated-clock.ts';

const STEPS_MAX = 300_000;

/** Advances the clock by `stepMs` at a time, or from timer to timer if that is not given. */
export async function runUntil(
  clock: SimulatedClock,
  what: string,
  isDone: () => boolean,
  stepMs?: number,
): Promise<void> {
  const startedMs = clock.monotonicMs();
  for (let steps = 0; !isDone(); steps++) {
    if (steps === STEPS_MAX)
      throw new Error(`not within ${clock.monotonicMs() - startedMs} simulated ms: ${what}`);
    await (stepMs === undefined ? clock.next() : clock.advance(stepMs));
  }
}

/** Runs the clock until `work` settles, and returns its outcome. */
export async function runUntilSettled<T>(
  clock: SimulatedClock,
  what: string,
  work: Promise<T>,
  stepMs?: number,
): Promise<T> {
  let isSettled = false;
  const end = (): void => {
    isSettled = true;
  };
  work.then(end, end);
  await runUntil(clock, `the end of ${what}`, () => isSettled, stepMs);
  return work;
}
