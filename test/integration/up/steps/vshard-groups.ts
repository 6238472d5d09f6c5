/** Tests vshard groups with their own buckets, and a locked replica set. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { OperatedCluster } from '../../../support/operated-cluster.ts';

export function itKeepsGroupsApart(up: OperatedCluster): void {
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
}
