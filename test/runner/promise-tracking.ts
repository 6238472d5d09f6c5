/**
 * `node:test` follows every promise with an async hook, to learn which test declares another one or throws an uncaught
 * error. That multiplies the cost of a promise, so a worker ends it once all tests are declared. An
 * uncaught error still fails the run, but is not attributed to a test. A running test must use `t.after` and `t.test`.
 */
import { type AsyncHook, createHook } from 'node:async_hooks';
import { mock } from 'node:test';

/** Calls `start`, and returns its result together with a function that disables the async hooks that it has enabled. */
export function withTrackingSwitch<T>(start: () => T): readonly [result: T, stop: () => void] {
  const enable = mock.method(Object.getPrototypeOf(createHook({})) as AsyncHook, 'enable');
  const result = start();
  const hooks = enable.mock.calls.map((call) => call.this as AsyncHook);
  enable.mock.restore();
  return [result, () => hooks.forEach((hook) => void hook.disable())];
}
