/** A router's first crud call waits for the definitions of the spaces. The later calls of its connection must not overtake it. */
import { afterPromises } from '../../foundation/async/after-tick.ts';
import { type Completion, completeWith, promised } from '../../foundation/async/completion.ts';
import { within } from '../../foundation/async/within.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { Procedure, ProcedureOf } from './procedures.ts';

/** The wait is short, because it adds to the timeouts of the calls, and some of them need no storage. */
const WAIT_MS_MAX = 500;

export function behindFirstCrudCall(
  firstLoad: () => Promise<void> | undefined,
  clock: Clock,
  procedureOf: ProcedureOf,
): ProcedureOf {
  // The calls of one connection share their signal.
  const waits = new Map<AbortSignal, Promise<void>>();
  const waitFor = async (load: Promise<void>, connection: AbortSignal): Promise<void> => {
    // The first call reports a failure of the load.
    await within(clock, WAIT_MS_MAX, load).catch(() => undefined);
    await afterPromises();
    waits.delete(connection);
  };
  return (name) => {
    const inner = procedureOf(name);
    const isCrud = name.startsWith('crud.');
    const start: Procedure['start'] = (args, caller, done) => {
      const wait = waits.size === 0 ? undefined : waits.get(caller.signal);
      // A hot reload may replace the function during the wait.
      if (wait !== undefined)
        return startAfter(wait, (own) => procedureOf(name).start(args, caller, own), done);
      inner.start(args, caller, done);
      const load = isCrud ? firstLoad() : undefined;
      if (load !== undefined) waits.set(caller.signal, waitFor(load, caller.signal));
    };
    return { ...inner, start };
  };
}

function startAfter(
  wait: Promise<void>,
  start: (done: Completion<unknown>) => void,
  done: Completion<unknown>,
): void {
  completeWith(
    wait.then(() => promised(start)),
    done,
  );
}
