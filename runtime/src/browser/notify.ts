/** Calls the application. An exception in its callback must not disturb the client's other watches and calls. */
export function notify(callback: () => void): void {
  try {
    callback();
  } catch (error) {
    throwUncaught(error);
  }
}

export function throwUncaught(error: unknown): void {
  queueMicrotask(() => {
    throw error;
  });
}
