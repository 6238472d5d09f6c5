/** The roles that ship with the runtime. An application's roles can list them as dependencies. */

import { COORDINATOR_ROLE } from '../config/core/topology/coordinator-role.ts';
import type { VshardGroups } from '../contract/cluster-config.ts';
import { CRUD_STORAGE } from '../crud/router/storage-calls.ts';
import { crudStorageFunctions } from '../crud/storage/storage-functions.ts';
import type { CrudKeys } from '../crud/top/crud-keys.ts';
import type { Clock } from '../foundation/clock.ts';
import type { FunctionStorage } from '../functions/storage/function-storage.ts';
import { type AnyRole, defineRole } from '../roles/api/define-role.ts';
import type { RoleTask } from '../roles/api/role-task.ts';
import type { DeclaredSpace } from '../roles/api/spaces/define-space.ts';
import type { BucketService } from '../sharding/buckets/bucket-service.ts';
import type { SpaceStorage } from '../sharding/spaces/space-access.ts';
import { CRUD_ROUTER } from './crud-router.ts';

/** The jobs and streams of a storage. */
export interface StorageWork {
  readonly tasks: Readonly<Record<string, RoleTask>>;
  /** Runs on a leader before it serves calls. `signal` aborts when the role stops. */
  prepare(signal: AbortSignal): Promise<void>;
  stop(): Promise<void>;
  readonly hasJobs: boolean;
}

export interface BuiltInRolesOptions {
  readonly groups: () => VshardGroups;
  /** Returns undefined until the instance has joined a replica set. */
  readonly buckets: () => BucketService | undefined;
  /** Returns the storage of the replica set that the instance has joined. */
  readonly storage: () => SpaceStorage;
  readonly clock: Clock;
  /** Returns `crud.check_bucket_id` from the cluster config. Default: true. */
  readonly checksBucket?: () => boolean;
  /**
   * Stores the receipts of mutations (recorded outcomes that keep a retry from running twice), and deletes old ones.
   */
  readonly functions?: Pick<FunctionStorage, 'prepare' | 'sweep' | 'sweepIntervalMs'>;
  readonly crudKeys?: CrudKeys;
  /** Returns the spaces that this instance's roles declare. */
  readonly declaredSpaces?: () => readonly DeclaredSpace[];
  readonly work?: StorageWork;
  /** Fetches the reference rows that a new or restored replica set lacks. */
  readonly prepareReferences?: () => Promise<void>;
  /** Creates the space for the records of erased keys, if the cluster may have any. */
  readonly prepareErasures?: () => Promise<void>;
  /** Creates the secret that those records need. */
  readonly earlySecret?: { readonly intervalMs: number; check(): Promise<void> };
}

export const VSHARD_STORAGE = 'vshard-storage';

export function builtInRoles(options: BuiltInRolesOptions): readonly AnyRole[] {
  return [
    /** This role only marks an instance as a router. `context.vshard` works on every instance, with or without it. */
    defineRole({ name: 'vshard-router' }),
    /** Stores buckets. The leader creates the buckets that the config assigns to its replica set. */
    defineRole({
      name: VSHARD_STORAGE,
      async applyConfig({ signal }, _config, { isLeader }) {
        const assigned = Object.values(options.groups()).flatMap(({ assignment, remade = [] }) => [
          ...assignment,
          ...remade,
        ]);
        if (!isLeader) return;
        await options.buckets()?.createAssigned(assigned);
        await options.prepareReferences?.();
        await options.work?.prepare(signal);
        await options.functions?.prepare(options.work?.hasJobs);
        await options.prepareErasures?.();
      },
      stop: () => options.work?.stop(),
      tasks: {
        ...receiptTasks(options.functions),
        ...secretTasks(options.earlySecret),
        ...options.work?.tasks,
      },
    }),
    /**
     * Serves the crud requests of routers. Its dependency on `CRUD_ROUTER` makes every such storage a router too, so
     * that clients can also send their `crud.*` calls to a storage.
     */
    defineRole({
      name: CRUD_STORAGE,
      dependencies: [VSHARD_STORAGE, CRUD_ROUTER],
      rpc: crudStorageFunctions({
        ...options,
        hasBucket: (id) => options.buckets()?.isReadable(id) === true,
      }),
    }),
    /** Marks the instances that run `CoordinatorService`, which appoints the leaders of replica sets. */
    defineRole({ name: COORDINATOR_ROLE }),
  ];
}

function secretTasks(
  secret: BuiltInRolesOptions['earlySecret'],
): Readonly<Record<string, RoleTask>> {
  if (secret === undefined) return {};
  return {
    'create the secret for erasures': {
      everyMs: () => secret.intervalMs,
      run: () => secret.check(),
    },
  };
}

function receiptTasks(
  functions: BuiltInRolesOptions['functions'],
): Readonly<Record<string, RoleTask>> {
  if (functions === undefined) return {};
  return {
    'delete expired receipts': {
      everyMs: () => functions.sweepIntervalMs,
      run: (_context, { signal }) => functions.sweep(signal),
    },
  };
}
