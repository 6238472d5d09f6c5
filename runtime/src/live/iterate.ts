/** Presents a watch as an async iterable, for roles and for the TypeScript client. */
import type { ClusterError } from '../foundation/errors.ts';
import { encodeValue } from '../functions/core/function-values.ts';
import { decodeShaped } from '../net/core/msgpack/decode-shaped.ts';
import type { WatchOptions } from '../roles/api/function-client.ts';
import { checkWatchOptions } from './core/watch-rules.ts';
import type { Watch } from './watch.ts';

export interface WatchOwner {
  readonly open: (input: unknown, onUpdate: () => void) => Watch;
  /** Aborts when the role stops or the client is closed. */
  readonly signal: AbortSignal;
  readonly warn: (error: ClusterError) => void;
}

/** The watch opens when the loop starts, and closes when the loop ends or a signal aborts. */
export function iterateWatch(
  owner: WatchOwner,
  input: unknown,
  options: WatchOptions = {},
): AsyncIterable<unknown> {
  // A caller who passes a callback never starts a loop, and would not see an error from it.
  checkWatchOptions(options);
  return resultsOf(owner, copyOf(input), options);
}

/** The caller may change its object before the loop starts. An input that cannot be sent fails in the loop. */
function copyOf(input: unknown): unknown {
  try {
    return decodeShaped(encodeValue(input, 'input'));
  } catch {
    return input;
  }
}

async function* resultsOf(
  owner: WatchOwner,
  input: unknown,
  options: WatchOptions,
): AsyncGenerator<unknown, void> {
  const { onStale = owner.warn } = options;
  const signals = options.signal === undefined ? [owner.signal] : [owner.signal, options.signal];
  const isOver = (): boolean => signals.some(({ aborted }) => aborted);
  if (isOver()) return;
  let wake = (): void => undefined;
  const watch = owner.open(input, () => wake());
  // The loop may be suspended for good, so the watch is closed here and not only in `finally`.
  const stop = (): void => {
    watch.close();
    wake();
  };
  for (const signal of signals) signal.addEventListener('abort', stop);
  try {
    while (!isOver()) {
      const update = watch.take();
      if (update === undefined)
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      else if (update.kind === 'result') yield decodeShaped(update.result);
      else if (update.kind === 'stale') onStale(update.error);
      else throw update.error;
    }
  } finally {
    for (const signal of signals) signal.removeEventListener('abort', stop);
    watch.close();
  }
}
