/** Turns what an instance does by itself into events: taking over as leader, and rebalancing. */
import type { Topology } from '../contract/cluster-config.ts';
import type { RebalancerView } from '../contract/sharding.ts';
import type { Events, NewEvent } from './events.ts';

/** One event per term, however often its leader becomes writable. */
export function leaderEvent(topology: Topology, uuid: string, term: number): NewEvent {
  const server = topology.servers[uuid];
  const own = server === 'expelled' ? undefined : server;
  const leader = own?.alias ?? uuid;
  const replicaSet = topology.replicasets[own?.replicaset_uuid ?? '']?.alias ?? '';
  return {
    id: `leader-${uuid}-${term}`,
    kind: 'leader.changed',
    message: `${leader} became the leader of ${replicaSet} in term ${term}`,
    details: { replicaSet, leader, uuid, term },
  };
}

/** Returns a function to call after each round of the rebalancer. */
export function watchRebalancer(events: Pick<Events, 'record'>): (view: RebalancerView) => void {
  let isMoving = false;
  return ({ group, state, left }) => {
    if (state === 'moving' && !isMoving) {
      isMoving = true;
      const message = `Rebalancing of group ${group} started with ${left} buckets to move`;
      events.record({ kind: 'rebalance.started', message, details: { group, buckets: left } });
    } else if (state === 'balanced' && isMoving) {
      isMoving = false;
      const message = `Group ${group} is balanced`;
      events.record({ kind: 'rebalance.finished', message, details: { group } });
    }
  };
}
