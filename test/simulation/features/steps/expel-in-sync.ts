/** Tests manually expelling the only instance that has all acknowledged rows. */
import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import {
  FAILING_OVER,
  NO_SPACE_YET,
  UNROUTED,
  untilAccepted,
} from '../../../support/clients/until-accepted.ts';
import { setUuid } from '../../../support/clusters/first-config.ts';
import type { LocalCluster } from '../../../support/clusters/local-cluster.ts';
import { type LocalInstance, NOT_SERVING } from '../../../support/clusters/local-instance.ts';
import type { SharedCluster } from '../../../support/clusters/shared-cluster.ts';
import { despite, waitUntil } from '../../../support/wait-until.ts';

/** Needs the application of `calls.ts`, a short lease, and one storage of two instances whose first leads. */
export function expelInSync(shared: SharedCluster): void {
  describe('the last in-sync member of a replica set', () => {
    let cluster: LocalCluster;
    let leader: LocalInstance;
    let behind: LocalInstance;
    let leaderUuid = '';

    before(async () => {
      cluster = shared();
      leader = await cluster.leaderOf(0);
      leaderUuid = (await leader.status()).uuid;
      behind = cluster.storages[0]?.find((one) => one !== leader) ?? assert.fail();
      await behind.crash();
      await untilAccepted(
        'a row is acknowledged without the follower',
        [FAILING_OVER, NO_SPACE_YET, UNROUTED],
        () =>
          cluster.router.request('POST', '/crud/replace_object', {
            space: 'notes',
            object: { id: 1 },
          }),
      );
    });

    /**
     * Expels the leader. If the follower is down, the same edit disables it, because a config change needs every
     * enabled instance to take part.
     */
    const expelLeader = (isOtherDown: boolean, by?: string): Promise<void> =>
      cluster.editTopology(({ servers, replicasets }) => {
        servers[leaderUuid] = 'expelled';
        const set = replicasets[setUuid(1)] as { failover_priority: string[] };
        set.failover_priority = set.failover_priority.filter((uuid) => uuid !== leaderUuid);
        for (const uuid of set.failover_priority) {
          Object.assign(servers[uuid] as object, { disabled: isOtherDown });
        }
      }, by);

    for (const [who, by] of [
      ['an administrator', '/admin/config'],
      ['a role', '/config'],
    ]) {
      it(`cannot be expelled by ${who} while it responds`, async () => {
        const refusal = /NOT_IN_SYNC.*Nothing was changed.*set-1.*storage-1-0/;
        await assert.rejects(expelLeader(true, by), refusal);
        assert.equal((await leader.status()).replicaSet?.writable, true);
      });
    }

    it('can be expelled once it is lost, and an issue reports the data loss', async () => {
      await leader.crash();
      behind.start();
      await waitUntil(
        'the follower is back',
        despite(NOT_SERVING, async () => (await behind.status()).state === 'RolesConfigured'),
      );
      // A config change is rejected while gossip reports an enabled instance as down.
      const { uri } = await behind.status();
      await waitUntil('the router knows that the follower is back', async () => {
        const { membership } = await cluster.router.status();
        return membership.some((one) => one.uri === uri && one.status === 'alive');
      });
      await expelLeader(false);
      assert.equal(await cluster.leaderOf(0), behind);
      const { level, message } = await waitUntil(
        'the loss is an issue',
        async () =>
          (await behind.status()).issues.find(({ topic }) => topic === 'forced-promotion'),
        5000,
      );
      assert.equal(level, 'critical');
      assert.match(message, /given up when storage-1-1 .* all in-sync members were expelled/);
    });
  });
}
