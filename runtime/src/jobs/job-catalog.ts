/** The jobs that the running code defines. */
import { ClusterError } from '../foundation/errors.ts';
import type { CallKey } from '../functions/core/call-key.ts';
import type { AnyJob } from '../roles/api/defined-job.ts';
import { requireBuckets } from '../sharding/buckets/bucket-call.ts';
import { bucketIdStrCrc32 } from '../sharding/core/bucket-id.ts';
import type { JobTarget } from './core/job-row.ts';
import { Declarations, type Declared, type WorkHost } from './work-host.ts';

export interface JobPlacement {
  /** Returns the vshard group whose replica sets run a role. Throws if there is none, or more than one. */
  readonly groupOf: (role: string) => string;
  readonly groupsOf: (role: string) => readonly string[];
  readonly bucketCount: (group: string) => number;
}

export class JobCatalog extends Declarations<AnyJob> {
  readonly placement: JobPlacement;
  readonly #roles: WorkHost['roles'];

  constructor(roles: WorkHost['roles'], placement: JobPlacement) {
    super(roles, ({ jobs }) => jobs);
    this.#roles = roles;
    this.placement = placement;
  }

  /** Whether storages need the space for jobs. A role that makes up names at run time asks for it with an empty list. */
  get isNeeded(): boolean {
    if (this.all.size > 0) return true;
    const roles = this.#roles();
    const asks = [...roles.definitions.values()].filter(({ jobs }) => jobs !== undefined);
    return asks.some(({ name }) => roles.isEnabled(name));
  }

  require(job: Partial<AnyJob> | undefined): Declared<AnyJob> {
    const declared = this.all.get(job?.name ?? '');
    if (declared !== undefined && declared.definition.kind === job?.kind) return declared;
    throw new ClusterError('ROLE_FAILED', {
      message: `Job "${String(job?.name)}" cannot be enqueued, because no role lists it in "jobs".`,
    });
  }

  /** Returns the group that a caller has chosen for a role's job, or else the role's only group. */
  groupFor(role: string, chosen: string | undefined): string {
    if (chosen === undefined) return this.placement.groupOf(role);
    if (this.placement.groupsOf(role).includes(chosen)) return chosen;
    const message = `No replica set of the vshard group "${chosen}" runs the role "${role}".`;
    throw new ClusterError('REQUEST_INVALID', { field: 'group', message });
  }

  bucketOf(key: CallKey, group: string): number {
    return bucketIdStrCrc32(key, requireBuckets(this.placement, group));
  }

  /** Returns null unless it is a mutation job. Without `group`, that of the job's role applies. */
  targetOf(
    { role, definition }: Declared<AnyJob>,
    key: CallKey | undefined,
    group: string | undefined,
  ): JobTarget | null {
    if (definition.kind !== 'mutation' || key === undefined) return null;
    const chosen = group ?? this.placement.groupOf(role.name);
    return [chosen, this.bucketOf(key, chosen), key];
  }
}
