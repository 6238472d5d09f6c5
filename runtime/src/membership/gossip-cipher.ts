import type { EnvelopeBytes } from './core/envelope.ts';

/** Authenticated encryption under the cluster cookie. */
export interface GossipCipher {
  /** A header must never be used twice. */
  seal(envelope: EnvelopeBytes): Uint8Array;
  /** Undefined unless a holder of the cookie sealed exactly these bytes. */
  open(datagram: Uint8Array): EnvelopeBytes | undefined;
}
