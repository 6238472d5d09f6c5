/** Which CA a command trusts when it calls an instance over HTTPS. */
import { readFileSync } from 'node:fs';
import { decodeText, TLS_FILES, TLS_POLICY_FILE, tlsPolicySchema } from '@tonearm/runtime/contract';
import { z } from 'zod';
import { CommandError } from '../command-error.ts';
import { readLocal } from './local-api.ts';

const USAGE = 2;
const secretSchema = z.object({ data: z.record(z.string(), z.string()) });

/** The empty string leaves the system's CAs. */
export function trustCaFile(file: string): void {
  if (file === '') return;
  try {
    trust(decodeText(readFileSync(file)));
  } catch (error) {
    throw new CommandError(`--ca-file cannot be used: ${(error as Error).message}`, USAGE);
  }
}

/** A cluster of `tonearm up` is on loopback, so it is called over HTTPS only if it requires that. */
export async function localScheme(secretUrl: string): Promise<'http' | 'https'> {
  const secret = secretSchema.safeParse(await readLocal(secretUrl).catch(() => undefined)).data;
  if (secret === undefined) return 'http';
  const read = (key: string): string => Buffer.from(secret.data[key] ?? '', 'base64').toString();
  return schemeOf(read);
}

/** For a port on loopback. `read` returns a key of the Secret `CLUSTER-internal-tls`, or the empty string. */
export function schemeOf(read: (key: string) => string): 'http' | 'https' {
  const required = requiredTls(read);
  if (required === undefined) return 'http';
  trust(required.ca);
  return 'https';
}

export interface RequiredTls {
  readonly ca: string;
  /** The one name that every certificate of the cluster has, whoever issued it. */
  readonly servername: string;
}

/** Undefined if the cluster accepts plaintext from clients. */
export function requiredTls(read: (key: string) => string): RequiredTls | undefined {
  const policy = tlsPolicySchema.parse(JSON.parse(read(TLS_POLICY_FILE) || '{}'));
  if (policy.tls_clients !== 'required') return undefined;
  return { ca: read(TLS_FILES.instance.ca), servername: policy.tls_peer_name ?? '' };
}

function trust(pem: string): void {
  const certificates = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g);
  if (certificates === null) throw new Error('it has no PEM certificate');
  process.getBuiltinModule('node:tls').setDefaultCACertificates(certificates);
}
