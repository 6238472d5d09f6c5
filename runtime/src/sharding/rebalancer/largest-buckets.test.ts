import assert from 'node:assert/strict';
import { it } from 'node:test';
import { unknownMethod } from '../../net/peer-method.ts';
import { measureBuckets, shardedShare } from '../../storage/core/memory/buckets/bucket-sizes.ts';
import { typedCalls } from '../../test-doubles/protocol/typed-calls.ts';
import { wireCopy } from '../../test-doubles/simulated/wire-copy.ts';
import { A, B, BUCKETS, MovingBuckets, rows } from '../../test-doubles/storages/moving-buckets.ts';
import { rebalancerMethods } from '../peer-methods.ts';
import { createSpace } from '../spaces/space-access.ts';
import { findLargestBuckets } from './largest-buckets.ts';

it('finds the largest buckets in bounded slices, and names the sets that it cannot measure', async () => {
  const world = await new MovingBuckets().start();
  const { storage } = world.a;
  await createSpace(storage, { ...rows, name: 'more' });
  await storage.write((transaction) => {
    for (let id = 2000; id < 9000; id++) {
      transaction.insert('rows', [id, 7, '']);
      transaction.insert('more', [id, 7, '']);
    }
    transaction.insert('more', [1, 150, 'x'.repeat(500_000)]);
  });
  const sliceRows: number[] = [];
  const survey = {
    ask: async () =>
      [A, B].map((uuid) => ({ uuid, name: uuid, weight: 1, isLocked: false, buckets: undefined })),
    call: typedCalls(async (uuid, method, body) => {
      if (uuid === B) throw unknownMethod(method);
      const { from, lastId } = rebalancerMethods.sizes.input.parse(wireCopy(body));
      const slice = measureBuckets(storage.engine, from, lastId);
      sliceRows.push(slice.sizes.reduce((sum, size) => sum + size.rows, 0));
      return wireCopy(slice);
    }),
  };
  const request = { group: 'default', bucketCount: BUCKETS, count: 2 };
  const { buckets, unmeasured } = await findLargestBuckets(survey, request);
  assert.deepEqual(
    buckets.map((bucket) => [bucket.id, bucket.replicaSet, bucket.rows]),
    [
      [150, A, 6],
      [7, A, 14_005],
    ],
  );
  assert.deepEqual(unmeasured, [B]);
  assert.ok(Math.max(...sliceRows) <= 5000);
  assert.equal(
    sliceRows.reduce((sum, count) => sum + count, 0),
    15_001,
  );
  world.end();
});

it('does not attribute unsharded rows to buckets', async () => {
  const world = await new MovingBuckets().start();
  const { storage } = world.a;
  assert.ok(shardedShare(storage.engine) > 0.7);
  const format = rows.format.filter(({ name }) => name !== 'bucket_id');
  await createSpace(storage, { name: 'plain', format, indexes: rows.indexes.slice(0, 1) });
  await storage.write((transaction) => transaction.insert('plain', [1, 'x'.repeat(5_000_000)]));
  assert.ok(shardedShare(storage.engine) < 0.1);
  world.end();
});
