/**
 * The memory in which the main thread tells the watchdog thread what it is running, and the critical sections in which
 * the watchdog must not stop it.
 *
 * A stop ends JavaScript at any instruction and runs no `finally` block, so it would leave an index half changed. The
 * watchdog therefore first announces a stop in `condemned`, and acts only once `depth` is 0. The main thread raises
 * `depth` before it reads `condemned`, and waits for the stop instead of entering a critical section.
 */

/** The positions in `watchWords`. */
export const WORD = {
  /** The id of the innermost run, or 0. */
  run: 0,
  /** The id of the outermost run, or 0. */
  root: 1,
  /** The position of the run's name in the table of names. */
  name: 2,
  /** The run's time limit, or 0 if the run cannot be stopped. */
  limitMs: 3,
  limitKib: 4,
  fingerprint: 5,
  /** The number of critical sections that the run has entered and not left. */
  depth: 6,
  /** The id of the run that the watchdog is about to stop, or 0. */
  condemned: 7,
  /** The position in `STOP_REASONS` of the reason for that stop. */
  reason: 8,
  /** It is 1 while the watchdog is idle and needs to be woken for a run. */
  asleep: 9,
  /** A timer of the main thread increments it. */
  heartbeat: 10,
  /** It is 1 once the watchdog can stop runs. */
  armed: 11,
  /** It is 1 if the call stack has overflowed in the middle of a write. */
  torn: 12,
  /** It is 1 when the process exits within a run, and 2 once the watchdog has reported that. */
  exiting: 13,
  /** The position of the name of the handler that blocks the event loop after an `await`, or 0. */
  handler: 14,
  /** The CPU time of that stall after which the process is ended, or 0 for never. */
  handlerEndMs: 15,
  /** The id of the outermost run if the watchdog finds it starved of CPU, and will stop it to save the lease. */
  starved: 16,
  /** The watchdog sets it to 1 at each tick, so that the next run updates `stopTimes`. */
  timesAreOld: 17,
} as const;

export const STOP_REASONS = ['timeMs', 'memoryBytes', 'process', 'starved'] as const;

export const watchWords: Int32Array<SharedArrayBuffer> = new Int32Array(new SharedArrayBuffer(72));

/** The positions in `stopTimes`. */
export const TIME = {
  /** A starved run is stopped between these two times, to save the lease. */
  from: 0,
  until: 1,
  /** A starved run is also stopped after this time, when its caller gives up. */
  caller: 2,
} as const;

/** The times are milliseconds of `process.hrtime`, which all threads share. They change only between runs. */
export const stopTimes: Float64Array<SharedArrayBuffer> = new Float64Array(
  new SharedArrayBuffer(24),
).fill(Infinity);

/** Returns whether the watchdog will stop the current run to save the lease. Any thread may ask. */
export function isRunStarved(words: Int32Array): boolean {
  const root = Atomics.load(words, WORD.root);
  return root !== 0 && root === Atomics.load(words, WORD.starved);
}

/** The watchdog normally acts within milliseconds. This timeout matters only if its thread has died. */
const STOP_WAIT_MS = 10_000;

/** Blocks until the run is stopped, if the watchdog has announced that. It returns if the watchdog relents. */
export function awaitStop(run: number): void {
  if (run !== 0 && Atomics.load(watchWords, WORD.condemned) === run)
    Atomics.wait(watchWords, WORD.condemned, run, STOP_WAIT_MS);
}

function enterCritical(): void {
  const depth = watchWords[WORD.depth] as number;
  watchWords[WORD.depth] = depth + 1;
  if (depth !== 0 || watchWords[WORD.condemned] === 0) return;
  watchWords[WORD.depth] = 0;
  awaitStop(watchWords[WORD.run] as number);
  watchWords[WORD.depth] = 1;
}

type Method = (this: unknown, ...args: unknown[]) => unknown;

/** Makes the synchronous part of each named method a critical section. */
export function markCritical(methods: object, names: readonly string[], isWrite = false): void {
  const table = methods as Record<string, Method>;
  for (const name of names) {
    const method = table[name] as Method;
    table[name] = function critical(...args) {
      enterCritical();
      try {
        return method.apply(this, args);
      } catch (error) {
        // The stack may have no room for a call, so neither this block nor the next makes one.
        if (isWrite && (error as Error | undefined)?.message === 'Maximum call stack size exceeded')
          watchWords[WORD.torn] = 1;
        throw error;
      } finally {
        watchWords[WORD.depth] = (watchWords[WORD.depth] as number) - 1;
      }
    };
  }
}
