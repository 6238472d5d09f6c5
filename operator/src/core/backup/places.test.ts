import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildCluster } from '../../testing/cluster-objects.ts';
import { RolloutWorld } from '../../testing/rollout-world.ts';
import { wantedSections } from '../wanted-sections.ts';
import { backupSources, credentialsOf } from './places.ts';

describe('spec.backup', () => {
  const s3 = { bucket: 'b', credentialsSecretName: 's3' };

  it('restarts no pod for S3, and mounts a PVC in every pod by a rolling update', () => {
    const world = new RolloutWorld(buildCluster()).run();
    const pods = (): string[] =>
      world.snapshot().pods.map(({ metadata }) => JSON.stringify(metadata));
    const before = pods();
    world.declare({ backup: { destination: { s3 } } }).run();
    assert.deepEqual(pods(), before);
    world.declare({ backup: { destination: { claimName: 'shared' } } }).run();
    for (const { spec } of world
      .snapshot()
      .statefulSets.filter(({ metadata }) => !metadata.name.endsWith('etcd'))) {
      assert.match(JSON.stringify(spec), /TONEARM_BACKUP_VOLUME.*"claimName":"shared"/);
    }
    const kept = pods().filter((pod) => before.includes(pod) && !pod.includes('etcd'));
    assert.deepEqual(kept, []);
  });

  it('names the field and the key that its Secret lacks', () => {
    const cluster = buildCluster({ backup: { destination: { s3 } } });
    const configSources = backupSources(
      cluster,
      credentialsOf('s3', { AWS_ACCESS_KEY_ID: 'id\n' }),
    );
    assert.deepEqual(wantedSections({ cluster, configSources }), {
      kind: 'unusable',
      reason: 'ConfigSourceUnusable',
      message:
        'spec.backup.destination.s3.credentialsSecretName: Secret s3 has no key AWS_SECRET_ACCESS_KEY.',
    });
  });
});
