/** A query or mutation of the admin API: the right that it needs, and a thin resolver over `admin/`. */
import type { AdminApi } from '../../../admin/admin-service.ts';
import type { ClusterAdmin, Commit } from '../../../admin/cluster/cluster-admin.ts';
import type { AuthApi } from '../../../auth/auth-api.ts';
import type { Identity, Right } from '../../../auth/core/identity.ts';
import type { ClusterSchema } from '../../../schema/ddl/cluster-schema.ts';
import type { Scene } from './topology-objects.ts';

/** What the resolvers of one request share. */
export interface Request {
  readonly identity: Identity;
  /** Acts in the caller's name. */
  readonly admin: AdminApi;
  readonly commit: Commit;
  readonly cluster: ClusterAdmin;
  readonly auth: AuthApi;
  /** Keeps the caller logged in after a change of their own password. */
  readonly refreshSession: () => Promise<void>;
  readonly schema: ClusterSchema;
  readonly hiddenPages: readonly string[];
  /** Asks the instances once per request, and again after each mutation. */
  readonly scene: () => Promise<Scene>;
}

/** GraphQL has checked the arguments against the schema. Those that were null are left out. */
type Resolver = (args: never, request: Request) => unknown;

export interface Operation {
  readonly right: Right;
  readonly resolve: Resolver;
}

export const OPERATION_TYPES = ['Query', 'Apicluster', 'Mutation', 'MutationApicluster'] as const;
export type OperationType = (typeof OPERATION_TYPES)[number];
export type Operations = Partial<Record<OperationType, Readonly<Record<string, Operation>>>>;

export const read = (resolve: Resolver): Operation => ({ right: 'read', resolve });
export const write = (resolve: Resolver): Operation => ({ right: 'write', resolve });
export const administer = (resolve: Resolver): Operation => ({ right: 'admin', resolve });

/** Without the fields that are undefined. */
export function defined<T extends object>(
  fields: T,
): { [K in keyof T]?: Exclude<T[K], undefined> } {
  const present = Object.entries(fields).filter(([, value]) => value !== undefined);
  return Object.fromEntries(present) as { [K in keyof T]?: Exclude<T[K], undefined> };
}
