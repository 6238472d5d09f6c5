/** Connections without sockets between clients and servers of the binary protocol, by the server's address. */
import type {
  ByteConnection,
  ByteDialer,
  ByteListener,
  ByteSession,
} from '../net/core/iproto/connection.ts';

type Accept = (connection: ByteConnection) => ByteSession;

export class MemoryNetwork implements ByteDialer {
  readonly #hosts = new Map<string, MemoryHost>();

  /** What a server at that address listens with. Before it does, connections are refused. */
  host(address: string): MemoryHost {
    const host = this.#hosts.get(address) ?? new MemoryHost();
    this.#hosts.set(address, host);
    return host;
  }

  dial(address: string, session: ByteSession): ByteConnection {
    return this.host(address).connect(session);
  }
}

export class MemoryHost implements ByteListener {
  /** How often somebody has connected. */
  connections = 0;
  #accept: Accept | undefined;
  #isFrozen = false;
  readonly #open = new Set<Pipe>();

  listen(accept: Accept): Promise<number> {
    this.#accept = accept;
    return Promise.resolve(1);
  }

  stop(): void {
    this.#accept = undefined;
  }

  randomBytes(size: number): Uint8Array {
    return new Uint8Array(size).fill(7);
  }

  /** Its process is gone: connections break, and new ones are refused. */
  die(): void {
    this.stop();
    for (const pipe of this.#open) pipe.close('ECONNRESET');
  }

  /** Its process stands still: what it is sent is read when it goes on. */
  freeze(isFrozen = true): void {
    this.#isFrozen = isFrozen;
    if (!isFrozen) for (const pipe of this.#open) pipe.flow();
  }

  get isFrozen(): boolean {
    return this.#isFrozen;
  }

  connect(client: ByteSession): ByteConnection {
    const pipe: Pipe = new Pipe(this, () => this.#open.delete(pipe));
    const accept = this.#accept;
    pipe.sessions.client = client;
    if (accept === undefined) pipe.close('ECONNREFUSED');
    else {
      this.connections += 1;
      this.#open.add(pipe);
      pipe.sessions.server = accept(pipe.end('client'));
    }
    return pipe.end('server');
  }
}

type Side = 'client' | 'server';

class Pipe {
  readonly sessions: { client?: ByteSession; server?: ByteSession } = {};
  readonly #host: MemoryHost;
  readonly #onClose: () => void;
  #under: { readonly to: Side; readonly bytes: Uint8Array }[] = [];
  #isClosed = false;

  constructor(host: MemoryHost, onClose: () => void) {
    this.#host = host;
    this.#onClose = onClose;
  }

  /** What one side writes to. */
  end(to: Side): ByteConnection {
    const own = to === 'client' ? 'server' : 'client';
    return {
      peer: to,
      unsentBytes: 0,
      send: (bytes, start, end) => {
        this.#under.push({ to, bytes: bytes.slice(start, end) });
        setImmediate(() => this.flow());
      },
      pause: () => undefined,
      resume: () => undefined,
      wakeSoon: () => {
        setImmediate(() => {
          if (!this.#isClosed) this.sessions[own]?.wake();
        });
      },
      end: () => {
        setImmediate(() => this.close());
      },
      destroy: () => this.close(),
    };
  }

  /** Bytes arrive in their order; those for a frozen process wait, and those from it have left before. */
  flow(): void {
    const due = this.#under.filter(({ to }) => to === 'client' || !this.#host.isFrozen);
    this.#under = this.#under.filter((one) => !due.includes(one));
    for (const { to, bytes } of due) {
      if (!this.#isClosed) this.sessions[to]?.received(bytes, 0, bytes.length);
    }
  }

  close(why?: string): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#onClose();
    setImmediate(() => {
      this.sessions.client?.closed(why);
      this.sessions.server?.closed(why);
    });
  }
}
