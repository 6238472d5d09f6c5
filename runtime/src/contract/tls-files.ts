/** The files in an instance's `tls_dir`, which are also the keys of the Secret that the operator mounts there. */
export const TLS_FILES = {
  /** Of instances, as servers and as clients of each other. */
  instance: { ca: 'ca.crt', cert: 'tls.crt', key: 'tls.key' },
  /** Of the managed etcd, which shares them with its clients. */
  etcd: { ca: 'etcd-ca.crt', cert: 'etcd.crt', key: 'etcd.key' },
  /** For any other state provider. */
  provider: { ca: 'provider-ca.crt', cert: 'provider.crt', key: 'provider.key' },
} as const;

/** Overrides the options of the same names, and takes effect without a restart. */
export const TLS_POLICY_FILE = 'policy.json';

/** PEM texts. */
export interface TlsBundle {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}
