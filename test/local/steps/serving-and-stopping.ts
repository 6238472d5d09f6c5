import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import type { LocalCluster } from '../../support/clusters/local-cluster.ts';
import type { SharedCluster } from '../../support/clusters/shared-cluster.ts';
import { waitUntil } from '../../support/wait-until.ts';

const JANE = {
  employee_id: 'jane',
  name: 'Jane Doe',
  department: 'Delivery',
  position: 'Developer',
  salary: 20_000,
};

/** Needs a new cluster of the employees example, with two storages. */
export function serving(shared: SharedCluster): void {
  describe('a cluster of real processes with a stateboard', () => {
    let cluster: LocalCluster;

    before(() => {
      cluster = shared();
    });

    it('has a leader in each replica set, and all its instances in sync', async () => {
      assert.equal(await cluster.settled(0), cluster.storages[0]?.[0]);
      assert.equal(await cluster.settled(1), cluster.storages[1]?.[0]);
    });

    it('stores an employee once and returns it', async () => {
      const { router } = cluster;
      assert.deepEqual(await router.request('POST', '/employee', JANE), {
        status: 201,
        body: JANE,
      });
      assert.deepEqual(await router.request('GET', '/employee/jane'), { status: 200, body: JANE });
      assert.equal((await router.request('POST', '/employee', JANE)).status, 409);
      assert.equal((await router.request('GET', '/employee/john')).status, 404);
      assert.deepEqual(await router.request('GET', '/employees?salary=15000'), {
        status: 200,
        body: [JANE],
      });
      assert.deepEqual(await router.request('GET', '/employees?salary=25000'), {
        status: 200,
        body: [],
      });
    });
  });
}

/** Needs two storages, the first with a follower. It stops the first one's leader, and kills the second. */
export function stopping(shared: SharedCluster): void {
  describe('a cluster that loses instances', () => {
    let cluster: LocalCluster;

    before(() => {
      cluster = shared();
    });

    it('stops gracefully when the launcher and the instance get the same signal', async () => {
      const leader = await cluster.leaderOf(0);
      process.kill(leader.dataPid, 'SIGTERM');
      // The launcher exits by itself once the instance has stopped. Its own SIGTERM must arrive before that, so the log
      // is polled every millisecond.
      await waitUntil('it stops', () => leader.log().includes('the instance stops'), 30_000, 1);
      await leader.stop('SIGTERM');
      assert.equal(leader.exitCode, 0);
    });

    it('reports a replica set whose instances are all dead', async () => {
      await cluster.storages[1]?.[0]?.crash();
      const issue = await waitUntil('the router reports it', async () => {
        const { issues } = await cluster.router.status();
        return issues.find(({ topic }) => topic === 'unhealthy_replicasets');
      });
      assert.match(issue.message, /storage-2-0/);
    });
  });
}
