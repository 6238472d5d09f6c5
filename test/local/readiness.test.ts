import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { LocalCluster } from '../support/local-cluster.ts';
import { LocalInstance } from '../support/local-instance.ts';
import { startStateboard } from '../support/stateboard.ts';
import { waitUntil } from '../support/wait-until.ts';

describe('the readiness of a storage follower', () => {
  let stateboard: Awaited<ReturnType<typeof startStateboard>>;
  let cluster: LocalCluster;

  before(async () => {
    stateboard = await startStateboard();
    const provider = stateboard.provider('/readiness');
    cluster = await LocalCluster.start({ provider, storages: [2] });
  });
  after(async () => {
    await cluster.stop();
    await stateboard.stop();
  });

  it('is lost while it cannot replicate, and returns when it is in sync', async (t) => {
    const leader = await cluster.leaderOf(0);
    const follower = cluster.storages[0]?.find((instance) => instance !== leader);
    assert.ok(follower !== undefined);
    await follower.stop();
    const { name, httpPort, port, workdir } = follower;
    const environment = { TONEARM_CLUSTER_COOKIE: 'another-cookie' };
    const stranger = new LocalInstance({ name, httpPort, port, workdir, environment });
    t.after(() => stranger.stop());
    stranger.start();
    const answer = await waitUntil(
      'the follower runs its roles',
      async () => {
        const found = await stranger.request('GET', '/health/ready');
        return (found.body as { state: string }).state === 'RolesConfigured' && found;
      },
      60_000,
    );
    assert.equal(answer.status, 503);
    assert.match((answer.body as { reason: string }).reason, /in sync/);
    assert.equal((await leader.request('GET', '/health/ready')).status, 200);
    await stranger.stop();
    follower.start();
    await cluster.ready();
  });
});
