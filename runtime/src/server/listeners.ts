/** The ports on which an instance accepts connections. */
import type { IncomingMessage, RequestListener } from 'node:http';
import type { FastifyInstance } from 'fastify';
import type { Logger } from '../foundation/logger.ts';
import type { Tls } from '../net/tls.ts';

export interface IprotoListenerOptions {
  readonly host: string;
  /** Port 0 lets the system choose one. */
  readonly port: number;
  readonly logger: Logger;
  /** Whether all connections read into one shared buffer, through private parts of Node's `net`. Default: true. */
  readonly lean?: boolean;
  readonly tls?: Tls | undefined;
  /** A second port on which TLS starts before the greeting, as Tarantool's connectors expect. 0 disables it. */
  readonly tlsPort?: number | undefined;
}

/** The HTTP port. It serves one Fastify application at a time. */
export interface HttpPort {
  /** Serves a request that another HTTP server has accepted, such as the one on the console's Unix socket. */
  readonly handler: RequestListener;
  /** The application that gets the requests, or that passes them on to the lender. */
  readonly app: FastifyInstance | undefined;
  /** The application that was swapped in with `lends`. */
  readonly lender: FastifyInstance | undefined;
  /** Resolves with the port, which the system chooses if `port` is 0. Rejects if the port is in use. */
  listen(host: string, port: number): Promise<number>;
  swap(app: FastifyInstance, options?: { readonly lends?: boolean }): void;
  /** Gives the application's clients up to `limitMs` to finish and disconnect. All requests that end are still served. */
  drain(limitMs: number): Promise<void>;
  /**
   * Stops accepting, waits up to `graceMs` for requests in flight, and then closes the connections. The roles'
   * `onClose` hooks get another `graceMs`.
   */
  close(graceMs: number): Promise<void>;
}

/** A Unix socket that serves HTTP, and that only the owner of the process can open. */
export interface OwnerSocket {
  /** Returns whether the request has arrived on this socket. */
  accepted(request: IncomingMessage): boolean;
  close(): void;
}
