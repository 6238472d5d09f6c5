import type { PodAddresses } from './pod-addresses.ts';

/**
 * A datagram transport. A datagram arrives intact or not at all, and may be delayed, duplicated or reordered.
 *
 * Addresses are `host:port`. A host name is resolved on first use, and the result is cached. The transport cannot tell
 * when a peer has a new IP address, so the caller must call `forget` when it suspects that, for example when the peer
 * stops responding. The source address of a received datagram needs no resolving.
 */
export interface Datagrams {
  /**
   * Resolves when the datagram is sent, which does not mean that it arrives. Rejects if it cannot be sent, because the
   * name is unknown or is still being looked up.
   */
  send(to: string, bytes: Uint8Array): Promise<void>;
  /** Sets the listener, which gets each datagram and the address to reply to. It may keep the bytes. */
  onDatagram(listener: (bytes: Uint8Array, from: string) => void): void;
  /** Makes the next send to this address resolve its name again. */
  forget(to: string): void;
  close(): Promise<void>;
}

export interface DatagramSocketOptions {
  readonly host: string;
  /** Port 0 lets the system choose one. */
  readonly port: number;
  /** The addresses that the operator has reported, which take precedence over DNS. */
  readonly pods?: PodAddresses;
}

export interface DatagramSocket extends Datagrams {
  /** Returns the IP address to which datagrams for `to` currently go, or undefined if its name is not resolved. */
  addressOf(to: string): { readonly address: string; readonly port: number } | undefined;
}
