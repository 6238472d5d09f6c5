/** A sink that follows the manual ends up with the cluster's rows, even if a failover loses changes that it has got. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { connect } from '@tonearm/runtime/client';
import { defineRole, defineSpace, stream } from '@tonearm/runtime/role';
import { CONFIG_BUSY, FAILING_OVER } from '../../lifecycle/expected-errors.ts';
import { despite, eventually, UNREACHABLE, waitUntil } from '../../support/wait-until.ts';
import { startCluster } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

const items = defineSpace({
  name: 'item',
  fields: { id: 'unsigned', text: 'string' },
  primaryKey: ['id'],
  shardingKey: ['id'],
});
const feed = stream({ name: 'feed', spaces: [items] });
const application = { roles: [defineRole({ name: 'catalog', spaces: [items], streams: [feed] })] };

const PATIENCE_MS = 120_000;
const IDS = Array.from({ length: 20 }, (_, id) => id);
/** The follower is still starting, or the others have not yet noticed that it is back and that the leader has died. */
const NOT_PROMOTABLE_YET = [
  UNREACHABLE,
  FAILING_OVER,
  CONFIG_BUSY,
  /\b(STATE_FORBIDS|NOT_IN_SYNC|NO_COORDINATOR|PROMOTION_PENDING)\b/,
];

for (const failover of ['stateful', 'eventual', 'disabled'] as const) {
  describeSimulated(`a mirror in mode ${failover}`, () => {
    it('is exact after a replica set has lost rows', async () => {
      await using cluster = await startCluster(application, {
        replicaSets: [
          { name: 'b', roles: ['crud-router', 'crud-storage', 'catalog'] },
          { name: 'a', roles: ['crud-storage', 'catalog'], instances: 2 },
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
          await waitUntil(
            'a write',
            despite([FAILING_OVER], () => space.replace({ id, text })),
            PATIENCE_MS,
          );
        const stored = new Map<number, string>();
        for await (const row of space.pairs([])) stored.set(row.id, row.text);
        const compare = async (): Promise<void> => {
          await consume();
          assert.deepEqual(new Map([...mirror].map(([id, row]) => [id, row.text])), stored);
        };
        await eventually(
          'the mirror to equal the rows',
          despite([FAILING_OVER], compare),
          PATIENCE_MS,
        );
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
      const before = new Map(positions);
      await leader.kill();
      follower.start();
      const isReplaced = {
        eventual: async () => true,
        stateful: async () => {
          const force = { replicaSetUuid, to, force: true, stopped: [stopped] };
          const answer = await follower.request('POST', '/admin/promote', force);
          if (answer.status !== 200) throw new Error(JSON.stringify(answer.body));
          return true;
        },
        disabled: async () => {
          const command = ['repair', 'disable', leader.name, '--yes'];
          const { exitCode, problems } = await runTonearm(cluster, command);
          if (exitCode !== 0) throw new Error(problems);
          return true;
        },
      }[failover];
      await waitUntil(
        'the follower to be made leader',
        despite(NOT_PROMOTABLE_YET, isReplaced),
        PATIENCE_MS,
      );
      const texts = await write(IDS, 'new');
      assert.ok(texts.length < IDS.length + added.length, 'No row was lost.');
      const hasNewEpoch = [...before].some(
        ([bucket, [epoch]]) => positions.get(bucket)![0] > epoch,
      );
      assert.ok(hasNewEpoch, 'No bucket has started a new epoch.');
    });
  });
}
