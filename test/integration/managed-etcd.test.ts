/** Executes the operator's plans for its managed etcd on real etcd processes, while a client keeps writing. */
import assert from 'node:assert/strict';
import { after, describe, it } from 'node:test';
import { buildCluster } from '../../operator/src/testing/cluster-objects.ts';
import { findEtcd } from '../support/servers/etcd.ts';
import { RealEtcdWorld } from '../support/servers/real-etcd-world.ts';

const binary = findEtcd();
const skip = binary === undefined && 'etcd is not installed';
const QUOTA_BYTES = 4 * 1024 * 1024;

describe('managed etcd', { skip }, () => {
  const failover = { stateProvider: { etcd: { managed: { replicas: 1 } } } };
  const world = new RealEtcdWorld(buildCluster({ failover }), binary ?? '', QUOTA_BYTES);
  let written = 0;
  after(() => world.close());

  const put = (key: string, value: string): Promise<Response> =>
    world.post(0, 'kv/put', { key: btoa(key), value: btoa(value) });

  async function write(): Promise<void> {
    const response = await put(`row/${written++}`, 'x');
    assert.equal(response.status, 200, await response.text());
  }

  async function assertAllRowsOn(ordinal: number): Promise<void> {
    const range = { key: btoa('row/'), range_end: btoa('row0'), count_only: true };
    const response = await world.post(ordinal, 'kv/range', range);
    assert.equal(((await response.json()) as { count: string }).count, String(written));
  }

  it('grows from 1 to 3 members without a failed write', async () => {
    await world.runUntilHealthy(1);
    world.setManaged({ replicas: 3 });
    await world.runUntilHealthy(3, write);
    await assertAllRowsOn(2);
  });

  it('reports and replaces a member that lost its volume', async () => {
    const before = world.cluster.status?.etcdMembers?.[1]?.id;
    world.loseVolume(1);
    const complaints = await world.runUntilHealthy(3, write);
    assert.deepEqual(complaints, ['EtcdMemberDown']);
    assert.notEqual(world.cluster.status?.etcdMembers?.[1]?.id, before);
    await assertAllRowsOn(1);
  });

  it('recovers from NOSPACE, which does not fail the liveness probe', async () => {
    let response: Response;
    do response = await put('large', 'x'.repeat(200_000));
    while (response.ok && (await response.text()) !== '');
    assert.match(await response.text(), /database space exceeded/);
    // The liveness probe ignores NOSPACE through the health check's "exclude" parameter. etcd 3.4.16 and older lack
    // that parameter, so the probe is not checked for them.
    if (!/^3\.4\.(\d|1[0-6])$/.test(await world.version())) {
      assert.equal(await world.probeLiveness(0), 200);
    }
    assert.ok((await world.runUntilHealthy(3)).includes('EtcdNoSpace'));
    await write();
    await assertAllRowsOn(0);
  });

  it('shrinks to 1 member without a failed write', async () => {
    world.setManaged({ replicas: 1 });
    await world.runUntilHealthy(1, write);
    await assertAllRowsOn(0);
  });
});
