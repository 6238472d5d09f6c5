/**
 * Fills Node's compile cache with the modules that every instance loads, so that instances that start together do not
 * each compile them. This is needed only while the cache is empty, as at the first start on a machine.
 */
import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { conditions, runtimeFile } from './node/pods/images.ts';

/**
 * Loads the runtime once in a child process, which fills the cache. The promise resolves even if that fails, because
 * the instances then compile the code themselves.
 */
export function warmUpInstances(): Promise<void> {
  const entry = fileURLToPath(import.meta.resolve('@tonearm/runtime'));
  // Loading the runtime does not start an instance, so the child exits once it is compiled. The launcher adds the V8
  // flags of an instance, without which the code would go to another cache.
  const args = [...conditions(), runtimeFile('launcher/main'), entry];
  const child = spawn(process.execPath, args, { stdio: 'ignore' });
  return new Promise((resolve) => {
    child.once('error', () => resolve());
    child.once('exit', () => resolve());
  });
}
