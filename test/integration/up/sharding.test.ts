/** Adds, loses and fills storages of the cluster in `docs/guides/rebalancing.md`. Each step builds on the one before. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe } from 'node:test';
import { LONG_LEASE, OperatedCluster } from '../../support/operated-cluster.ts';
import { itAutoscales } from './steps/autoscaling.ts';
import { itAcceptsDataLoss } from './steps/data-loss.ts';
import { itKeepsGroupsApart } from './steps/vshard-groups.ts';

const GUIDE = path.resolve(import.meta.dirname, '../../../docs/guides/rebalancing.md');

describe('sharding under the operator', () => {
  const up = new OperatedCluster();
  before(async () => {
    const page = readFileSync(GUIDE, 'utf8');
    const manifest = /^```yaml\n([\s\S]*?)^```/m.exec(page)?.[1] ?? assert.fail('no manifest');
    // The guide's 3000 buckets would only take longer to move.
    const small = manifest.replace('bucketCount: 3000', 'bucketCount: 600');
    // `bucketCount` is for the group `default`, which has no storage until the last step.
    await up.launch(`${small}  bucketCount: 100\n  failover: ${JSON.stringify(LONG_LEASE)}\n`);
  });
  after(() => up.remove());

  describe('groups of replica sets', () => itKeepsGroupsApart(up));
  describe('storages that are added and removed', () => itAcceptsDataLoss(up));
  describe('a storage template with autoscaling', () => itAutoscales(up));
});
