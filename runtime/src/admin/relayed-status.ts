/** Fetches another instance's status for a client that cannot reach it. */
import { addressOf } from '../config/core/topology/leader-order.ts';
import { nameIn } from '../config/core/topology/names.ts';
import type { Topology } from '../contract/cluster-config.ts';
import type { InstanceStatus } from '../contract/instance-status.ts';
import { ClusterError } from '../foundation/errors.ts';
import { instanceMethods } from '../membership/peer-methods.ts';
import { callPeer } from '../net/peer-method.ts';
import type { Peers } from '../net/peers.ts';

const TIMEOUT_MS = 1000;

export async function relayedStatus(
  peers: Peers,
  topology: Topology,
  uuid: string,
): Promise<InstanceStatus> {
  const address = addressOf(topology, uuid);
  if (address === undefined) {
    const message = `Instance ${uuid} is not in the config.`;
    throw new ClusterError('NOT_FOUND', { field: 'of', message });
  }
  try {
    const options = { timeoutMs: TIMEOUT_MS };
    return await callPeer(peers, address, instanceMethods.status, { extended: true }, options);
  } catch (cause) {
    const message = `Instance ${nameIn(topology)(uuid)} does not respond.`;
    throw new ClusterError('PEER_UNREACHABLE', { message, cause });
  }
}
