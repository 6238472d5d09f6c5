import { randomInt } from 'node:crypto';
import { createServer, type Server } from 'node:net';

/** Above 10080, the highest port that `fetch` and browsers refuse to call ("bad port"). */
const LOWEST = 10_081;
/** Below those that systems give to outgoing connections: one of these may take a port that is free now. */
const HIGHEST = 32_000;

/** One after the other: a port that was given may be free for long, as that of an instance until it has joined. */
let next = randomInt(HIGHEST - LOWEST);

/** Ports on loopback that nothing listens on now. */
export async function freePorts(count: number): Promise<number[]> {
  const held = new Map<number, Server>();
  while (held.size < count) {
    const port = LOWEST + (next++ % (HIGHEST - LOWEST));
    const server = await listenOn(port);
    if (server !== undefined) held.set(port, server);
  }
  for (const server of held.values()) await new Promise((resolve) => server.close(resolve));
  return [...held.keys()];
}

/** Undefined when the port is taken. */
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
