import type { Topology } from '../contract/cluster-config.ts';
import { ClusterError } from '../foundation/errors.ts';
import { addressOf } from '../net/core/instance-address.ts';
import type { PeerInput, PeerMethod, PeerReply } from '../net/peer-method.ts';
import { callPeer } from '../net/peer-method.ts';
import type { Peers } from '../net/peers.ts';

export interface Leaders {
  readonly topology: () => Topology;
  readonly peers: Peers;
  readonly leaderOf: (replicaSetUuid: string) => { readonly uuid: string } | undefined;
  /** The timeout of each call. Default: 5 s. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

const TIMEOUT_MS = 5000;

/**
 * Calls a peer method on the leader of a replica set. Rejects with the error of that call, or with NO_LEADER if this
 * instance knows no leader of the replica set.
 */
export async function askLeader<M extends PeerMethod>(
  { topology, peers, leaderOf, timeoutMs = TIMEOUT_MS, signal }: Leaders,
  replicaSetUuid: string,
  method: M,
  body: PeerInput<M>,
): Promise<PeerReply<M>> {
  const leader = leaderOf(replicaSetUuid)?.uuid;
  const address = leader === undefined ? undefined : addressOf(topology(), leader);
  if (address !== undefined)
    return callPeer(peers, address, method, body, { timeoutMs, ...(signal && { signal }) });
  const name = topology().replicasets[replicaSetUuid]?.alias ?? replicaSetUuid;
  throw new ClusterError('NO_LEADER', { message: `Replica set ${name} has no leader now.` });
}
