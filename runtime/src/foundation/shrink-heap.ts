import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/**
 * Gives back the memory that loading modules has left behind, which an idle process would keep for ever. It stops the
 * process for about a tenth of a second, so call it before the process serves anybody.
 */
export function shrinkHeap(): void {
  // The flag gives `gc` to new contexts only.
  if (globalThis.gc === undefined) setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as NodeJS.GCFunction;
  // Back, because the compile cache is valid only for the flags that it was made with.
  if (globalThis.gc === undefined) setFlagsFromString('--no-expose-gc');
  collect({ type: 'major', flavor: 'last-resort' });
}
