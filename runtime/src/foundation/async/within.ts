import type { Clock } from '../clock.ts';

/** Resolves to true if `work` resolves within `limitMs`, and to false on a timeout. Rejects if `work` rejects first. */
export async function within(
  clock: Clock,
  limitMs: number,
  work: Promise<unknown>,
): Promise<boolean> {
  const ended = new AbortController();
  const late = clock.sleep(limitMs, ended.signal).then(
    () => false,
    () => true,
  );
  try {
    return await Promise.race([work.then(() => true), late]);
  } finally {
    ended.abort('the work has ended');
  }
}
