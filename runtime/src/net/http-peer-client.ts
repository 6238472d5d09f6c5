import type { ConnectionOptions } from 'node:tls';
import type { Peers } from './peers.ts';
import type { PodAddresses } from './pod-addresses.ts';

export interface HttpPeersOptions {
  readonly authorization: string | (() => string);
  readonly connectTimeoutMs?: number;
  readonly pods?: PodAddresses;
  /**
   * Returns the TLS options for a request, or undefined for plaintext. When it returns a different object than before,
   * the connection pool is replaced.
   */
  readonly tls?: () => ConnectionOptions | undefined;
}

/** Calls other instances on their HTTP ports, which are open before they have joined a cluster. */
export interface HttpPeerClient extends Peers {
  /** Returns a client that shares these connections but sends a different `Authorization` header. */
  as(authorization: string): Peers;
  close(): Promise<void>;
}
