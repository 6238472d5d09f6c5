/** A router's first crud call waits for the definitions of the spaces. The later calls of its connection must not overtake it. */
import { afterPromises } from '../../foundation/async/after-tick.ts';
import { within } from '../../foundation/async/within.ts';
import type { Clock } from '../../foundation/clock.ts';
import type { CallFunction } from './iproto-context.ts';

/** The wait is short, because it adds to the timeouts of the calls, and some of them need no storage. */
const WAIT_MS_MAX = 500;

export function behindFirstCrudCall(
  firstLoad: () => Promise<void> | undefined,
  clock: Clock,
  next: CallFunction,
): CallFunction {
  // The calls of one connection share their signal.
  const waits = new WeakMap<AbortSignal, Promise<void>>();
  const waitFor = async (load: Promise<void>, connection: AbortSignal): Promise<void> => {
    // The first call reports a failure of the load.
    await within(clock, WAIT_MS_MAX, load).catch(() => undefined);
    await afterPromises();
    waits.delete(connection);
  };
  return (name, args, caller) => {
    const wait = waits.get(caller.signal);
    if (wait !== undefined) return wait.then(() => next(name, args, caller));
    const reply = next(name, args, caller);
    const load = name.startsWith('crud.') ? firstLoad() : undefined;
    if (load !== undefined) waits.set(caller.signal, waitFor(load, caller.signal));
    return reply;
  };
}
