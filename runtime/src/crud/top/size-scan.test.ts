import assert from 'node:assert/strict';
import { it } from 'node:test';
import { createSpace } from '../../sharding/spaces/space-access.ts';
import { MovingBuckets, rows } from '../../test-doubles/storages/moving-buckets.ts';
import { SizeScan } from './size-scan.ts';

it('a size scan reads the heaviest bucket first, and outlasts a dropped space', async () => {
  const { storage } = (await new MovingBuckets().start()).a;
  await createSpace(storage, { ...rows, name: 'more' });
  await storage.write((changes) => changes.insert('more', [5000, 150, 'x'.repeat(50_000)]));
  const scan = new SizeScan(() => storage.engine, 1);
  while (scan.largest().length === 0) scan.step();
  assert.equal(scan.step(), false);
  const early = scan.largest();
  assert.partialDeepStrictEqual(early, [{ key: '5000', rows: 1, spaces: ['more'] }]);
  await storage.write((changes) => changes.dropSpace('more'));
  while (!scan.step());
  assert.deepEqual(scan.largest(), early);
});
