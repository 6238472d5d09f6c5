/**
 * The TLS modes of an instance, from no TLS to mandatory TLS. Instances in adjacent modes can talk to each other, so a
 * running cluster must move through the modes one at a time.
 */
import { z } from 'zod';

export const tlsModes = [
  'off',
  /** The instance also serves TLS, but calls its peers in plaintext. */
  'accept',
  /** The instance calls its peers over TLS, but still serves peers that call in plaintext. */
  'prefer',
  /** The instance rejects internal calls that come without a peer certificate. */
  'require',
] as const;
export type TlsMode = (typeof tlsModes)[number];

export const tlsClientModes = ['optional', 'required'] as const;

export const tlsPolicySchema = z.object({
  tls_mode: z.enum(tlsModes).optional(),
  tls_clients: z.enum(tlsClientModes).optional(),
  tls_peer_name: z.string().optional(),
  /**
   * An identifier of this version of the TLS files. The instance reports it in its status, so that whoever wrote the
   * files, such as the operator, can tell when they are in use.
   */
  revision: z.string().optional(),
});
export type TlsPolicy = z.infer<typeof tlsPolicySchema>;

export function dialsTls(mode: TlsMode | undefined): boolean {
  return mode === 'prefer' || mode === 'require';
}
