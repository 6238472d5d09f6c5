import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ANNOTATIONS } from '../../api/names.ts';
import { buildCluster } from '../../testing/cluster-objects.ts';
import { settledWorld } from '../../testing/snapshots.ts';
import { planCluster } from '../plan-cluster.ts';
import { instancePodSpec } from '../resources/build-stateful-set.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { explainPrivateDirectory } from './shared-directory.ts';

const settled = settledWorld().snapshot();

function given(directory: string, source?: object, mount: object = {}): ClusterSnapshot {
  const volumeMounts = [{ name: 'share', mountPath: '/tmp/share/', ...mount }];
  const podTemplate = source && {
    spec: {
      volumes: [{ name: 'share', ...source }],
      containers: [{ name: 'instance', volumeMounts }],
    },
  };
  const { spec } = buildCluster({ backup: { destination: { directory } }, podTemplate });
  const cluster = { ...settled.cluster, spec };
  const pod = instancePodSpec({ cluster, replicaSet: settled.replicaSets[0]! }) ?? assert.fail();
  return { ...settled, cluster, pods: settled.pods.map((one) => ({ ...one, spec: pod })) };
}

describe('a backup directory', () => {
  const nfs = { nfs: { server: 'files', path: '/' } };

  it('is no archive if each pod has its own', () => {
    for (const snapshot of [
      given('/tmp/backups'),
      given('/var/lib/tonearm/backups'),
      given('/backups'),
      given('/tmp/share', { emptyDir: {} }),
      given('/tmp/shared', nfs),
      given('/tmp/share/../backups', nfs),
      given('/tmp/share', nfs, { subPathExpr: '$(TONEARM_INSTANCE_NAME)' }),
    ]) {
      const said = planCluster(snapshot)
        .status?.conditions?.filter(({ reason }) => reason === 'DirectoryNotShared')
        .map(({ type, status }) => `${type} ${status}`);
      assert.deepEqual(said, ['Degraded True', 'WalArchived False']);
    }
  });

  it('is valid on a shared mount, and under tonearm up', () => {
    const local = given('/tmp/backups');
    const annotations = { [ANNOTATIONS.httpAddress]: '127.0.0.1:1' };
    const pods = local.pods.map((pod) => ({ ...pod, metadata: { ...pod.metadata, annotations } }));
    for (const snapshot of [
      given('/tmp/share', nfs),
      given('/tmp/share/shop', { persistentVolumeClaim: { claimName: 'backups' } }),
      { ...local, pods },
    ])
      assert.equal(explainPrivateDirectory(snapshot), undefined);
  });
});
