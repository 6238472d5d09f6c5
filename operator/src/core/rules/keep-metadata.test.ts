import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LABELS } from '../../api/names.ts';
import { buildCluster } from '../../testing/cluster-objects.ts';
import type { ModelWorld } from '../../testing/model-world.ts';
import { settle, settledWorld, silence } from '../../testing/snapshots.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { keepMetadata } from './keep-metadata.ts';

const SET = 'employees-storage-1';

function unused(world: ModelWorld): readonly string[] {
  settle(world);
  return world
    .snapshot()
    .claims.filter(({ metadata }) => metadata.labels?.[LABELS.unused] === 'true')
    .map(({ metadata }) => metadata.name.replace('data-employees-storage-', ''));
}

describe('the label of unused PVCs', () => {
  it('follows scaling and the removal of a replica set', () => {
    const world = settledWorld();
    assert.deepEqual(unused(world), []);
    world.scale(SET, 1);
    assert.deepEqual(unused(world), ['1-1']);
    world.scale(SET, 2);
    world.editSpec((spec) => ({
      ...spec,
      replicaSets: spec.replicaSets.map((template) => ({ ...template, count: 1 })),
    }));
    assert.deepEqual(unused(world), ['2-0', '2-1']);
  });

  it('is not put on the PVC of a member that has no pod or ReplicaSet, or while the config is in doubt', () => {
    const snapshot = settledWorld().snapshot();
    const bare = { ...snapshot, pods: [], statefulSets: [], replicaSets: [] };
    assert.deepEqual(keepMetadata(bare), []);
    assert.deepEqual(keepMetadata({ ...bare, config: undefined }), []);
    const [first] = snapshot.claims;
    const spare = { ...first!, metadata: { ...first!.metadata, name: `data-${SET}-7` } };
    const withSpare: ClusterSnapshot = { ...snapshot, claims: [spare] };
    assert.equal(keepMetadata(withSpare).length, 1);
    const pods = snapshot.instances.slice(1).map(({ podName }) => podName);
    assert.deepEqual(keepMetadata(pods.reduce((one, pod) => silence(one, pod), withSpare)), []);
  });
});

describe('the TLS mode', () => {
  it('is recorded on every PVC, unless it is off and so is the default', () => {
    const snapshot = settledWorld().snapshot();
    const recorded = (mode: 'require' | undefined, defaultTls: boolean): readonly unknown[] =>
      keepMetadata({
        ...snapshot,
        operator: { ...snapshot.operator, defaultTls },
        cluster: { ...snapshot.cluster, status: { tls: mode && { mode } } },
      })
        .flatMap((verdict) => (verdict.kind === 'act' ? verdict.actions : []))
        .map((action) => 'annotations' in action && action.annotations['tonearm.dev/tls-mode']);
    assert.deepEqual(recorded('require', false), Array(4).fill('require'));
    assert.deepEqual(recorded(undefined, true), Array(4).fill('off'));
    assert.deepEqual(recorded(undefined, false), []);
  });
});

describe('spec.inheritedMetadata', () => {
  const inheritedMetadata = { labels: { team: 'a' }, annotations: { note: 'b' } };

  /** Returns the distinct values that the objects and the StatefulSets' templates have for the two keys. */
  function seen(world: ModelWorld): readonly string[] {
    settle(world);
    const { replicaSets, statefulSets, services, disruptionBudgets, claims, pods } =
      world.snapshot();
    const templates = statefulSets.flatMap(({ spec }) => [
      spec.template,
      ...(spec.volumeClaimTemplates ?? []),
    ]);
    const all = [
      replicaSets,
      statefulSets,
      services,
      disruptionBudgets,
      claims,
      pods,
      templates,
    ].flat();
    return [
      ...new Set(
        all.map(({ metadata }) => `${metadata.labels?.['team']} ${metadata.annotations?.['note']}`),
      ),
    ];
  }

  it('is on every object from its creation', () => {
    assert.deepEqual(seen(settledWorld(buildCluster({ inheritedMetadata }))), ['a b']);
  });

  it('reaches existing objects and leaves them again, without a restart', () => {
    const world = settledWorld();
    const routerDisk = world.disks.get('employees-router-1-0')?.uuid;
    const changes = world.changes;
    for (const [next, expected] of [
      [inheritedMetadata, 'a b'],
      [{ labels: { team: 'c' } }, 'c undefined'],
      [undefined, 'undefined undefined'],
    ] as const) {
      world.editSpec((spec) => ({ ...spec, inheritedMetadata: next }));
      assert.deepEqual(seen(world), [expected]);
      assert.equal(world.cluster.status?.rollout, undefined);
    }
    assert.deepEqual(
      [world.disks.get('employees-router-1-0')?.uuid, world.changes],
      [routerDisk, changes],
    );
  });

  it('gives way to a podTemplate', () => {
    const podTemplate = { metadata: { labels: { team: 'own' } } };
    const { pods } = settledWorld(buildCluster({ inheritedMetadata, podTemplate })).snapshot();
    assert.deepEqual([...new Set(pods.map(({ metadata }) => metadata.labels?.['team']))], ['own']);
  });
});
