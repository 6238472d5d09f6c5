import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { StatefulSet } from '../../api/kube-object.ts';
import { buildCluster } from '../../testing/cluster-objects.ts';
import { ETCD } from '../../testing/etcd-world.ts';
import { ModelEtcdWorld } from '../../testing/model-etcd.ts';

type Size = 1 | 3 | 5;

function clusterWith(replicas: Size): ReturnType<typeof buildCluster> {
  return buildCluster({ failover: { stateProvider: { etcd: { managed: { replicas } } } } });
}

/** Reconciles until five rounds in a row do nothing. That is long enough for a failing pod to count as crashing. */
function run(world: ModelEtcdWorld, eachRound: () => void = () => undefined): void {
  for (let round = 0, quiet = 0; quiet < 5; round++) {
    assert.ok(round < 80, JSON.stringify(world.plan().trace));
    quiet = world.reconcile().actions.length === 0 ? quiet + 1 : 0;
    eachRound();
  }
}

function running(replicas: Size): ModelEtcdWorld {
  const world = new ModelEtcdWorld(clusterWith(replicas));
  run(world);
  return world;
}

function condition(world: ModelEtcdWorld, type: string): string {
  const found = world.cluster.status?.conditions?.find((one) => one.type === type);
  return `${found?.status} ${found?.reason}: ${found?.message}`;
}

function assertHealthy(world: ModelEtcdWorld, size: number, foundings = 1): void {
  const names = Array.from({ length: size }, (_, ordinal) => `${ETCD}-${ordinal}`);
  const voters = world.members.map(({ name, isLearner }) => (isLearner ? 'learner' : name));
  assert.deepEqual(voters.toSorted(), names);
  assert.deepEqual([...world.statuses.keys()].toSorted(), names);
  assert.deepEqual(
    world.cluster.status?.etcdMembers?.map(({ name }) => name),
    names,
  );
  assert.equal(world.etcdClaims.size, size);
  assert.equal(world.foundings, foundings);
  assert.match(condition(world, 'Degraded'), /^False/);
  assert.match(condition(world, 'UpToDate'), /^True/);
}

function podUids(world: ModelEtcdWorld): readonly string[] {
  return [...world.etcdPods.keys()].toSorted().map((name) => world.etcdPods.get(name)?.uid ?? '');
}

interface Scenario {
  readonly name: string;
  readonly from: Size;
  readonly to: Size;
  readonly disturb?: (world: ModelEtcdWorld) => void;
  readonly isRebuilt?: boolean;
}

const scenarios: readonly Scenario[] = [
  { name: 'grows from 1 to 3', from: 1, to: 3 },
  { name: 'grows from 3 to 5', from: 3, to: 5 },
  { name: 'shrinks from 3 to 1', from: 3, to: 1 },
  { name: 'replaces a member that lost its PVC', from: 3, to: 3, disturb: (w) => w.loseVolume(0) },
  { name: 'replaces a wiped member', from: 3, to: 3, disturb: (w) => w.wipe(`${ETCD}-1`) },
  {
    name: 'replaces two of five members',
    from: 5,
    to: 5,
    disturb: (world) => [1, 3].forEach((ordinal) => world.loseVolume(ordinal)),
  },
  {
    name: 'starts empty when most members lost their PVCs',
    from: 3,
    to: 3,
    disturb: (world) => [0, 2].forEach((ordinal) => world.loseVolume(ordinal)),
    isRebuilt: true,
  },
];

describe('the managed etcd, with an operator that is killed at each step', () => {
  for (const { name, from, to, disturb, isRebuilt = false } of scenarios) {
    it(name, () => {
      for (let life = 0, isDone = false; !isDone; life++) {
        const world = running(from);
        const check = (): void => assert.ok(isRebuilt || world.hasQuorum, `quorum lost at ${life}`);
        world.setManaged({ replicas: to });
        disturb?.(world);
        world.tick();
        world.life = life;
        for (let round = 0; round < 40 && world.life >= 0; round++) world.reconcile();
        isDone = world.life >= 0;
        // The operator stays down for five ticks, so that every pod that cannot start comes to count as crashing.
        for (let tick = 0; tick < 5; tick++) world.tick();
        world.life = Number.POSITIVE_INFINITY;
        run(world, check);
        assertHealthy(world, to, isRebuilt ? 2 : 1);
      }
    });
  }

  it('grows when every reconcile is first cut short after its status or one of its actions', () => {
    for (const steps of [0, 1, 2]) {
      const world = running(1);
      world.setManaged({ replicas: 3 });
      run(world, () => world.reconcile(steps));
      assertHealthy(world, 3);
    }
  });
});

