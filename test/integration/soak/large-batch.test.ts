import assert from 'node:assert/strict';
import { it } from 'node:test';
import { LocalCluster } from '../../support/clusters/local-cluster.ts';
import { startStateboard } from '../../support/servers/stateboard.ts';
import { BATCH_ROWS, writeLargeBatch } from '../../support/workloads/large-batch.ts';

it('a batch of a million rows changes no leader and fails no other write', async () => {
  await using running = new AsyncDisposableStack();
  const stateboard = running.adopt(await startStateboard(), (started) => started.stop());
  const starting = LocalCluster.start({
    provider: stateboard.provider('/batch'),
    storages: [2, 2],
    fencingTtlSeconds: 2,
  });
  const cluster = running.adopt(await starting, (started) => started.stop());
  const leaders = (): Promise<unknown> =>
    Promise.all(
      [0, 1].map(async (set) => {
        const leader = await cluster.settled(set);
        return [leader.name, (await leader.status()).replicaSet?.position.term];
      }),
    );
  const before = await leaders();
  const { stored, waitsMs, errors } = await writeLargeBatch(cluster);
  assert.deepEqual(errors, []);
  assert.equal(stored, BATCH_ROWS);
  assert.ok(waitsMs.length > 1, 'the other client was served during the batch');
  assert.deepEqual(await leaders(), before);
});
