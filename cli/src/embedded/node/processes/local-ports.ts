/**
 * Allocates ports on 127.0.0.1 for `tonearm up`. Each port has a named owner, such as the HTTP server of one pod.
 *
 * Instances write their addresses into the cluster config, so an owner should keep its port, even across restarts. It
 * does so as long as that port is free. If the port is in use, `claim` picks a new one, and `claimForLife` fails.
 *
 * The ports of a stopped cluster look free, so a cluster in another state directory could take them. To make that
 * unlikely, each state directory starts its search for a free port at a different number. The ports of a starting
 * instance look free too, so a running cluster reserves the blocks that its ports are in.
 */
import { createHash } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

/**
 * The range of ports to allocate from. It is below the system's ephemeral ports, so that an outgoing connection never
 * occupies an allocated port.
 */
const FIRST_PORT = 21_000;
const LAST_PORT = 29_999;
const PORT_COUNT = LAST_PORT - FIRST_PORT + 1;
/** A block of ports is reserved by binding a UDP port above the range, which the system frees even after a crash. */
const BLOCK_SIZE = 25;
/** How long to wait for a port to become free, because a process of an earlier run may still be exiting. */
const LEFTOVER_MS = 3_000;
const POLL_MS = 50;

export class PortInUseError extends Error {
  readonly port: number;

  constructor(port: number) {
    super(`port ${port} of 127.0.0.1 is in use`);
    this.name = 'PortInUseError';
    this.port = port;
  }
}

export class LocalPorts {
  readonly #file: string;
  /** Where the search for a new port begins. */
  readonly #first: number;
  readonly #byOwner: Map<string, number>;
  readonly #reservations = new Map<number, Socket>();
  /** Allocations run one at a time, so that no two owners get the same port. */
  #previous: Promise<unknown> = Promise.resolve();

  private constructor(file: string, byOwner: Map<string, number>) {
    this.#file = file;
    const digest = createHash('sha256').update(path.resolve(file)).digest();
    this.#first = digest.readUInt32BE() % PORT_COUNT;
    this.#byOwner = byOwner;
  }

  static open(directory: string): LocalPorts {
    mkdirSync(directory, { recursive: true });
    const file = path.join(directory, 'ports.json');
    return new LocalPorts(file, new Map(Object.entries(readPorts(file))));
  }

  /** Returns the owner's previous port if it is free, and otherwise a new one. */
  async claim(owner: string): Promise<number> {
    return this.#inTurn(() => this.#choose(owner));
  }

  /** Returns the owner's permanent port. Throws `PortInUseError` if another process is listening on it. */
  async claimForLife(owner: string): Promise<number> {
    return this.#inTurn(async () => {
      const known = this.#byOwner.get(owner);
      if (known === undefined) return this.#choose(owner);
      await this.#reserve(known);
      if (await becomesFree(known)) return known;
      throw new PortInUseError(known);
    });
  }

  /** Releases the ports of all owners whose names begin with `prefix`. */
  release(prefix: string): void {
    for (const owner of this.#byOwner.keys()) {
      if (owner.startsWith(prefix)) this.#byOwner.delete(owner);
    }
    this.#save();
  }

  /** Ends the reservations. The owners keep their ports for the next run. */
  close(): void {
    for (const socket of this.#reservations.values()) socket.close();
    this.#reservations.clear();
  }

  /** Returns false if another running cluster has reserved the port's block. */
  async #reserve(port: number): Promise<boolean> {
    const marker = LAST_PORT + 1 + Math.floor((port - FIRST_PORT) / BLOCK_SIZE);
    const socket = this.#reservations.get(marker) ?? (await bindUdp(marker));
    if (socket !== undefined) this.#reservations.set(marker, socket.unref());
    return socket !== undefined;
  }

  #inTurn(claim: () => Promise<number>): Promise<number> {
    const claimed = this.#previous.then(claim);
    this.#previous = claimed.catch(() => undefined);
    return claimed;
  }

  async #choose(owner: string): Promise<number> {
    const known = this.#byOwner.get(owner);
    if (known !== undefined && (await isPortFree(known))) {
      await this.#reserve(known);
      return known;
    }
    const taken = new Set(this.#byOwner.values());
    for (let step = 0; step < PORT_COUNT; step += 1) {
      const port = FIRST_PORT + ((this.#first + step) % PORT_COUNT);
      if (taken.has(port) || !(await this.#reserve(port)) || !(await isPortFree(port))) continue;
      this.#byOwner.set(owner, port);
      this.#save();
      return port;
    }
    throw new Error(
      `no free port between ${FIRST_PORT} and ${LAST_PORT} on 127.0.0.1: stop some programs, or purge old state with "tonearm down --purge"`,
    );
  }

  #save(): void {
    const temporary = `${this.#file}.new`;
    // The file is synced before the rename, or a power cut could leave it empty.
    writeFileSync(temporary, JSON.stringify(Object.fromEntries(this.#byOwner)), { flush: true });
    renameSync(temporary, this.#file);
  }
}

function readPorts(file: string): Record<string, number> {
  if (!existsSync(file)) return {};
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as Record<string, number>;
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new Error(
      `${file} cannot be read (${reason}): move it away to have the ports allocated again; most will stay the same`,
      { cause: error },
    );
  }
}

async function becomesFree(port: number): Promise<boolean> {
  const deadlineMs = performance.now() + LEFTOVER_MS;
  while (!(await isPortFree(port))) {
    if (performance.now() > deadlineMs) return false;
    await delay(POLL_MS);
  }
  return true;
}

/** Whether the port is free for both TCP and UDP. An instance uses its TCP port number for UDP gossip too. */
async function isPortFree(port: number): Promise<boolean> {
  const isFree = await new Promise<boolean>((resolve) => {
    const probe = createServer();
    probe.once('error', () => resolve(false));
    probe.listen({ port, host: '127.0.0.1', exclusive: true }, () => {
      probe.close(() => resolve(true));
    });
  });
  const socket = isFree ? await bindUdp(port) : undefined;
  if (socket === undefined) return false;
  return new Promise((resolve) => socket.close(() => resolve(true)));
}

/** Resolves with undefined if the port is in use. */
function bindUdp(port: number): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4');
    socket.once('error', () => socket.close(() => resolve(undefined)));
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => resolve(socket));
  });
}
