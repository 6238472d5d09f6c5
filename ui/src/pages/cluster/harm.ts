/** Finds out what the cluster would be left without after an action, so that the user is warned first. */
import type { InstanceFragment, ReplicaSetFragment } from '../../api/operations.ts';
import { plural } from '../../format.ts';

export interface Layout {
  readonly sets: readonly ReplicaSetFragment[];
  readonly known_roles: readonly { readonly name: string; readonly implies_router: boolean }[];
  readonly failover_params: { readonly mode: string };
}

interface Duty {
  readonly loss: string;
  readonly isDoneBy: (set: ReplicaSetFragment) => boolean;
}

export function isWorking({ status, disabled }: InstanceFragment): boolean {
  return status === 'healthy' && disabled !== true;
}

export function isCoordinatorRole(role: string): boolean {
  return role.endsWith('failover-coordinator');
}

function dutiesOf({ sets, known_roles: known, failover_params: failover }: Layout): Duty[] {
  // A role that only calls functions serves clients without depending on vshard-router.
  const routes = ({ roles, weight }: ReplicaSetFragment): boolean =>
    known.some(({ name, implies_router: isRouter }) => isRouter && roles?.includes(name)) ||
    (weight === null && (roles ?? []).some((role) => !isCoordinatorRole(role)));
  // Clients do not connect to storages, so those count as routers only in a cluster that has no others.
  const hasFront = sets.some((set) => routes(set) && set.weight === null);
  return [
    {
      loss: 'No working router would be left, so the application would stop serving requests.',
      isDoneBy: (set) => routes(set) && (set.weight === null || !hasFront),
    },
    {
      loss: 'No working failover coordinator would be left, so a failed leader would not be replaced.',
      isDoneBy: ({ roles }) =>
        failover.mode === 'stateful' && (roles ?? []).some(isCoordinatorRole),
    },
  ];
}

/** Returns the duties that `before` has, and that no working instance has once it has become `after`. */
function lostDuties(
  layout: Layout,
  before: ReplicaSetFragment,
  after: ReplicaSetFragment,
): string[] {
  const sets = layout.sets.map((set) => (set.uuid === before.uuid ? after : set));
  return dutiesOf(layout)
    .filter(({ isDoneBy }) => isDoneBy(before))
    .filter(({ isDoneBy }) => !sets.some((set) => isDoneBy(set) && set.servers.some(isWorking)))
    .map(({ loss }) => loss);
}

/** Describes what is lost if an instance may no longer lead. */
export function harmOfDemoting(instance: InstanceFragment, set: ReplicaSetFragment): string[] {
  const canLead = (one: InstanceFragment): boolean =>
    one.uuid !== instance.uuid &&
    isWorking(one) &&
    one.electable !== false &&
    one.in_sync !== false;
  return set.servers.some(canLead)
    ? []
    : [`No other member of ${set.alias} is running, electable and in sync, so none could lead it.`];
}

/** Describes what is lost if an instance is disabled or removed. */
export function harmOfLosing(
  layout: Layout,
  instance: InstanceFragment,
  set: ReplicaSetFragment,
): string[] {
  const others = set.servers.filter(({ uuid }) => uuid !== instance.uuid);
  return [
    ...(others.some(isWorking)
      ? [...harmOfDemoting(instance, set), ...lostMajority(layout, others)]
      : [`Replica set ${set.alias} would have no working member.`]),
    ...lostDuties(layout, set, { ...set, servers: others }),
  ];
}

function lostMajority({ failover_params: failover }: Layout, others: InstanceFragment[]): string[] {
  const voters = others.filter(({ disabled }) => disabled !== true);
  const working = voters.filter(isWorking).length;
  return failover.mode === 'raft' && 2 * working <= voters.length
    ? [
        `Only ${working} of its other ${plural(voters.length, 'member')} would work, which is no majority.`,
      ]
    : [];
}

/** Describes what is lost if a replica set gets other roles. They are undefined if the user has not edited them. */
export function harmOfRoles(
  layout: Layout,
  set: ReplicaSetFragment,
  roles: readonly string[] | undefined,
): string[] {
  return roles === undefined ? [] : lostDuties(layout, set, { ...set, roles: [...roles] });
}
