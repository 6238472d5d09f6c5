/** Calls `work` after the current event loop tick, including its promise callbacks, has finished. */
export function afterTick(work: () => void): void {
  setImmediate(work);
}

/** Resolves once no promise callback is left to run, without a turn of the event loop. */
export async function afterPromises(): Promise<void> {
  // Node runs a `nextTick` callback after all promise callbacks only if one of them has scheduled it.
  await Promise.resolve();
  await new Promise<void>((resolve) => process.nextTick(resolve));
}
