/** Runs the handler of a job or a stream. */
import type { Clock } from '../foundation/clock.ts';
import { type RunLimits, runGuarded } from '../foundation/guards/running-code.ts';
import { runOwnedBy, type StrayErrorOwner } from '../foundation/guards/stray-errors.ts';

export interface HandlerRun {
  readonly clock: Clock;
  /** As in `job "send-mail"`. */
  readonly name: string;
  /** They apply until the handler's first `await`. */
  readonly limits: RunLimits | undefined;
  /** Its signal aborts with `signal`, and at a stray error, because the handler may then still be running. */
  readonly handler: (signal: AbortSignal) => unknown;
  /** It must not have aborted yet. */
  readonly signal: AbortSignal;
  /** Receives the stray errors that arrive after the run has settled. */
  readonly onLateError: StrayErrorOwner;
}

/** Rejects if the handler does, and as soon as it causes an unhandled rejection or an uncaught exception. */
export async function runHandler(run: HandlerRun): Promise<void> {
  const { clock, name, limits, handler, signal, onLateError } = run;
  const abort = new AbortController();
  let fail: StrayErrorOwner = onLateError;
  const stray = new Promise<never>((_resolve, reject) => {
    fail = reject;
  });
  let isSettled = false;
  const owner: StrayErrorOwner = (error) => {
    if (isSettled) return onLateError(error);
    isSettled = true;
    fail(error);
    abort.abort(error);
  };
  owner.handler = name;
  // The signal's listeners are the handler's code too.
  signal.addEventListener('abort', () => runOwnedBy(owner, () => abort.abort(signal.reason)));
  const call = async (): Promise<void> => {
    await runOwnedBy(owner, () => runGuarded(name, () => handler(abort.signal), limits));
    // Node reports a rejection as unhandled only when the current turn ends.
    await clock.sleep(0);
  };
  try {
    await Promise.race([stray, call()]);
  } finally {
    isSettled = true;
  }
}
