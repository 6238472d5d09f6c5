import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { StatefulSet } from '../../api/kube-object.ts';
import type { Cluster } from '../../api/v1alpha1/cluster.ts';
import { buildCluster } from '../../testing/cluster-objects.ts';
import { ModelWorld } from '../../testing/model-world.ts';
import { settle, tell } from '../../testing/snapshots.ts';
import type { ClusterSnapshot } from '../snapshot.ts';
import { keepStateProvider } from './keep-state-provider.ts';
import { refuseUnsupported } from './refuse-unsupported.ts';

const ETCD = 'employees-etcd';

function failoverWith(replicas: number): Pick<Cluster['spec'], 'failover'> {
  const { spec } = buildCluster({
    failover: { stateProvider: { etcd: { managed: { replicas } } } },
  });
  return { failover: spec.failover };
}

/** Everything is there, and no etcd is ready. */
function startingWorld(replicas: number): ModelWorld {
  const world = new ModelWorld(buildCluster(failoverWith(replicas)));
  goOn(world);
  return world;
}

function bootstrappedWorld(replicas: number): ModelWorld {
  const world = startingWorld(replicas);
  world.setReady(ETCD, replicas);
  settle(world);
  return world;
}

function goOn(world: ModelWorld): void {
  for (let round = 0; round < 10; round++) world.reconcile();
}

function refusals(world: ModelWorld): readonly string[] {
  return refuseUnsupported(world.snapshot()).map(({ reason }) => reason);
}

describe('keepStateProvider, the size of etcd', () => {
  it('is what the config says, also where the Cluster was applied again with another one', () => {
    const world = bootstrappedWorld(3);
    const again = buildCluster(failoverWith(1));
    const uid = '0a000000-0000-4000-8000-000000000002';
    world.replaceCluster({ ...again, metadata: { ...again.metadata, uid } });
    goOn(world);
    assert.deepEqual(refusals(world), ['ProviderChangeUnsupported']);
    world.editSpec((spec) => ({ ...spec, ...failoverWith(3) }));
    goOn(world);
    assert.deepEqual(refusals(world), []);
    assert.equal(world.statefulSets.get(ETCD)?.spec.replicas, 3);
  });

  it('is fixed before the bootstrap already, and the refusal tells both ways out', () => {
    for (const [made, wanted] of [
      [1, 3],
      [3, 1],
    ] as const) {
      const world = startingWorld(made);
      world.editSpec((spec) => ({ ...spec, ...failoverWith(wanted) }));
      assert.deepEqual(tell(refuseUnsupported(world.snapshot())), [
        `stop EtcdSizeFixed: StatefulSet ${ETCD} was made with ${made} etcd, not ${wanted}: set spec.failover.stateProvider.etcd.managed.replicas to ${made}; or have it made anew, as nothing is in it yet, by kubectl delete pvc,sts -l tonearm.dev/cluster=employees,app.kubernetes.io/component=etcd.`,
      ]);
      world.statefulSets.delete(ETCD);
      goOn(world);
      assert.equal(world.statefulSets.get(ETCD)?.spec.replicas, wanted);
    }
  });
});

describe('keepStateProvider, over an earlier cluster', () => {
  /** Its objects are on their way out, and nobody has told its config. */
  function continued(replicas: number): ClusterSnapshot {
    const snapshot = bootstrappedWorld(3).snapshot();
    const { metadata, spec } = buildCluster(failoverWith(replicas));
    const uid = '0a000000-0000-4000-8000-000000000002';
    const { apiVersion, kind } = snapshot.cluster;
    return {
      ...snapshot,
      cluster: { apiVersion, kind, metadata: { ...metadata, uid }, spec },
      config: undefined,
    };
  }

  it('does not take the size of the old etcd for its own, nor has its data deleted', () => {
    assert.deepEqual(refuseUnsupported(continued(1)), []);
  });
});

describe('keepStateProvider, the image of etcd', () => {
  function imageOfNext(snapshot: ClusterSnapshot): string | undefined {
    const operator = { ...snapshot.operator, etcdImage: 'etcd:next' };
    const [verdict] = keepStateProvider({ ...snapshot, operator });
    const [action] = verdict?.kind === 'act' ? verdict.actions : [];
    if (action?.kind !== 'apply') return undefined;
    const { template } = action.intent['spec'] as StatefulSet['spec'];
    return template.spec.containers[0]?.image;
  }

  it('is corrected while none could start, and is no reason to restart one that did', () => {
    const world = startingWorld(3);
    assert.equal(imageOfNext(world.snapshot()), 'etcd:next');
    world.setReady(ETCD, 1);
    assert.equal(imageOfNext(world.snapshot()), undefined);
    world.setReady(ETCD, 3);
    settle(world);
    world.setReady(ETCD, 0);
    assert.equal(imageOfNext(world.snapshot()), undefined);
  });
});
