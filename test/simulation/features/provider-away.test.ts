/** Tests a leader that alone is cut off from the state provider. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { key, requestType } from '../../../runtime/src/net/core/iproto/protocol.ts';
import { rowsApplication } from '../../soak/fixtures/rows.ts';
import { waitUntil } from '../../support/wait-until.ts';
import { startReplicaSet } from './support/clusters.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';

const options = { instances: 2, role: 'soak.rows' };

describeSimulated('a leader that cannot reach the state provider', () => {
  it('is replaced if it alone is cut off, and follows the new leader', async () => {
    await using set = await startReplicaSet(rowsApplication(), { ...options, ttlSeconds: 2 });
    const leader = await set.settled();
    world().network.cut(leader.host, world().etcd.host);
    await waitUntil('another leads', async () => (await set.leader()) !== leader);
    // The old leader cannot reach the state provider, but must still become an in-sync follower of the new leader.
    assert.notEqual(await set.settled(), leader);
  });
});

describeSimulated('a leader that dies while it cannot reach the state provider', () => {
  it('loses only those rows of a local space that no other instance had, and counts them', async () => {
    await using set = await startReplicaSet(rowsApplication({ ack: 'local' }), options);
    const leader = await set.settled();
    const follower = set.instances.find((instance) => instance !== leader)!;
    const client = await set.connect(leader);
    const insert = (version: number): Promise<unknown> =>
      client.request(requestType.INSERT, [
        [key.SPACE_NAME, 'row'],
        [key.TUPLE, [`row-${version}`, 1, version, `label-${version}`, 1, null, 0, '']],
      ]);
    await insert(1);
    await set.settled();
    // The follower must be promoted later although it lacks the next rows, so it has to stay in the in-sync set. The
    // leader is cut off from the state provider, which keeps it from removing the dead follower from that set.
    const heal = world().network.cut(leader.host, world().etcd.host);
    await follower.killDataProcess();
    await Promise.all([2, 3, 4].map(insert));
    const killed = leader.killDataProcess();
    heal();
    await killed;
    follower.start();
    assert.equal(await set.leader(), follower);
    leader.start();
    await set.settled();
    for (const instance of set.instances)
      assert.deepEqual(
        (await set.rowsAt(instance, 'row')).map(([id]) => id),
        ['row-1'],
      );
    const lost = (await leader.status()).issues.filter(({ topic }) => topic === 'lost-rows');
    assert.match(
      lost.map(({ message }) => message).join(),
      /^3 rows of term 1 .* been acknowledged/,
    );
  });
});
