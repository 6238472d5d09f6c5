/**
 * Checks that expelling instances from the cluster does not needlessly lose acknowledged rows. An expulsion is rejected
 * if a replica set would continue to exist without any of its in-sync members, although one of them still responds.
 *
 * Unresponsive instances may be expelled. The resulting loss is recorded when the next leader is appointed
 * (`appointments.ts`).
 */
import type { Topology } from '../../contract/cluster-config.ts';
import type { ReplicaSetView } from '../../contract/instance-status.ts';
import { ClusterError } from '../../foundation/errors.ts';

export interface ShrinkingSet {
  readonly alias: string;
  /** The members before the change, including disabled ones. */
  readonly members: readonly {
    readonly uuid: string;
    readonly alias: string;
    readonly address: string;
    readonly stays: boolean;
  }[];
}

/** What each responding member reports, by the member's UUID. */
export type Views = ReadonlyMap<
  string,
  Pick<ReplicaSetView, 'term' | 'leader' | 'inSync' | 'position'>
>;

/** Returns the replica sets that lose an instance but continue to exist. */
export function shrinkingSets(present: Topology, wanted: Topology): readonly ShrinkingSet[] {
  return Object.entries(present.replicasets).flatMap(([set, { alias }]) => {
    const members = Object.entries(present.servers).flatMap(([uuid, server]) => {
      if (server === 'expelled' || server.replicaset_uuid !== set) return [];
      const stays = wanted.servers[uuid] !== 'expelled';
      return [{ uuid, alias: server.alias, address: server.http_uri, stays }];
    });
    const shrinks = wanted.replicasets[set] !== undefined && members.some(({ stays }) => !stays);
    return shrinks ? [{ alias, members }] : [];
  });
}

/**
 * Throws NOT_IN_SYNC if the expulsion removes all in-sync members while one of them still responds. The message says
 * what would be lost, and what to do instead.
 */
export function checkExpulsion({ alias, members }: ShrinkingSet, views: Views): void {
  // The in-sync set is taken from the view with the highest term, preferably the leader's, because a member that has
  // fallen behind may have an outdated one.
  const [newest] = [...views]
    .map(([uuid, view]) => ({ ...view, leads: Number(view.leader === uuid) }))
    .toSorted((a, b) => b.term - a.term || b.leads - a.leads);
  const inSync = members.filter(({ uuid }) => newest?.inSync.includes(uuid));
  // A member that has set its data aside is still listed until it hears from a leader, but has no rows to lose.
  const answering = inSync.filter(({ uuid }) => (views.get(uuid)?.position.sequence ?? 0) > 0);
  if (answering.length === 0 || inSync.some(({ stays }) => stays)) return;
  const names = answering.map((member) => member.alias).join(', ');
  throw new ClusterError('NOT_IN_SYNC', {
    field: 'sections.topology.servers',
    message: `Nothing was changed: replica set ${alias} would go on without an in-sync member, and lose the acknowledged rows that only ${names} may have. Join or start an instance that stays, wait until "tonearm failover status" shows it in sync, then expel. To give the rows up, stop ${names} first.`,
  });
}
