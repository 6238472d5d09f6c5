/** Tests with real processes that a rolling update repairs a role which fails only on a leader. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { kstatusOf } from '../../../operator/src/testing/kstatus.ts';
import { LONG_LEASE, OperatedCluster } from '../../support/clusters/operated-cluster.ts';
import { waitUntil } from '../../support/wait-until.ts';

const manifest = {
  apiVersion: 'tonearm.dev/v1alpha1',
  kind: 'Cluster',
  metadata: { name: 'failing' },
  spec: {
    image: 'localhost/failing',
    bucketCount: 30,
    failover: LONG_LEASE,
    replicaSets: [
      { name: 'router', roles: ['failover-coordinator', 'crud-router'] },
      { name: 'storage', initialReplicas: 2, roles: ['store'], volume: { size: '1Gi' } },
    ],
  },
};

describe('a role that fails only on a leader', () => {
  const up = new OperatedCluster('failing');
  after(() => up.remove());

  it('is repaired by a rolling update', async () => {
    writeFileSync(path.join(up.folder, 'cluster.yaml'), JSON.stringify(manifest));
    up.start('--app', path.join(import.meta.dirname, '../../local/fixtures/leader-fails'));
    await up.exists();
    await up.wait('the role to fail', async () =>
      (await up.resource()).status?.conditions?.some(({ reason }) => reason === 'InstanceBroken'),
    );
    await up.editSpec({ env: [{ name: 'FIXED', value: 'yes' }] });
    const result = await waitUntil(
      'the update to end',
      async () => {
        const found = await up.resource();
        return kstatusOf(found) !== 'InProgress' && found;
      },
      300_000,
      500,
    );
    assert.equal(kstatusOf(result), 'Current', JSON.stringify(result.status?.conditions));
    assert.equal(result.status?.readyInstances, 3);
  });
});
