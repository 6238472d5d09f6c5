import { randomInt } from 'node:crypto';
import { createServer, type Server } from 'node:net';

/** The range starts above 10080, the highest port that `fetch` and browsers block as a "bad port". */
const LOWEST = 10_081;
const BLOCK_SIZE = 32;
/** The range ends below the ports of `tonearm up`, and below the ephemeral ports of outgoing connections. */
const PORT_COUNT = 340 * BLOCK_SIZE;
/** A process keeps only its newest blocks, so that a long run leaves some to others. */
const BLOCKS_MAX = 4;

/**
 * The next port to try, as an offset from `LOWEST`. An instance may leave its port unbound until it has joined the
 * cluster, so a port that was already handed out can still look free. Counting upward avoids handing it out again.
 */
let next = BLOCK_SIZE * randomInt(PORT_COUNT / BLOCK_SIZE);
/** A process reserves a block of ports against other test processes by listening on the block's first port. */
const reservations = new Map<number, Promise<Server | undefined>>();

/** Finds loopback ports that nothing is listening on, and that no other test process has reserved. */
export async function freePorts(count: number): Promise<number[]> {
  const held = new Map<number, Server>();
  while (held.size < count) {
    const offset = next++ % PORT_COUNT;
    if ((await reserve(LOWEST + offset - (offset % BLOCK_SIZE))) === undefined) continue;
    const server = await listenOn(LOWEST + offset);
    if (server !== undefined) held.set(LOWEST + offset, server);
  }
  for (const server of held.values()) await new Promise((resolve) => server.close(resolve));
  return [...held.keys()];
}

/** Resolves with undefined if another process has the block. */
async function reserve(firstPort: number): Promise<Server | undefined> {
  const reserved = reservations.get(firstPort) ?? listenOn(firstPort).then((one) => one?.unref());
  reservations.set(firstPort, reserved);
  for (const [port, old] of [...reservations].slice(0, -BLOCKS_MAX)) {
    reservations.delete(port);
    (await old)?.close();
  }
  return reserved;
}

/** Resolves with undefined if the port is in use. */
async function listenOn(port: number): Promise<Server | undefined> {
  const server = createServer();
  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(undefined);
      else reject(error);
    });
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}
