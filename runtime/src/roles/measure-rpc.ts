import type { Clock } from '../foundation/clock.ts';
import type { RoleFunction } from './api/define-role.ts';
import type { FunctionCounters } from './function-stats.ts';

/** Wraps an `rpc` function so that its runs are counted. The duration includes what the function waits for. */
export function measureRpc(
  call: RoleFunction,
  counters: FunctionCounters | undefined,
  clock: Clock,
): RoleFunction {
  if (counters === undefined) return call;
  return (context, ...args) => {
    const startedMs = clock.monotonicMs();
    const returned = (result: unknown): unknown => {
      counters.returned(clock.monotonicMs() - startedMs, 0);
      return result;
    };
    const threw = (error: unknown): never => {
      counters.threw(clock.monotonicMs() - startedMs, 0, error);
      throw error;
    };
    let given: unknown;
    try {
      given = call(context, ...args);
    } catch (error) {
      return threw(error);
    }
    return given instanceof Promise ? given.then(returned, threw) : returned(given);
  };
}
