/**
 * Tests autoscaling with real instances under a small memory limit. Storage replica sets are added automatically. Once
 * their number reaches the maximum, they must fill up safely. `AUTOSCALED` must be alone in a group of 100 buckets.
 */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { rebalancerOverviewSchema } from '@tonearm/runtime/internal/contract';
import type { Answer } from '../../../../runtime/src/testing/admin-request.ts';
import type { OperatedCluster } from '../../../support/clusters/operated-cluster.ts';

/** The name is so long that a row takes 40 KB. The memory limit leaves only 32 MiB for rows, so storages fill fast. */
const ROW = { name: 'n'.repeat(40_000), department: 'd', position: 'p', salary: 1 };
const WRITERS = 10;
export const AUTOSCALED = {
  name: 'storage',
  initialReplicas: 1,
  roles: ['app.roles.storage'],
  volume: { size: '1Gi' },
  resources: { limits: { memory: '192Mi' } },
  autoscaling: { maxCount: 2, memoryThresholdPercent: 40 },
};

export function itAutoscales(up: OperatedCluster): void {
  let written = 0;
  const insert = (): Promise<Answer> =>
    up.request('POST', '/employee', { employee_id: `e${written++}`, ...ROW });

  /** Inserts rows until there are `count` of them, or returns the first response that is not a success. */
  async function fillTo(count: number): Promise<string | undefined> {
    while (written < count) {
      const answers = await Promise.all(Array.from({ length: WRITERS }, insert));
      const refusal = answers.find(({ status }) => status !== 201);
      if (refusal !== undefined) return JSON.stringify(refusal);
    }
    return undefined;
  }

  async function buckets(): Promise<string> {
    const storages = [...(await up.buckets())].filter(([name]) => name.startsWith('storage-'));
    return storages.map(([, count]) => count).join();
  }

  /** The buckets are placed by size, so their counts are only about equal. */
  async function areShared(): Promise<boolean> {
    const [first = 0, second = 0, ...others] = (await buckets()).split(',').map(Number);
    return first + second === 100 && Math.abs(first - second) <= 20 && others.length === 0;
  }

  it('adds one replica set above the threshold, which then relieves the first', async () => {
    assert.equal(await buckets(), '100');
    assert.equal(await fillTo(450), undefined);
    await up.wait('two storages share the buckets', areShared);
    await up.reaches('Realised');
    await up.wait('each is within a twentieth of its share of the bytes', async () => {
      const status = await up.tonearm('rebalance', 'status', '--output', 'json');
      const { groups } = rebalancerOverviewSchema.parse(JSON.parse(status));
      const { replicaSets } = groups.find(({ group }) => group === 'default')!;
      const [first = 0, second = 0] = replicaSets.map(({ memoryBytes }) => memoryBytes ?? 0);
      return Math.abs(first - second) < 0.05 * (first + second);
    });
    await up.reaches('Healthy', 'Degraded');
  });

  it('reports the maximum, rejects writes when memory is full, and still reads', async () => {
    assert.match((await fillTo(2000)) ?? '', /MEMORY_FULL/);
    assert.equal((await up.request('GET', '/employee/e0')).status, 200);
    await up.reaches('AutoscalingLimitReached', 'Degraded');
    assert.ok(await areShared(), await buckets());
  });
}
