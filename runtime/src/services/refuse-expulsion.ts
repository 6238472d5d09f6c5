/** Asks the replica sets that a change makes smaller who is in sync (`check-expulsion.ts`). */
import type { Topology } from '../contract/cluster-config.ts';
import { checkExpulsion, shrinkingSets } from '../core/failover/check-expulsion.ts';
import type { Peers } from '../ports/peers.ts';
import { askStatus } from './failover-overview.ts';

export async function refuseExpulsion(
  peers: Peers,
  present: Topology,
  wanted: Topology,
): Promise<void> {
  const checks = shrinkingSets(present, wanted).map(async (set) => {
    const answers = set.members.map(async ({ uuid, address }) => {
      const status = await askStatus(peers, address);
      // Its successor may answer at its address.
      const view = status?.uuid === uuid ? status.replicaSet : null;
      return view === null ? [] : [[uuid, view] as const];
    });
    checkExpulsion(set, new Map((await Promise.all(answers)).flat()));
  });
  await Promise.all(checks);
}
