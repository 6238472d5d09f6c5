/** Gives a simulated client of the bank workload its own vshard router, like the one that every real instance has. */
import type { Topology, VshardGroups } from '../../../runtime/src/contract/cluster-config.ts';
import type { KnownLeader } from '../../../runtime/src/failover/leadership-engine.ts';
import type { Clock } from '../../../runtime/src/foundation/clock.ts';
import type { Peers } from '../../../runtime/src/net/peers.ts';
import { RouterService } from '../../../runtime/src/sharding/router/router-service.ts';
import { BANK, type Total } from '../../bank/bank.ts';
import { type BankRouter, BANK_TIMEOUT_MS as timeoutMs } from '../../bank/bank-clients.ts';

export interface SimulatedRouterOptions {
  readonly clock: Clock;
  readonly peers: Peers;
  readonly topology: Topology;
  readonly groups: VshardGroups;
  readonly leaderOf: (replicaSetUuid: string) => KnownLeader | undefined;
}

export function simulatedBankRouter(
  name: string,
  { topology, groups, ...options }: SimulatedRouterOptions,
  role = BANK,
): BankRouter {
  const router = new RouterService({
    ...options,
    ownUuid: name,
    storesBuckets: () => true,
    topology: () => topology,
    groups: () => groups,
  });
  void router.routes.run(new AbortController().signal);
  return {
    call: (mode, fn, args) => router.call({ bucketId: args[0], mode, role, fn, args, timeoutMs }),
    async totals() {
      const found = await router.whole.read({ role: BANK, fn: 'total', args: [], timeoutMs });
      return [...(found as ReadonlyMap<string, Total>).values()];
    },
  };
}
