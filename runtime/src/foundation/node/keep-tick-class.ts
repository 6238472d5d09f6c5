import { executionAsyncResource } from 'node:async_hooks';

const kept: object[] = [];

/**
 * Keeps `process.nextTick` fast, which Node calls several times for each HTTP request.
 *
 * It builds an object with computed keys. If a full garbage collection finds no such object alive, V8 forgets their
 * hidden class, and from then on builds each through its runtime, about seven times as slowly. So one is kept for good.
 */
export function keepTickClass(): void {
  if (kept.length === 0) process.nextTick(() => kept.push(executionAsyncResource()));
}
