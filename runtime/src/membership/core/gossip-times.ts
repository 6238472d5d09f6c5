/** Chooses how often the instances of a cluster gossip. Instances with different timings still work together. */
import type { Topology } from '../../contract/cluster-config.ts';
import { GOSSIP_TIMES, type GossipTimes } from './gossip-state.ts';

const SMALL_CLUSTER = 32;
/** The protocol period is at most this fraction of `failover_timeout`, so that it adds little to failure detection. */
const PERIODS_PER_TIMEOUT = 8;
const SLOWDOWN_MAX = 4;

/**
 * A large cluster with a long `failover_timeout` gossips less often, and waits longer for acks. Every false suspicion
 * is spread to all instances, so on overloaded machines the default timing would add load that causes further ones.
 *
 * Only mode `stateful` is slowed, because in the other modes gossip also announces new leaders.
 */
export function gossipTimesOf({ servers, failover }: Topology): GossipTimes {
  const members = Object.values(servers).filter((server) => server !== 'expelled').length;
  if (members <= SMALL_CLUSTER || failover.mode !== 'stateful') return GOSSIP_TIMES;
  const { periodMs, ackTimeoutMs, syncPeriodMs, helpers } = GOSSIP_TIMES;
  const wanted = (failover.failover_timeout * 1000) / PERIODS_PER_TIMEOUT / periodMs;
  const slowdown = Math.min(SLOWDOWN_MAX, Math.max(1, wanted));
  return {
    periodMs: slowdown * periodMs,
    ackTimeoutMs: slowdown * ackTimeoutMs,
    syncPeriodMs: slowdown * syncPeriodMs,
    helpers,
  };
}
