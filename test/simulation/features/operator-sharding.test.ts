/** Adds, loses and fills storages of the cluster in `docs/guides/scaling.md`. Each step builds on the one before. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { before, describe, it } from 'node:test';
import { AUTOSCALED, itAutoscales } from '../../integration/up/steps/autoscaling.ts';
import { itAcceptsDataLoss } from '../../integration/up/steps/data-loss.ts';
import { operatedCluster } from './support/operated-cluster.ts';
import { describeSimulated } from './support/simulated-suite.ts';

const GUIDE = path.resolve(import.meta.dirname, '../../../docs/guides/scaling.md');

describeSimulated('sharding under the operator', () => {
  const up = operatedCluster();
  before(async () => {
    const page = readFileSync(GUIDE, 'utf8');
    const manifest =
      /^```yaml\n(apiVersion:[\s\S]*?)^```/m.exec(page)?.[1] ?? assert.fail('no manifest');
    // The guide's 3000 buckets would only take longer to move.
    const small = manifest.replace('bucketCount: 3000', 'bucketCount: 600');
    // `bucketCount` is for the group `default`, which has no storage until the last step.
    await up.launch(`${small}  bucketCount: 100\n`);
  });

  describe('groups of replica sets', () => {
    it('have the buckets that the Cluster declares for them', async () => {
      await up.hasBuckets({ 'hot-1': 600, 'cold-1': 300 });
    });

    it('rebalance within each group, except for a locked replica set', async () => {
      await up.api.patch('trs/employees-hot-1', { spec: { locked: true } });
      await up.editTemplate('hot', { count: 2 });
      await up.hasBuckets({ 'hot-1': 600, 'hot-2': 0, 'cold-1': 300 });
      // No bucket has moved, but that could also mean that rebalancing has not started yet. The status must therefore
      // show that the rebalancer knows of the lock.
      assert.match(
        await up.tonearm('rebalance', 'status'),
        /employees-hot-1 \(locked\) +1 +600 +600/,
      );
      await up.api.patch('trs/employees-hot-1', { spec: { locked: false } });
      await up.hasBuckets({ 'hot-1': 300, 'hot-2': 300, 'cold-1': 300 });
    });
  });
  describe('storages that are added and removed', () =>
    itAcceptsDataLoss(
      up,
      { 'hot-1': 200, 'hot-2': 200, spare: 200 },
      { 'hot-1': 300, 'hot-2': 300, 'cold-1': 300 },
    ));
  describe('a storage template with autoscaling', () => {
    before(async () => {
      const { spec } = await up.resource();
      await up.editSpec({ replicaSets: [...spec.replicaSets, AUTOSCALED] });
      await up.hasBuckets({ 'storage-1': 100 });
    });

    itAutoscales(up);
  });
});
