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
  /** Returns the address at which `peers` reaches an instance. Default: that of the binary protocol. */
  readonly addressOf?: (instanceUuid: string) => string | undefined;
  /** The timeout of each call. Default: 5 s. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

const TIMEOUT_MS = 5000;

/** Asks the same leaders over HTTP, where a handler learns that its caller has given up. */
export function overHttp(leaders: Leaders, http: Peers): Leaders {
  return { ...leaders, peers: http, addressOf: (uuid) => httpAddressOf(leaders.topology(), uuid) };
}

function httpAddressOf({ servers }: Topology, uuid: string): string | undefined {
  const server = servers[uuid];
  return server === 'expelled' ? undefined : server?.http_uri;
}

/**
 * Calls a peer method on the leader of a replica set. Rejects with the error of that call, or with NO_LEADER if this
 * instance knows no leader of the replica set.
 */
export async function askLeader<M extends PeerMethod>(
  {
    topology,
    peers,
    leaderOf,
    timeoutMs = TIMEOUT_MS,
    signal,
    addressOf: locate = (uuid) => addressOf(topology(), uuid),
  }: Leaders,
  replicaSetUuid: string,
  method: M,
  body: PeerInput<M>,
): Promise<PeerReply<M>> {
  const leader = leaderOf(replicaSetUuid)?.uuid;
  const address = leader === undefined ? undefined : locate(leader);
  if (address !== undefined)
    return callPeer(peers, address, method, body, { timeoutMs, ...(signal && { signal }) });
  const name = topology().replicasets[replicaSetUuid]?.alias ?? replicaSetUuid;
  throw new ClusterError('NO_LEADER', { message: `Replica set ${name} has no leader now.` });
}
