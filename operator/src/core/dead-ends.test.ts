/**
 * From any state that edits and deletions lead to, a valid spec must settle, or `Stalled` must name a decision after
 * which it does. These cases once did not. The simulator plays random ones with real instances.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Pod } from '../api/kube-object.ts';
import { buildCluster, CLUSTER_UID } from '../testing/cluster-objects.ts';
import { LEADER_FAILING_IMAGE } from '../testing/coordinated-world.ts';
import { type Mishap, productionWorld, recover, suffer } from '../testing/mishaps.ts';
import { ModelEtcdWorld } from '../testing/model-etcd.ts';
import { BROKEN_IMAGE } from '../testing/rollout-world.ts';
import { silence, tell } from '../testing/snapshots.ts';
import { MEMORY } from './resources/names.ts';
import { expelLastInstances } from './rules/topology/expel-last-instances.ts';
import type { ClusterSnapshot } from './snapshot.ts';
import { etcdTlsOf } from './tls/etcd-tls.ts';

const ROUTERS = 'employees-router-1';
const SET = 'employees-storage-1';

function decisionsAfter(steps: readonly Mishap[]): readonly string[] {
  const world = productionWorld();
  for (const step of steps) suffer(world, step);
  return recover(world);
}

describe('a cluster', () => {
  const cases: readonly (readonly [string, readonly Mishap[], readonly string[]])[] = [
    [
      'is applied again after its routers were scaled up',
      [['scale', ROUTERS, 3], ['reconcile', 8], ['delete Cluster']],
      [],
    ],
    [
      'is applied again with an image that crashes',
      [['image', BROKEN_IMAGE], ['delete Cluster']],
      ['PodCrashing'],
    ],
    [
      'has its only coordinators recreated during a rolling update',
      [
        ['image', BROKEN_IMAGE],
        ['reconcile', 2],
        ['image', 'employees:2'],
        ['delete ReplicaSet', ROUTERS],
      ],
      [],
    ],
    [
      'loses a storage during a rolling update',
      [
        ['image', 'employees:2'],
        ['reconcile', 2],
        ['delete PVCs', SET],
      ],
      ['InstanceLostData', 'BucketsWithoutOwner'],
    ],
    [
      'loses the storage that another is being drained to',
      [
        ['delete PVCs', 'employees-storage-2'],
        ['delete ReplicaSet', SET],
      ],
      ['InstanceLostData', 'LastStorage', 'BucketsWithoutOwner'],
    ],
    [
      'has lost its cookie while its routers are deleted',
      [['delete ReplicaSet', ROUTERS], ['delete cookie']],
      ['CookieLost'],
    ],
    ['has lost its cookie', [['delete cookie']], ['CookieLost']],
    ['has lost a storage', [['delete PVCs', SET]], ['InstanceLostData', 'BucketsWithoutOwner']],
    [
      "has lost etcd's data and a leader's volume, but keeps the follower's rows",
      [['delete etcd PVCs'], ['delete PVC', `${SET}-0`]],
      ['InstanceLostData'],
    ],
  ];
  for (const [title, steps, decisions] of cases) {
    it(`recovers when it ${title}`, () => assert.deepEqual(decisionsAfter(steps), decisions));
  }

  it('expels a surplus router that cannot start, although its replica set has no leader', () => {
    const world = productionWorld();
    world.scale(ROUTERS, 3);
    recover(world);
    world.scale(ROUTERS, 2);
    const snapshot = silence(world.snapshot(), `${ROUTERS}-2`);
    const instances = snapshot.instances.map((instance) => {
      const { answer } = instance;
      if (answer.kind !== 'status' || answer.status.replicaSet === null) return instance;
      const replicaSet = { ...answer.status.replicaSet, writable: false };
      return { ...instance, answer: { ...answer, status: { ...answer.status, replicaSet } } };
    });
    assert.deepEqual(tell(expelLastInstances({ ...snapshot, instances })), [
      `edit ExpellingInstance: Expelling instance ${ROUTERS}-2.`,
    ]);
  });
});

describe('a role that fails only on a leader', () => {
  it('is repaired by a rolling update, which never counts as failed', () => {
    const world = productionWorld(LEADER_FAILING_IMAGE);
    assert.equal(world.condition('Degraded')?.reason, 'InstanceBroken');
    world.declare({ image: 'employees:2' });
    for (let round = 0; round < 100 && world.podsWith('employees:2').length < 6; round++) {
      world.reconcile();
      assert.equal(world.condition('Stalled'), undefined);
    }
    assert.deepEqual(recover(world), []);
  });

  it('stalls a first installation once it has lasted', () => {
    const world = productionWorld(LEADER_FAILING_IMAGE);
    assert.equal(world.condition('Stalled'), undefined);
    world.nowMs += 60_000;
    assert.deepEqual(recover(world), ['InstanceBroken']);
  });

  it('stops the update that brings it after one switchover', () => {
    const world = productionWorld().declare({ image: LEADER_FAILING_IMAGE });
    suffer(world, ['reconcile', 35]);
    assert.deepEqual(world.steps, ['evict storage-1-1', 'promote storage-1-1']);
    assert.equal(world.condition('Ready')?.status, 'True');
    assert.match(world.condition('Stalled')?.message ?? '', /failed as the leader: .*Role failed/);
    assert.deepEqual(recover(world), ['RolloutFailed']);
  });
});

/**
 * Its etcd members accept only the CA that they were started with. As in real etcd, a restarted member is not ready and
 * responds to nobody until a majority accepts it.
 */
