/** Asks every router which members of a replica set it reaches. */
import { addressOf } from '../../config/core/topology/leader-order.ts';
import type { Topology } from '../../contract/cluster-config.ts';
import type { GossipEntry, Membership } from '../../membership/membership.ts';
import { callPeer } from '../../net/peer-method.ts';
import type { Peers } from '../../net/peers.ts';
import { giveWayMethods } from './peer-methods.ts';

export interface Surveyor {
  readonly peers: Peers;
  readonly membership: Membership;
  readonly topology: () => Topology;
  /** Returns the UUIDs of the enabled routers. */
  readonly routers: () => readonly string[];
}

/** A router that runs but does not respond to the survey counts for neither majority. */
export interface RouterSurvey {
  readonly mostReach: (uuid: string) => boolean;
  readonly mostMiss: (uuid: string) => boolean;
  readonly halfReach: (uuid: string) => boolean;
}

export const PING_MS = 1500;

export async function surveyRouters(
  { peers, membership, topology, routers }: Surveyor,
  replicaSetUuid: string,
): Promise<RouterSurvey> {
  const options = { timeoutMs: PING_MS + 1000 };
  const asked = routers().map(async (uuid) => {
    const address = addressOf(topology(), uuid) ?? '';
    const call = callPeer(peers, address, giveWayMethods.reach, { replicaSetUuid }, options);
    const reply = await call.catch(() => undefined);
    return reply === undefined && gossipOf(membership, uuid) === undefined ? [] : [reply];
  });
  const replies = (await Promise.all(asked)).flat();
  const share = (uuid: string, reaches: boolean): number =>
    replies.filter((reply) => reply?.reached.includes(uuid) === reaches).length /
    Math.max(1, replies.length);
  return {
    mostReach: (uuid) => share(uuid, true) > 0.5,
    mostMiss: (uuid) => share(uuid, false) > 0.5,
    halfReach: (uuid) => share(uuid, true) >= 0.5,
  };
}

/** Returns what an instance advertises, unless gossip says that it is down. */
export function gossipOf(membership: Membership, uuid: string): GossipEntry['payload'] | undefined {
  return membership
    .entries()
    .find(
      ({ status, payload }) => payload['uuid'] === uuid && status !== 'dead' && status !== 'left',
    )?.payload;
}
