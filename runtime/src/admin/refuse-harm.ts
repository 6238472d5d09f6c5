/** What a valid topology would do to the cluster as it runs now. One that is not valid is refused by the change itself. */

import { patchSections, staleBase, versionOf } from '../config/core/apply-patch.ts';
import { sameJson } from '../config/core/canonical-json.ts';
import { topologyOf } from '../config/core/read-sections.ts';
import { type ClusterConfig, type Topology, topologySchema } from '../contract/cluster-config.ts';
import type { InstanceStatus } from '../contract/instance-status.ts';
import type { ConfigPatch } from '../contract/two-phase.ts';
import { checkExpulsion, shrinkingSets } from '../failover/core/check-expulsion.ts';
import { askStatus } from '../failover/failover-overview.ts';
import { refuseModeWhilePaused } from '../failover/failover-pause.ts';
import { ClusterError } from '../foundation/errors.ts';
import type { Peers } from '../net/peers.ts';

export interface RunningCluster {
  readonly config: { readonly active: ClusterConfig | undefined };
  readonly peers: Peers;
  /** Of this instance. */
  readonly status: () => Promise<InstanceStatus>;
}

/** Rejects with NOT_IN_SYNC or STATE_FORBIDS; with CONFIG_STALE_BASE when the topology has changed meanwhile. */
export async function refuseHarm(cluster: RunningCluster, patch: ConfigPatch): Promise<void> {
  const { active } = cluster.config;
  if (active === undefined) return;
  const patched = patchSections(active.sections, patch);
  if (patched.kind === 'refused') return;
  const section = patched.sections['topology'];
  if (section === active.sections['topology']) return;
  const { data: wanted } = topologySchema.safeParse(section);
  if (wanted === undefined) return;
  const present = topologyOf(active);
  refuseModeWhilePaused(present, wanted, (await cluster.status()).isFailoverPaused);
  await refuseExpulsion(cluster.peers, present, wanted);
  // Silent members take their time: the patch would undo what was changed meanwhile.
  const now = cluster.config.active;
  if (sameJson(now?.sections['topology'], active.sections['topology'])) return;
  const { message } = staleBase(versionOf(now), versionOf(active));
  throw new ClusterError('CONFIG_STALE_BASE', { message });
}

/** Asks the replica sets that a change makes smaller who is in sync. */
async function refuseExpulsion(peers: Peers, present: Topology, wanted: Topology): Promise<void> {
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
