/** The files in an instance's `tls_dir`, which are also the keys of the Secret that the operator mounts there. */
export const TLS_FILES = {
  /** The files that instances use both as servers and as clients of each other. */
  instance: { ca: 'ca.crt', cert: 'tls.crt', key: 'tls.key' },
  /** The files for TLS between the instances and an etcd that the operator runs, which both sides use. */
  etcd: { ca: 'etcd-ca.crt', cert: 'etcd.crt', key: 'etcd.key' },
  /** The files for connecting to any other state provider. */
  provider: { ca: 'provider-ca.crt', cert: 'provider.crt', key: 'provider.key' },
} as const;

/**
 * The name of the TLS policy file in `tls_dir`. Its settings override the instance options of the same names, and take
 * effect without a restart.
 */
export const TLS_POLICY_FILE = 'policy.json';

/** The contents of a CA certificate file, a certificate file and a private key file, in PEM format. */
export interface TlsBundle {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}
