/** A sink that follows the manual ends up with the cluster's rows, even if a failover loses changes that it has got. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { connect } from '@tonearm/runtime/client';
import { startCluster } from '@tonearm/runtime/testing';
import { runTonearm } from '../../support/tonearm-command.ts';
import { waitUntil } from '../../support/wait-until.ts';
import { items } from './fixtures/items.ts';

const PATIENCE_MS = 120_000;
const IDS = Array.from({ length: 20 }, (_, id) => id);

for (const failover of ['stateful', 'eventual', 'disabled'] as const) {
  it(`a mirror is exact after a replica set has lost rows in mode ${failover}`, async () => {
    await using cluster = await startCluster({
      main: new URL('fixtures/stream-application.ts', import.meta.url),
      replicaSets: [
        { name: 'router', roles: ['crud-router'] },
        { name: 'a', roles: ['crud-storage', 'catalog'], instances: 2 },
        { name: 'b', roles: ['crud-storage', 'catalog'] },
      ],
      failover,
      bucketCount: 10,
      timeoutMs: PATIENCE_MS,
    });
    const { addresses, password } = cluster;
    await using client = await connect({ addresses, password, timeoutMs: 30_000 });
    const space = client.space(items);
    const mirror = new Map<number, { readonly text: string; readonly bucket: number }>();
    const positions = new Map<number, readonly [epoch: number, number: number]>();
    const clear = (bucket: number): void => {
      for (const [id, row] of mirror) if (row.bucket === bucket) mirror.delete(id);
    };
    const consume = async (): Promise<void> => {
      const batch = await client.stream<typeof items>('feed').read({ waitMs: 200 });
      for (const { bucket, epoch, number, operation, after } of batch?.events ?? []) {
        const [lastEpoch, lastNumber] = positions.get(bucket) ?? [0, 0];
        if (epoch < lastEpoch || (epoch === lastEpoch && number <= lastNumber)) continue;
        positions.set(bucket, [epoch, number]);
        if (after !== null) mirror.set(after.id, { text: after.text, bucket });
        if (operation === 'clear') clear(bucket);
      }
      await batch?.acknowledge();
    };
    /** Writes rows, and returns the texts of all rows once the mirror has the same. */
    const write = async (ids: readonly number[], text: string): Promise<readonly string[]> => {
      for (const id of ids)
        await waitUntil('a write', () => space.replace({ id, text }), PATIENCE_MS);
      const stored = new Map<number, string>();
      for await (const row of space.pairs([])) stored.set(row.id, row.text);
      const compare = async (): Promise<true> => {
        await consume();
        assert.deepEqual(new Map([...mirror].map(([id, row]) => [id, row.text])), stored);
        return true;
      };
      await waitUntil('the mirror to equal the rows', compare, PATIENCE_MS);
      return [...stored.values()];
    };

    await write(IDS, 'kept');
    await cluster.waitUntilHealthy();
    const leader = await cluster.leader('a');
    const follower = cluster.replicaSet('a').find((one) => one !== leader)!;
    const [{ uuid: stopped }, { uuid: to, replicaSetUuid }] = [
      await leader.status(),
      await follower.status(),
    ];
    await follower.stop();
    const added = IDS.map((id) => id + 100);
    await write([...IDS, ...added], 'lost');
    await leader.kill();
    follower.start();
    const isReplaced = {
      eventual: async () => true,
      stateful: async () => {
        const force = { replicaSetUuid, to, force: true, stopped: [stopped] };
        const answer = await follower.request('POST', '/admin/promote', force);
        assert.equal(answer.status, 200, JSON.stringify(answer.body));
        return true;
      },
      disabled: async () => {
        const httpPort = Number(new URL(cluster.url).port);
        const command = ['repair', 'disable', leader.name, '--yes'];
        const { exitCode, problems } = await runTonearm({ httpPort }, command, password);
        assert.equal(exitCode, 0, problems);
        return true;
      },
    }[failover];
    await waitUntil('the follower to be made leader', isReplaced, PATIENCE_MS);
    const texts = await write(IDS, 'new');
    assert.ok(texts.length < IDS.length + added.length, 'No row was lost.');
  });
}
