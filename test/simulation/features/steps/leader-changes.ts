/** Changes the leader of a cluster's first storage replica set while clients write. */
import { bodyOf } from '../../../../runtime/src/testing/admin-request.ts';
import { setUuid } from '../../../support/clusters/first-config.ts';
import type { LocalCluster } from '../../../support/clusters/local-cluster.ts';
import type { LocalInstance } from '../../../support/clusters/local-instance.ts';
import { despite } from '../../../support/wait-until.ts';

/** On a busy machine, the follower can fall behind for a moment. It cannot be promoted until it has caught up. */
const FOLLOWER_BEHIND = /\b(STATE_FORBIDS|NOT_IN_SYNC)\b/;

export async function switchOver(cluster: LocalCluster): Promise<void> {
  const promote = async (): Promise<unknown> =>
    bodyOf(await cluster.router.request('POST', '/admin/promote', { replicaSetUuid: setUuid(1) }));
  await cluster.wait('the switchover has finished', despite([FOLLOWER_BEHIND], promote));
}

/** Waits until the follower could take over. Unlike `settled`, this does not need a pause in the writes. */
export function replaceableLeader(cluster: LocalCluster): Promise<LocalInstance> {
  return cluster.wait('both are in sync', async () => {
    const leader = await cluster.leaderOf(0);
    const { replicaSet } = await leader.status();
    return replicaSet?.inSync.length === 2 && leader;
  });
}