describe('the managed etcd', () => {
  it('grows one learner at a time, is never Degraded, and restarts no pod', () => {
    const world = running(1);
    const [first] = podUids(world);
    world.setManaged({ replicas: 3 });
    run(world, () => assert.match(condition(world, 'Degraded'), /^False/));
    assert.deepEqual(world.calls, ['add-learner', 'promote', 'add-learner', 'promote']);
    assert.equal(podUids(world)[0], first);
  });

  it('keeps its quorum when a new member cannot start, and can be reverted', () => {
    const world = running(1);
    world.down.add(`${ETCD}-1`);
    world.setManaged({ replicas: 3 });
    run(world, () => assert.ok(world.hasQuorum));
    assert.match(condition(world, 'Progressing'), /^True GrowingEtcd: .*employees-etcd-1/);
    world.setManaged({ replicas: 1 });
    run(world);
    assertHealthy(world, 1);
  });

  it('is Degraded until a member that lost its volume is a voter again', () => {
    const world = running(3);
    world.loseVolume(2);
    world.tick();
    do {
      world.reconcile();
      assert.match(
        condition(world, 'Degraded'),
        /^True EtcdMemberDown: .*etcd-2 has lost its data/,
      );
    } while (world.calls.at(-1) !== 'promote');
    run(world);
    assertHealthy(world, 3);
  });

  it('reports members that are only down, and touches no data', () => {
    const world = running(3);
    world.down.add(`${ETCD}-0`);
    for (let second = 0; second < 10; second++) world.reconcile();
    assert.match(
      condition(world, 'Degraded'),
      /^True EtcdMemberDown: etcd member employees-etcd-0/,
    );
    world.down.add(`${ETCD}-1`);
    world.loseVolume(2);
    run(world);
    assert.match(condition(world, 'Degraded'), /^True EtcdNotReady: etcd employees-etcd is unav/);
    assert.deepEqual(world.calls, []);
    world.down.clear();
    run(world);
    assertHealthy(world, 3);
  });

  it('starts with the members that retained PVCs belong to when the Cluster is created again', () => {
    const world = running(1);
    const again = clusterWith(3);
    const uid = '0a000000-0000-4000-8000-000000000002';
    world.replaceCluster({ ...again, metadata: { ...again.metadata, uid } });
    run(world);
    assertHealthy(world, 3);
  });

  it('can be resized before it has ever had a quorum', () => {
    const world = new ModelEtcdWorld(clusterWith(3));
    world.down.add(`${ETCD}-1`).add(`${ETCD}-2`);
    run(world);
    world.setManaged({ replicas: 1 });
    run(world);
    assertHealthy(world, 1, 2);
  });

  it('restarts no pod for a template that only a newer operator changed', () => {
    const world = running(3);
    const before = podUids(world);
    const older = JSON.stringify(world.statefulSets.get(ETCD)).replace('&exclude=NOSPACE', '');
    world.statefulSets.set(ETCD, JSON.parse(older) as StatefulSet);
    run(world);
    assert.match(JSON.stringify(world.statefulSets.get(ETCD)), /exclude=NOSPACE/);
    assert.deepEqual(podUids(world), before);
  });

  it('restarts its pods one at a time for a new image', () => {
    const world = running(3);
    const before = podUids(world);
    world.setManaged({ replicas: 3, image: 'etcd:next' });
    run(world, () => assert.ok(world.statuses.size >= 2));
    assert.ok(podUids(world).every((uid) => !before.includes(uid)));
    assert.deepEqual(world.calls, ['move-leader']);
    assertHealthy(world, 3);
  });

  it('stops at one pod with a broken image, and heals when the image is corrected', () => {
    const world = running(3);
    world.setManaged({ replicas: 3, image: 'broken' });
    for (let round = 0; round < 20; round++) {
      world.reconcile();
      assert.ok(world.statuses.size >= 2);
    }
    world.setManaged({ replicas: 3, image: 'etcd:next' });
    run(world);
    assertHealthy(world, 3);
  });

  it('has a NetworkPolicy unless the spec turns it off', () => {
    const world = running(1);
    const before = podUids(world);
    assert.deepEqual([...world.networkPolicies.keys()], [ETCD]);
    world.setManaged({ replicas: 1, networkPolicy: false });
    run(world);
    assert.deepEqual([...world.networkPolicies.keys()], []);
    assert.deepEqual(podUids(world), before);
  });
});
