/** The instance process's connection to its launcher. */
import type { LauncherConnection } from '../held.ts';

/** Returns undefined if this process was not started by a launcher. */
export function connectToLauncher(): LauncherConnection | undefined {
  if (process.env['TONEARM_LAUNCHER'] === undefined || process.send === undefined) return undefined;
  // The IPC channel to the launcher must not keep an otherwise finished process alive.
  process.channel?.unref();
  return {
    report: (held) => {
      // A send error is ignored, because `onGone` reports a launcher that is gone.
      if (process.connected) process.send?.(held, undefined, {}, () => undefined);
    },
    onGone: (listener) => {
      if (process.connected) process.once('disconnect', listener);
      else listener();
    },
  };
}
