/** How instances use TLS. Neighbouring modes work together, so a cluster moves through them one at a time. */
import { z } from 'zod';

export const tlsModes = [
  'off',
  /** Serves TLS too; calls peers in plaintext. */
  'accept',
  /** Calls peers over TLS; still serves peers that call in plaintext. */
  'prefer',
  /** Internal calls need a peer's certificate. */
  'require',
] as const;
export type TlsMode = (typeof tlsModes)[number];

export const tlsClientModes = ['optional', 'required'] as const;

export const tlsPolicySchema = z.object({
  tls_mode: z.enum(tlsModes).optional(),
  tls_clients: z.enum(tlsClientModes).optional(),
  tls_peer_name: z.string().optional(),
  /** Reported in the status, so that whoever wrote the files can tell that they are in use. */
  revision: z.string().optional(),
});
export type TlsPolicy = z.infer<typeof tlsPolicySchema>;

export function dialsTls(mode: TlsMode | undefined): boolean {
  return mode === 'prefer' || mode === 'require';
}
