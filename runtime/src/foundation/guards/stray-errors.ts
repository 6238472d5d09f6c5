/**
 * Keeps an unhandled rejection or an uncaught exception of a function or a handler from ending the process.
 *
 * Node passes an asynchronous context on to the promises and timers that code creates, and restores it when it reports
 * their errors. That context names the owner of a stray error. An error without an owner still ends the process.
 */
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { AssertionError } from '../assert.ts';
import { isOnlyInRuntime } from './call-site.ts';

/** Receives the stray errors of some application code, also after that code has returned. It must not throw. */
export interface StrayErrorOwner {
  (error: unknown): void;
  /** The name of the job or stream handler, if the code is one. */
  handler?: string;
}

export type Scope = <T>(code: () => T) => T;

const owners = new AsyncLocalStorage<StrayErrorOwner>();
const outsideRequests = AsyncLocalStorage.snapshot();

export function runOwnedBy<T>(owner: StrayErrorOwner, code: () => T): T {
  return owners.run(owner, code);
}

/** Returns the name of the job or stream handler that has caused the current callback. */
export function currentHandler(): string | undefined {
  return owners.getStore()?.handler;
}

/** Like `runOwnedBy`, but a run allocates nothing, and does not see the other asynchronous contexts of its caller. */
export function ownedScope(owner: StrayErrorOwner): Scope {
  const resource = outsideRequests(() => owners.run(owner, () => new AsyncResource('Tonearm')));
  return (code) => resource.runInAsyncScope(code);
}

/**
 * Passes an error to its owner, and returns false if it has none. It must be called from `uncaughtExceptionMonitor`, which
 * Node emits in the error's context, and before it looks for the listeners that keep the process alive.
 */
export function containStrayError(error: unknown): boolean {
  const owner = ownerOfError(error);
  if (owner === undefined) return false;
  process.once('uncaughtException', () => undefined);
  owner(error);
  return true;
}

/** Returns the owner of an uncaught error. It must be called in the error's context. */
export function ownerOfError(error: unknown): StrayErrorOwner | undefined {
  const owner = owners.getStore();
  return owner === undefined || isRuntimeBug(error) ? undefined : owner;
}

/** The runtime's background work inherits the context of a handler that happens to start it, as by opening a connection. */
function isRuntimeBug(error: unknown): boolean {
  if (error instanceof AssertionError) return true;
  const isMistake =
    error instanceof TypeError || error instanceof RangeError || error instanceof ReferenceError;
  return isMistake && isOnlyInRuntime(String(error.stack));
}
