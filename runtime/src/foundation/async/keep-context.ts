import { AsyncResource } from 'node:async_hooks';

/** Returns a function that runs `work` in the current asynchronous context, so that it keeps its trace. */
export function keepContext<T>(work: () => T): () => T {
  // `AsyncResource.bind` does the same, but defines properties on each function, which is slow.
  const resource = new AsyncResource('TonearmDeferred');
  return () => resource.runInAsyncScope(work);
}
