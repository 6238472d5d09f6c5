/** `tonearm up` shows the mistakes of an application in the terminal. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { TonearmUp } from '../support/tonearm-up.ts';

const application = path.join(import.meta.dirname, 'fixtures/mistaken-application');

describe('tonearm up with a faulty application', () => {
  const up = new TonearmUp();
  const fixed = path.join(up.folder, 'fixed');
  after(async () => {
    await up.stop();
    up.remove();
  });

  it('prints the error of a role that fails on the leader only, and is not ready', async () => {
    const storage = {
      name: 'storage',
      count: 1,
      initialReplicas: 2,
      roles: ['notes'],
      volume: { size: '1Gi' },
      env: [{ name: 'FIXED', value: fixed }],
    };
    const cluster = {
      apiVersion: 'tonearm.dev/v1alpha1',
      kind: 'Cluster',
      metadata: { name: 'shop' },
      spec: { image: 'localhost/shop', failover: { mode: 'Disabled' }, replicaSets: [storage] },
    };
    writeFileSync(path.join(up.folder, 'cluster.yaml'), JSON.stringify(cluster));
    up.start('--app', application);
    await up.said(/shop is not ready: .*Role "notes" failed: not fixed yet/);
    assert.doesNotMatch(up.output, /shop: ready/);
  });
});
