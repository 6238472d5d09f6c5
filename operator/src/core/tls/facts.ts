/** What the operator has read about a cluster's certificates. All PEM is normalized, so equal text means equal content. */
import type { TlsBundle, TlsMode } from '@tonearm/runtime/contract';
import type { KubeObject } from '../../api/kube-object.ts';

export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

export interface Credential extends TlsBundle {
  /** The fingerprint of the root CA of `cert`; empty if `ca` does not have it. */
  readonly issuer: string;
  readonly notAfterMs: number;
}

/** The content of the Secret that pods mount. */
export interface TlsFiles {
  /** The Secret outlives its Cluster, and a later one of the same name must not inherit its state. */
  readonly clusterUuid: string;
  /** Where `mode` is heading. */
  readonly isEnabled: boolean;
  readonly mode: TlsMode;
  readonly requiresClientTls: boolean;
  readonly instance: Credential | undefined;
  readonly etcd: Credential | undefined;
  /** For a state provider that the operator does not run. */
  readonly provider: Partial<TlsBundle> | undefined;
}

interface TlsProblem {
  readonly kind: 'wait' | 'refuse';
  readonly reason: string;
  readonly message: string;
}

/** What the files should come to. A part is left out when it is not needed or cannot be had. */
export interface TlsOffer {
  /** To be stored before anything is issued by it. */
  readonly newCa?: KeyPair | undefined;
  readonly instance?: Credential | undefined;
  readonly etcd?: Credential | undefined;
  readonly provider?: Partial<TlsBundle> | undefined;
  readonly problem?: TlsProblem | undefined;
  /** cert-manager's object, as it is now. */
  readonly certificate?: KubeObject | undefined;
}

export interface TlsFacts {
  readonly stored: TlsFiles | undefined;
  readonly offer: TlsOffer;
}
