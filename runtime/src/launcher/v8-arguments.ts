/**
 * The V8 flags of the instance process, which must be set when it starts. A flag that the user sets takes precedence.
 */
import { availableParallelism } from 'node:os';

/** The maximum number of V8 helper threads. It equals Node's default, which does not depend on the number of cores. */
const HELPER_THREADS_MAX = 4;

/** Returns the V8 flags for the instance process, omitting any that the user has set in `own` or in `nodeOptions`. */
export function v8Arguments(
  own: readonly string[],
  nodeOptions: string | undefined,
  cores = availableParallelism(),
  isMemoryTight = false,
): readonly string[] {
  const given = [...own, nodeOptions].join(' ').replaceAll('_', '-');
  return [
    // The buffers of WAL batches count toward V8's threshold for a full garbage collection. With the defaults, that
    // would cause two full collections a second under load, which delays every request. So the old generation starts
    // larger and grows faster. Under a low memory limit both values are smaller, since frequent collections are better
    // than running out of memory.
    `--initial-old-space-size=${isMemoryTight ? 32 : 64}`,
    `--heap-growing-percent=${isMemoryTight ? 30 : 100}`,
    // By default V8 grows the young generation to 128 MB, which short-lived request objects do not need. It is capped
    // because a larger process slows failover. When a leader is killed, the kernel frees all of its memory first, and
    // only then reports the exit to the launcher, which releases the lease.
    `--max-semi-space-size=${isMemoryTight ? 2 : 8}`,
    // Pretenuring makes V8 allocate objects that it expects to live long directly in the old generation. It is off,
    // because the long-lived data, the rows, is stored outside the heap. V8 would apply it only to requests that are
    // waiting for a response, and those soon become garbage.
    '--no-allocation-site-pretenuring',
    // Failover code runs rarely, so V8 would discard its bytecode and have to recompile it during a failover, while all
    // writes are waiting.
    '--no-flush-bytecode',
    // V8's memory reducer makes an idle process run two full collections of 0.15 s each, 100 s after its previous
    // collection. Instances that started together would all pause at the same moment. The reducer is therefore off, and
    // the storage engine requests collections when it needs them.
    '--no-memory-reducer',
    // An unrolled loop can lose its check for interrupts, and the watchdog could then not stop it.
    '--no-turboshaft-loop-unrolling',
    // A minor collection takes about a millisecond. With few cores, waking a helper thread and waiting for it takes longer
    // than that saves.
    ...(cores <= 2 ? ['--no-parallel-scavenge'] : []),
    // The compiler and garbage collector threads leave one core to the event loop.
    `--v8-pool-size=${Math.max(1, Math.min(HELPER_THREADS_MAX, cores - 1))}`,
  ].filter((flag) => !given.includes(nameOf(flag)));
}

/** The defaults of those flags above on which compiled code depends. */
const DEFAULTS: Readonly<Record<string, string>> = {
  'initial-old-space-size': '--initial-old-space-size=0',
  'heap-growing-percent': '--heap-growing-percent=0',
  'allocation-site-pretenuring': '--allocation-site-pretenuring',
  'flush-bytecode': '--flush-bytecode',
  'turboshaft-loop-unrolling': '--turboshaft-loop-unrolling',
};

/** Maps each of the flags that makes V8 reject Node's own compiled code to the flag that undoes it. */
export function defaultsOf(flags: readonly string[]): ReadonlyMap<string, string> {
  return new Map(
    flags.flatMap((flag) => {
      const original = flag.startsWith('--') ? DEFAULTS[nameOf(flag)] : undefined;
      return original === undefined ? [] : [[flag, original]];
    }),
  );
}

function nameOf(flag: string): string {
  return flag.replace(/^--(no-)?|=.*$/g, '');
}
