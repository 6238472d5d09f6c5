/** Tests with real processes that a rolling update repairs a role which fails only on a leader. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import type { Cluster } from '@tonearm/operator/api';
import { kstatusOf } from '../../../operator/src/testing/kstatus.ts';
import { onlyInSoak } from '../../support/soak.ts';
import { needsKubectl, TonearmUp } from '../../support/tonearm-up.ts';
import { waitUntil } from '../../support/wait-until.ts';

const manifest = {
  apiVersion: 'tonearm.dev/v1alpha1',
  kind: 'Cluster',
  metadata: { name: 'failing' },
  spec: {
    image: 'localhost/failing',
    bucketCount: 30,
    failover: { failoverTimeoutSeconds: 10, fencing: { mode: 'Lease', ttlSeconds: 10 } },
    replicaSets: [
      { name: 'router', roles: ['failover-coordinator', 'crud-router'] },
      { name: 'storage', initialReplicas: 2, roles: ['store'], volume: { size: '1Gi' } },
    ],
  },
};

describe('a role that fails only on a leader', {
  skip: onlyInSoak.skip || needsKubectl.skip,
}, () => {
  const up = new TonearmUp();
  after(async () => {
    await up.stop();
    up.remove();
  });

  it('is repaired by a rolling update', async () => {
    writeFileSync(path.join(up.folder, 'cluster.yaml'), JSON.stringify(manifest));
    up.start('--app', path.join(import.meta.dirname, '../../local/fixtures/leader-fails'));
    const cluster = (): Promise<Cluster> => up.get<Cluster>('tcl/failing');
    await up.wait('the role to fail', async () =>
      (await cluster()).status?.conditions?.some(({ reason }) => reason === 'InstanceBroken'),
    );
    const patch = JSON.stringify({ spec: { env: [{ name: 'FIXED', value: 'yes' }] } });
    await up.kubectl('patch', 'tcl/failing', '--type=merge', '-p', patch);
    const result = await waitUntil(
      'the update to end',
      async () => {
        const found = await cluster();
        return kstatusOf(found) !== 'InProgress' && found;
      },
      300_000,
      500,
    );
    assert.equal(kstatusOf(result), 'Current', JSON.stringify(result.status?.conditions));
    assert.equal(result.status?.readyInstances, 3);
  });
});
