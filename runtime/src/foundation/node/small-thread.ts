import { setFlagsFromString } from 'node:v8';
import { Worker, type WorkerOptions } from 'node:worker_threads';

/** The memory limits of a thread, which are several times what an etcd client and its messages need. */
const RESOURCE_LIMITS = { maxOldGenerationSizeMb: 64, maxYoungGenerationSizeMb: 2, stackSizeMb: 1 };

/**
 * Starts a thread with a small heap. The process's `--max-semi-space-size` flag is cleared meanwhile, because it
 * would override the thread's limits and cost 12 MB more.
 */
export function startSmallThread(program: string | URL, options: WorkerOptions): Worker {
  const given = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ').replaceAll('_', '-');
  const flag = given.match(/--max-semi-space-size=\d+/g)?.at(-1);
  if (flag !== undefined) setFlagsFromString('--max-semi-space-size=0');
  const worker = new Worker(program, { ...options, resourceLimits: RESOURCE_LIMITS });
  // V8 reads `--max-semi-space-size` when a thread starts. Once this thread has started, the flag is restored, so that
  // it still applies to the application's own threads.
  if (flag !== undefined) worker.once('online', () => setFlagsFromString(flag));
  return worker;
}
