/**
 * Gives an instance a compile cache in its data directory, so that only its first start compiles all of its code.
 *
 * An image cannot bring the cache along: compiled code is valid only for the CPU features and the V8 flags that it was
 * compiled with, and the flags depend on the memory limit. Node checks each entry against its source and a checksum, and
 * compiles the file again if either differs.
 */
import { lstatSync, mkdirSync, readdirSync, rmSync, statfsSync } from 'node:fs';
import path from 'node:path';

const FOLDER = 'compile-cache';
/** Node never removes the entries of earlier code, so a larger cache is emptied. One release needs about 5 MiB. */
export const CACHE_BYTES_MAX = 32 * 1024 ** 2;
/** With less free space than this, the cache is removed, so that it never takes the room that the data needs. */
const FREE_BYTES_MIN = 256 * 1024 ** 2;

/** Returns the variables to add to the instance's environment. They are none if the user has made another choice. */
export function compileCacheVariables(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const { TONEARM_WORKDIR: workdir = '' } = env;
  const isDecided = ['NODE_COMPILE_CACHE', 'NODE_DISABLE_COMPILE_CACHE', 'NODE_V8_COVERAGE'].some(
    (name) => env[name] !== undefined,
  );
  if (isDecided || !path.isAbsolute(workdir)) return {};
  const folder = path.join(workdir, FOLDER);
  try {
    return prepare(folder) ? { NODE_COMPILE_CACHE: folder } : {};
  } catch {
    // The instance starts without a cache, and reports a data directory that it cannot use itself.
    return {};
  }
}

function prepare(folder: string): boolean {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const own = lstatSync(folder);
  // Cached code is executed, so it must not come from another user. Kubernetes lets the pod's group write to a volume.
  if (!own.isDirectory() || own.uid !== process.getuid?.() || (own.mode & 0o002) !== 0)
    return false;
  const { bavail, bsize } = statfsSync(folder);
  const hasRoom = bavail * bsize >= FREE_BYTES_MIN;
  if (!hasRoom || sizeOf(folder) > CACHE_BYTES_MAX) {
    for (const name of readdirSync(folder)) rmSync(path.join(folder, name), { recursive: true });
  }
  return hasRoom;
}

function sizeOf(folder: string): number {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((name) => lstatSync(path.join(folder, name)).size)
    .reduce((sum, size) => sum + size, 0);
}
