/**
 * Tests the manifest from `docs/guides/rebalancing.md`: vshard groups with their own buckets, and a locked replica set.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import type { Cluster, ReplicaSet } from '@tonearm/operator/api';
import { needsKubectl, TonearmUp } from '../../support/tonearm-up.ts';

const root = path.resolve(import.meta.dirname, '../../..');

describe('groups of replica sets', needsKubectl, () => {
  const up = new TonearmUp();
  after(async () => {
    await up.stop();
    up.remove();
  });

  async function isUpToDate(): Promise<boolean> {
    const { metadata, status } = await up.get<Cluster>('tcl/employees');
    const condition = status?.conditions?.find(({ type }) => type === 'UpToDate');
    return condition?.status === 'True' && condition.observedGeneration === metadata.generation;
  }

  /** Waits until the spec is reconciled and the storages have these bucket counts. */
  async function buckets(want: Readonly<Record<string, number>>): Promise<void> {
    await up.wait(`buckets ${JSON.stringify(want)}`, async () => {
      const { items } = await up.get<{ readonly items: readonly ReplicaSet[] }>('trs');
      const counts = new Map(items.map((one) => [one.metadata.name, one.status?.bucketCount]));
      const isSo = Object.entries(want).every(
        ([name, count]) => counts.get(`employees-${name}`) === count,
      );
      return isSo && (await isUpToDate());
    });
  }

  async function patch(object: string, spec: unknown): Promise<void> {
    await up.kubectl('patch', object, '--type=merge', '-p', JSON.stringify({ spec }));
  }

  it('have the buckets that the Cluster declares for them', async () => {
    const page = readFileSync(path.join(root, 'docs/guides/rebalancing.md'), 'utf8');
    const manifest = /^```yaml\n([\s\S]*?)^```/m.exec(page)?.[1] ?? assert.fail('no manifest');
    const file = path.join(up.folder, 'cluster.yaml');
    writeFileSync(file, manifest);
    up.start('-f', file, '--app', path.join(root, 'examples/employees'));
    await buckets({ 'hot-1': 3000, 'cold-1': 300 });
  });

  it('rebalance within each group, except for a locked replica set', async () => {
    await patch('trs/employees-hot-1', { locked: true });
    const { spec } = await up.get<Cluster>('tcl/employees');
    const replicaSets = spec.replicaSets.map((template) =>
      template.name === 'hot' ? { ...template, count: 2 } : template,
    );
    await patch('tcl/employees', { replicaSets });
    await buckets({ 'hot-1': 3000, 'hot-2': 0, 'cold-1': 300 });
    // No bucket has moved, but that could also mean that rebalancing has not started yet. The status must therefore
    // show that the rebalancer knows of the lock.
    assert.match(
      await up.tonearm('rebalance', 'status'),
      /employees-hot-1 \(locked\) +1 +3000 +3000/,
    );
    await patch('trs/employees-hot-1', { locked: false });
    await buckets({ 'hot-1': 1500, 'hot-2': 1500, 'cold-1': 300 });
  });
});
