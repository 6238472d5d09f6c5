/** Reaches Unix sockets whose paths are too long for a socket address. */
import { closeSync, mkdtempSync, openSync, rmdirSync, symlinkSync, unlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

/** Unix sockets have short paths: 103 bytes on macOS, 107 on Linux. */
const LONGEST_SOCKET_PATH = 100;

export interface ShortPath extends Disposable {
  readonly folder: string;
}

/**
 * Returns a path to `folder` that is short enough to address the socket `name` in it. If the real path is too long, the
 * result is a temporary alias, which works until it is disposed.
 */
export function shortPathTo(folder: string, name: string, platform = process.platform): ShortPath {
  const fits = (...parts: readonly string[]): boolean =>
    Buffer.byteLength(path.join(...parts, name)) <= LONGEST_SOCKET_PATH;
  if (fits(folder)) return { folder, [Symbol.dispose]: () => undefined };
  // On Linux, the folder is reached through `/proc/self/fd`. Unlike a symlink, that needs no writable temporary
  // directory, which a container may lack.
  if (platform === 'linux') {
    const descriptor = openSync(folder, 'r');
    return { folder: `/proc/self/fd/${descriptor}`, [Symbol.dispose]: () => closeSync(descriptor) };
  }
  const base = fits(tmpdir(), 'tonearm-XXXXXX', 'd') ? tmpdir() : '/tmp';
  const parent = mkdtempSync(path.join(base, 'tonearm-'));
  const link = path.join(parent, 'd');
  symlinkSync(folder, link);
  return {
    folder: link,
    [Symbol.dispose]() {
      unlinkSync(link);
      rmdirSync(parent);
    },
  };
}
