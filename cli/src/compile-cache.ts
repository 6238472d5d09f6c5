/**
 * Keeps compiled code in Node's compile cache. Otherwise each command, and each process of a cluster, would compile the
 * same files again, which would take much of its startup time.
 */
import { readdirSync } from 'node:fs';
import { enableCompileCache, getCompileCacheDir } from 'node:module';
import { homedir } from 'node:os';
import path from 'node:path';

export interface CompileCache {
  /** True if no instance has left compiled code for this Node version yet. */
  readonly isEmpty: boolean;
}

/** Enables the cache for the modules that this process loads from now on, and returns its folder if it has one. */
export function useCompileCache(environment: NodeJS.ProcessEnv): string | undefined {
  // The cache is off while test coverage is measured, because cached code reports source positions less exactly.
  if (environment['NODE_V8_COVERAGE'] !== undefined) return undefined;
  const directory = environment['NODE_COMPILE_CACHE'] ?? defaultDirectory(environment);
  if (directory !== undefined) enableCompileCache(directory);
  return directory;
}

/** Enables the cache for this process, and for those that it starts with `environment`. */
export function shareCompileCache(environment: NodeJS.ProcessEnv): CompileCache {
  const directory = useCompileCache(environment);
  if (directory === undefined) return { isEmpty: false };
  environment['NODE_COMPILE_CACHE'] = directory;
  // Node uses one subfolder for each version and set of V8 flags, and an instance has flags of its own. `own` is
  // undefined if Node could not create a subfolder, and then there is no cache to warm up.
  const own = getCompileCacheDir();
  if (own === undefined) return { isEmpty: false };
  const isOther = (name: string): boolean =>
    name.startsWith(`${process.version}-`) && name !== path.basename(own);
  return { isEmpty: !readdirSync(path.dirname(own)).some(isOther) };
}

/** Cached code is executed, so other users must not be able to write it. It is therefore in the user's own folder. */
function defaultDirectory(environment: NodeJS.ProcessEnv): string | undefined {
  try {
    const caches = environment['XDG_CACHE_HOME'] ?? path.join(homedir(), '.cache');
    return path.isAbsolute(caches) ? path.join(caches, 'tonearm', 'compiled') : undefined;
  } catch {
    // The user of a container may have no home folder.
    return undefined;
  }
}
