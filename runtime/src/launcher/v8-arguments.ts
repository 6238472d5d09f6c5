/** How V8 is set up in the data process, which is read when a process starts. What the user says goes before. */
import { availableParallelism } from 'node:os';

/** What Node takes on any machine. */
const HELPER_THREADS_MAX = 4;

/** Arguments for Node, beside those that this process has. */
export function v8Arguments(
  own: readonly string[],
  nodeOptions: string | undefined,
  cores = availableParallelism(),
  isMemoryTight = false,
): readonly string[] {
  const given = [...own, nodeOptions].join(' ').replaceAll('_', '-');
  return [
    // Batches of the log are memory that V8 counts as its own, beside a small heap. From its defaults it would look
    // through all of the heap twice a second under load, and every request would wait for that.
    // Under a low memory limit that is the smaller evil.
    `--initial-old-space-size=${isMemoryTight ? 32 : 64}`,
    `--heap-growing-percent=${isMemoryTight ? 30 : 100}`,
    // What a request makes is garbage at once. V8 would let it fill up to 128 MB, and keep them: the kernel has to take
    // all memory of a killed leader apart before its launcher hears of the death.
    `--max-semi-space-size=${isMemoryTight ? 2 : 8}`,
    // Rows are outside of the heap. What V8 would take for long-lived are requests that wait for an answer.
    '--no-allocation-site-pretenuring',
    // What a change of leader needs runs seldom, and would be compiled again while all writes wait.
    '--no-flush-bytecode',
    // Else a process that has little to do collects all of its heap twice, 100 s after the last time and so at the same
    // moment as all that started with it: each takes 0.15 s of a processor. The engine says when one is worth it.
    '--no-memory-reducer',
    // Compiling and collecting leave a core to the main loop.
    `--v8-pool-size=${Math.max(1, Math.min(HELPER_THREADS_MAX, cores - 1))}`,
  ].filter((flag) => !given.includes(nameOf(flag)));
}

function nameOf(flag: string): string {
  return flag.replace(/^--(no-)?|=.*$/g, '');
}