class TlsWorld extends ModelEtcdWorld {
  ca = 'first';
  readonly #startedAt = new Map<string | undefined, string>();

  override snapshot(): ClusterSnapshot {
    const etcd = { ca: this.ca, issuer: this.ca, cert: 'cert', key: 'key', notAfterMs: 0 };
    const policy = { isEnabled: true, mode: 'require', requiresClientTls: false } as const;
    const stored = {
      clusterUuid: CLUSTER_UID,
      ...policy,
      instance: etcd,
      etcd,
      provider: undefined,
    };
    const snapshot = { ...super.snapshot(), tls: { stored, offer: {} } };
    const stampOf = (pod: string): string | undefined =>
      this.etcdPods.get(pod)?.template.metadata.annotations?.[MEMORY.etcdTls];
    const members = [...this.etcdPods.keys()];
    const ready = members.filter(
      (pod) => members.filter((peer) => stampOf(peer) === stampOf(pod)).length * 2 > members.length,
    );
    const responds = (pod: string): boolean =>
      ready.includes(pod) && stampOf(pod) === etcdTlsOf(snapshot)?.stamp;
    return {
      ...snapshot,
      pods: snapshot.pods.map((pod) =>
        members.includes(pod.metadata.name)
          ? this.#running(pod, ready.includes(pod.metadata.name))
          : pod,
      ),
      etcdStatuses: new Map([...snapshot.etcdStatuses].filter(([pod]) => responds(pod))),
    };
  }

  #running(pod: Pod, ready: boolean): Pod {
    const startedAt = this.#startedAt.get(pod.metadata.uid) ?? new Date(this.nowMs).toISOString();
    this.#startedAt.set(pod.metadata.uid, startedAt);
    const state = { running: { startedAt } };
    const lastTransitionTime = new Date(this.nowMs).toISOString();
    const conditions = [
      { type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime } as const,
    ];
    const containerStatuses = [{ name: 'etcd', ready, restartCount: 0, state }];
    return { ...pod, status: { ...pod.status, conditions, containerStatuses } };
  }
}

describe('a managed etcd whose CA was lost with both TLS Secrets', () => {
  for (const replicas of [1, 3, 5]) {
    it(`is reported and restarted with its data, with ${replicas} members`, () => {
      const failover = { stateProvider: { etcd: { managed: { replicas } } } };
      const world = new TlsWorld(buildCluster({ failover, tls: {} }));
      const degraded = (): string | undefined =>
        world.cluster.status?.conditions?.find(({ type }) => type === 'Degraded')?.message;
      for (let round = 0; round < 10; round++) world.reconcile();
      assert.equal(degraded(), 'No problems were found.');
      world.ca = 'second';
      // The operator only reports at first, because its repair would come before the alarm.
      for (let round = 0; round < 9; round++) world.reconcile(1);
      assert.match(degraded() ?? '', /etcd employees-etcd .* TLS connection/);
      for (let round = 0; round < 40; round++) {
        const isRepaired = world.snapshot().etcdStatuses.size === replicas;
        world.reconcile();
        assert.equal(degraded() === 'No problems were found.', isRepaired, `round ${round}`);
      }
      assert.equal(world.snapshot().etcdStatuses.size, replicas);
      assert.deepEqual([degraded(), world.foundings], ['No problems were found.', 1]);
    });
  }
});
