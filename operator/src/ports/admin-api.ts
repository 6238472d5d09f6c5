/**
 * What the operator asks of instances. Every call has a deadline of its own and is tried once: the machine or the next
 * reconcile knows better whether and when to ask again.
 */
import type {
  ChangeState,
  ClusterConfig,
  FinishRequest,
  InstanceStatus,
  PrepareAnswer,
  PrepareRequest,
} from '@tonearm/runtime/contract';
import type { KnownRole } from '../core/snapshot.ts';
import type { TlsAccess } from './certificates.ts';

export interface AdminTarget {
  /** `host:port` of the instance's HTTP server. */
  readonly address: string;
  /** Whom the token is for: an instance of another cluster refuses it. */
  readonly clusterUuid: string;
  /** `namespace/name`, also in the token: anyone who may create a PVC can give a Cluster another's UUID. */
  readonly cluster: string;
  /** For calls outside a reconcile of the cluster, which may come before its certificates have been read. */
  readonly needsTls?: boolean;
}

export interface InstanceAccess extends TlsAccess {
  /** Until the bootstrap, an instance that speaks no TLS is asked in plaintext, to learn that its runtime has none. */
  readonly mayFallBack: boolean;
}

/** Told by each reconcile how the instances of its cluster are reached; undefined means plain HTTP. */
export interface AccessRegistry {
  setAccess(cluster: string, access: InstanceAccess | undefined): void;
}

export interface Promotion {
  readonly replicaSetUuid: string;
  /** The instance that is to lead; left out: whoever fits best. */
  readonly to?: string;
}

/** Every method throws an AdminApiError and nothing else. */
export interface AdminApi {
  status(target: AdminTarget): Promise<InstanceStatus>;
  /** Roles that the application brings, with their direct dependencies. */
  roles(target: AdminTarget): Promise<readonly KnownRole[]>;
  config(target: AdminTarget): Promise<ClusterConfig>;
  prepare(target: AdminTarget, request: PrepareRequest): Promise<PrepareAnswer>;
  commit(target: AdminTarget, request: FinishRequest): Promise<ChangeState>;
  abort(target: AdminTarget, request: FinishRequest): Promise<ChangeState>;
  changeState(target: AdminTarget, changeId: string): Promise<ChangeState>;
  promote(target: AdminTarget, promotion: Promotion): Promise<void>;
  /** Tells an instance that the config does not have it any more. */
  expelled(target: AdminTarget, config: ClusterConfig): Promise<void>;
}

export class AdminApiError extends Error {
  override readonly name = 'AdminApiError';
  /** A code of the instance's catalogue; `UNREACHABLE` without an answer, `ANSWER_INVALID` for one of another form. */
  readonly code: string;

  constructor(code: string, message: string, cause?: unknown) {
    super(message, { cause });
    this.code = code;
  }
}
