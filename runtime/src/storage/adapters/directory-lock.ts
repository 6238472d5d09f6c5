/**
 * Prevents two processes from using the same working directory.
 *
 * Each process first listens on its own Unix socket in the directory (called its *flag*), and only then looks for the
 * sockets of other processes. If one of those accepts a connection, the process gives up. Of two processes that start
 * together, the one that looks last is sure to find the other's socket, so they cannot both get the lock.
 *
 * The kernel closes a socket when its process dies for any reason, and keeps it open while the process is suspended. A
 * socket file without a listener is stale, and is deleted.
 */
import { randomUUID } from 'node:crypto';
import { readdirSync, realpathSync, rmSync } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import path from 'node:path';
import { requireUnix } from '../../foundation/node/platform.ts';
import { shortPathTo } from '../../foundation/node/socket-path.ts';

const FLAG = /^\.lock-[0-9a-f]{8}$/;

export class DirectoryLockedError extends Error {
  override readonly name = 'DirectoryLockedError';
}

export interface DirectoryLock {
  release(): Promise<void>;
}

/** Rejects with `DirectoryLockedError` if a running process holds the directory. */
export async function lockDirectory(
  folder: string,
  platform: NodeJS.Platform = process.platform,
): Promise<DirectoryLock> {
  requireUnix(platform);
  const real = realpathSync(folder);
  const own = `.lock-${randomUUID().slice(0, 8)}`;
  using short = shortPathTo(real, own, platform);
  const server = await raise(path.join(short.folder, own), real);
  const release = async (): Promise<void> => {
    await new Promise<void>((resolve) => server.close(() => resolve()));
    // Node deletes a closed socket's file through the path that it was bound to. That may have been a temporary short
    // path, used to fit the length limit of socket paths, which is gone by now. So the file is also deleted here.
    rmSync(path.join(real, own), { force: true });
  };
  try {
    const names = readdirSync(real).filter((name) => FLAG.test(name));
    if (!names.includes(own)) {
      throw new DirectoryLockedError(`Another process is starting in ${real}; try again.`);
    }
    for (const name of names) {
      if (name === own) continue;
      if (await alive(path.join(short.folder, name))) {
        throw new DirectoryLockedError(
          `Another process is using ${real}. Stop it first, or give this instance another directory.`,
        );
      }
      rmSync(path.join(real, name), { force: true });
    }
  } catch (error) {
    await release();
    throw error;
  }
  return { release };
}

function raise(address: string, folder: string): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', (cause) =>
      reject(
        new Error(
          `${folder} cannot be locked: ${cause.message}. It must be on a file system that has Unix sockets.`,
          { cause },
        ),
      ),
    );
    server.listen(address, () => {
      server.unref();
      resolve(server);
    });
  });
}

function alive(address: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(address);
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', (error: NodeJS.ErrnoException) => {
      // Any other error, such as a full backlog, does not prove that the owner of the socket is dead.
      resolve(error.code !== 'ECONNREFUSED' && error.code !== 'ENOENT');
    });
  });
}
