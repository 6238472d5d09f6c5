/** Finds the sockets of processes in Linux's /proc. */
import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';

const LISTENING = '0A';

/** Returns the addresses on which the processes wait for connections or datagrams, in the hex notation of /proc/net. */
export function listeningAddresses(pids: ReadonlySet<number>): readonly string[] {
  const inodes = inodesOf(pids);
  const tables = ['tcp', 'tcp6', 'udp', 'udp6'].filter((name) => existsSync(`/proc/net/${name}`));
  return tables.flatMap((name) =>
    readFileSync(`/proc/net/${name}`, 'utf8')
      .split('\n')
      .map((line) => line.trim().split(/\s+/))
      .filter(
        (fields) =>
          inodes.has(fields[9] ?? '') && (fields[3] === LISTENING || name.startsWith('udp')),
      )
      .map((fields) => `${name} ${fields[1]}`),
  );
}

export function inodesOf(pids: ReadonlySet<number>): ReadonlySet<string> {
  const inodes = new Set<string>();
  for (const pid of pids) {
    for (const file of filesOf(pid)) {
      const inode = /^socket:\[(\d+)\]$/.exec(file)?.[1];
      if (inode !== undefined) inodes.add(inode);
    }
  }
  return inodes;
}

function filesOf(pid: number): readonly string[] {
  const folder = `/proc/${pid}/fd`;
  try {
    return readdirSync(folder).flatMap((name) => {
      try {
        return [readlinkSync(`${folder}/${name}`)];
      } catch {
        return []; // The file descriptor was closed in the meantime.
      }
    });
  } catch {
    return []; // The process has exited.
  }
}
