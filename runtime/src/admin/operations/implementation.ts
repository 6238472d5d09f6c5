/** What the implementation of an admin operation gets, and what it must return. */

import type { z } from 'zod';
import type { AuditLog } from '../../auth/audit/audit-log.ts';
import type { AuditedCall } from '../../auth/audit/core/audited-call.ts';
import type { AuthApi } from '../../auth/auth-api.ts';
import type { Callables } from '../../auth/core/grant-spelling.ts';
import type { Identity } from '../../auth/core/identity.ts';
import type { DatabaseUserService } from '../../auth/database-user-service.ts';
import type { SsoService } from '../../auth/sso/sso-service.ts';
import type { BackupService } from '../../backup/backup-service.ts';
import type { LostSetService } from '../../backup/restore/lost-set-service.ts';
import type { RestoreService } from '../../backup/restore/restore-service.ts';
import type { ClusterEvent } from '../../contract/admin/events.ts';
import type { MigrationsOverview } from '../../contract/admin/migrations.ts';
import type { OperatorStatus } from '../../contract/admin/operator-status.ts';
import type { PreparedReload, ReloadResult } from '../../contract/admin/reload.ts';
import type { LoginCode } from '../../contract/admin/web-ui.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { DeepReadonly, OutputOf, ParameterOf } from '../../contract/operations/declaration.ts';
import type { CallableName } from '../../contract/operations/table.ts';
import type { ClusterDeployments } from '../../evolution/deployments.ts';
import type { ClusterSchema } from '../../schema/ddl/cluster-schema.ts';
import type { AdminFunctions } from '../admin-functions.ts';
import type { AdminApi } from '../admin-service.ts';
import type { ClusterActivity } from '../cluster/cluster-activity.ts';
import type { ClusterAdmin } from '../cluster/cluster-admin.ts';
import type { ClusterRuns } from '../cluster/cluster-runs.ts';
import type { DataAdmin } from '../data/data-admin.ts';
import type { JobAdmin } from '../data/job-admin.ts';
import type { IntentAdmin } from '../intents/intent-admin.ts';
import type { KeyAdmin } from '../keys/key-admin.ts';
import type { CpuProfiles } from '../support/cpu-profiles.ts';
import type { LargestKeysFinder } from '../support/largest-keys.ts';
import type { ManualCalls } from '../support/manual-calls.ts';

export interface AdminServices {
  /** The admin API, acting on behalf of the caller. */
  readonly admin: AdminApi;
  readonly cluster: ClusterAdmin;
  readonly topology: () => Topology;
  readonly auth: AuthApi;
  readonly callables: () => Callables;
  readonly audit: Pick<AuditLog, 'record' | 'hashOf' | 'hashesKeys'>;
  readonly databaseUsers: DatabaseUserService;
  readonly sso: SsoService;
  readonly issueLoginCode: () => LoginCode;
  readonly schema: ClusterSchema;
  readonly migrations: () => Promise<MigrationsOverview>;
  readonly application: (signal: AbortSignal | undefined) => Promise<ClusterDeployments>;
  readonly data: DataAdmin;
  readonly jobs: JobAdmin;
  readonly keys: KeyAdmin;
  readonly intents: IntentAdmin;
  readonly activity: ClusterActivity;
  readonly runs: ClusterRuns;
  readonly calls: ManualCalls;
  readonly largestKeys: LargestKeysFinder;
  readonly profiles: CpuProfiles;
  readonly backups: BackupService;
  readonly restore: RestoreService;
  readonly lostSets: LostSetService;
  readonly functions: AdminFunctions;
  readonly reload: {
    run(): Promise<ReloadResult>;
    prepare(id: string): Promise<PreparedReload>;
    commit(id: string): Promise<ReloadResult>;
    abort(id: string): Promise<Record<string, never>>;
  };
  readonly operator: { status: OperatorStatus | null };
  /** Receives the pods' IP addresses by host name, so that peers are reached without waiting for DNS. */
  readonly pods: { report(addresses: Readonly<Record<string, string>>): void };
  /** Adds the operator's events to this instance's timeline. */
  readonly adoptEvents: (events: readonly ClusterEvent[]) => void;
}

/** Who makes a call, and through which interface. */
export interface Origin {
  readonly caller: Identity;
  readonly via: 'rest' | 'graphql' | 'console' | 'role';
  /** What the caller sent, such as `POST /admin/promote` or `mutation edit_topology`. */
  readonly action: string;
  /** Further details for the audit event. */
  readonly details?: Readonly<Record<string, string>>;
  /**
   * Aborts when the caller disconnects, or when the calling role stops. Long work whose only product is its reply ends
   * then. An operation with side effects must not use it.
   */
  readonly signal?: AbortSignal;
  /** Issues a new session cookie, so that the caller stays logged in after changing their own password. */
  readonly refreshSession?: () => Promise<void>;
  /**
   * Starts a streamed response, and returns a function that sends one line of output. It is present only if the caller
   * asked to receive output while the operation runs.
   */
  readonly openOutput?: () => (line: string) => void;
}

type ParsedInput<D> = D extends { readonly validatesItself: true }
  ? unknown
  : D extends { readonly input: infer Schema extends z.ZodType }
    ? z.output<Schema>
    : D extends { readonly input: 'application/yaml' }
      ? string
      : unknown;

export interface Call<D> extends Origin {
  readonly input: ParsedInput<D>;
  readonly params: Readonly<Record<ParameterOf<D>, string>>;
  /** An implementation calls this to keep the current call out of the audit log, when the call has changed nothing. */
  readonly skipAudit: () => void;
  /** Tells the audit log what the declaration cannot. */
  readonly noteAudit: (note: AuditNote) => void;
}

export interface AuditNote {
  /** Set if this call of an operation that can change something only reads rows. */
  readonly isRead?: boolean;
  readonly space?: string | undefined;
  /** The name of a job that the caller has given by its ID. */
  readonly job?: string;
  readonly key?: AuditedCall['key'];
  /** Default: `ok`, or the code of the error that the implementation throws. */
  readonly outcome?: string;
}

export type Result<D> = DeepReadonly<OutputOf<D>> | Promise<DeepReadonly<OutputOf<D>>>;

/**
 * The type of an object with an implementation for each operation in `Table`. Operations that are available only over
 * HTTP are left out, because the HTTP server implements them.
 */
export type Implementations<Table> = {
  readonly [N in keyof Table & CallableName]: (
    call: Call<Table[N]>,
    services: AdminServices,
  ) => Result<Table[N]>;
};
