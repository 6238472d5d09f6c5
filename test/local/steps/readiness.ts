import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LocalInstance, NOT_SERVING } from '../../support/clusters/local-instance.ts';
import type { SharedCluster } from '../../support/clusters/shared-cluster.ts';
import { despite, waitUntil } from '../../support/wait-until.ts';

export function readiness(shared: SharedCluster): void {
  describe('the readiness of a storage follower', () => {
    it('is lost while it cannot replicate, and returns when it is in sync', async (t) => {
      const cluster = shared();
      const leader = await cluster.leaderOf(0);
      const follower = cluster.storages[0]?.find((instance) => instance !== leader);
      assert.ok(follower !== undefined);
      await follower.stop();
      const { name, httpPort, port, workdir } = follower;
      const environment = { TONEARM_CLUSTER_COOKIE: 'another-cookie' };
      const stranger = new LocalInstance({ name, httpPort, port, workdir, environment });
      t.after(() => stranger.crash());
      stranger.start();
      const answer = await waitUntil(
        'the follower runs its roles',
        despite(NOT_SERVING, async () => {
          const found = await stranger.request('GET', '/health/ready');
          return (found.body as { state: string }).state === 'RolesConfigured' && found;
        }),
      );
      assert.equal(answer.status, 503);
      assert.match((answer.body as { reason: string }).reason, /in sync/);
      assert.equal((await leader.request('GET', '/health/ready')).status, 200);
      await stranger.stop();
      follower.start();
      await cluster.ready();
    });
  });
}
