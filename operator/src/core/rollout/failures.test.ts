import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type CoordinatedWorld, LEADER_FAILING_IMAGE } from '../../testing/coordinated-world.ts';
import { productionWorld, recover, suffer } from '../../testing/mishaps.ts';
import { BROKEN_IMAGE, HANGING_IMAGE } from '../../testing/rollout-world.ts';
import { planCluster } from '../plan-cluster.ts';

const SET = 'employees-storage-1';
const OLD = 'employees:1';
const NEW = 'employees:2';

function assertContained(world: CoordinatedWorld, pods: number, reason = 'RolloutFailed'): void {
  assert.equal(world.run().condition('Stalled')?.reason, reason);
  assert.deepEqual([world.podsWith(OLD).length, world.pods.size], [pods, pods]);
}

function scaledAway(): CoordinatedWorld {
  const world = productionWorld().declare({ image: BROKEN_IMAGE }).run();
  world.scale(SET, 1);
  assertContained(world, 5);
  return world;
}

describe('a failed rollout', () => {
  it('outlasts its pod and the eviction of the leader, until the spec is reverted', () => {
    const world = scaledAway();
    world.deletePod(`${SET}-0`);
    assertContained(world, 5);
    assert.deepEqual(recover(world.declare({ image: OLD })), []);
  });

  it('is retried on a follower by the printed command', () => {
    const world = scaledAway();
    const [, set = '', replicas] =
      / trs\/(\S+) --replicas=(\d)$/.exec(world.condition('Stalled')?.message ?? '') ?? [];
    world.scale(set, Number(replicas));
    assert.deepEqual(world.run().podsWith(BROKEN_IMAGE), [`${SET}-1`]);
    world.crashing.clear();
    assert.deepEqual(recover(world), []);
  });

  for (const autoRollback of [false, true]) {
    it(`outlasts its replica set with autoRollback ${autoRollback}, until a restart`, () => {
      const rollout = { canary: 'employees-storage-2', autoRollback };
      const world = productionWorld().declare({ image: BROKEN_IMAGE, rollout }).run();
      world.editTemplate('storage', { count: 1 }).declare({ rollout: { autoRollback } });
      assertContained(world, 4, autoRollback ? 'RolledBack' : 'RolloutFailed');
      assert.ok(world.steps.every((step) => step.endsWith('storage-2-1')));
      world.crashing.clear();
      assert.deepEqual(recover(world.annotateCluster({ 'tonearm.dev/restart': 'again' })), []);
    });
  }

  it('is corrected in a replica set whose template has been renamed since', () => {
    const world = productionWorld().editTemplate('storage', { env: [{ name: 'A', value: 'bad' }] });
    world.declare({ image: BROKEN_IMAGE }).run();
    world.editTemplate('storage', { name: 'data', env: [] }).reconcile();
    assert.deepEqual(world.replicaSets.get(SET)?.spec.env, []);
  });

  it('ends once the replica sets of a renamed template work with its settings', () => {
    const world = productionWorld()
      .editTemplate('storage', { env: [{ name: 'A', value: '1' }] })
      .declare({ image: BROKEN_IMAGE, rollout: { autoRollback: true } })
      .run();
    world.crashing.clear();
    assert.deepEqual(recover(world.editTemplate('storage', { name: 'data' }).run()), []);
  });

  it('is Stalled while its pod blocks a config change', () => {
    const world = productionWorld().declare({ image: BROKEN_IMAGE }).run();
    world.declare({ config: { limit: 1 } });
    const wish = world.plan().actions.find((action) => action.kind === 'change')?.wish ?? '';
    const lastChange = { kind: 'aborted', wish, reason: 'No majority.' } as const;
    const symptom = { firstSeenMs: 0, lastSeenMs: 0, lastedMs: 60_000, isRaised: true };
    const symptoms = new Map([['ConfigChangeBlocked', symptom]]);
    const { status } = planCluster({ ...world.snapshot(), lastChange, symptoms });
    assert.equal(
      status?.conditions?.find(({ type }) => type === 'Stalled')?.reason,
      'RolloutFailed',
    );
  });

  it('keeps the only member that can lead, although it is surplus', () => {
    const world = productionWorld().declare({ image: NEW }).run();
    suffer(world.declare({ image: LEADER_FAILING_IMAGE }), ['reconcile', 25]);
    world.scale(SET, 1);
    assert.equal(world.run().condition('Stalled')?.reason, 'RolloutFailed');
    assert.equal(world.replicaSets.get(SET)?.status?.leader, `${SET}-1`);
  });
});

describe('an edit that changes the pods and lowers replicas to one', () => {
  const shrunk = (): CoordinatedWorld =>
    productionWorld()
      .editTemplate('storage', { replicas: 1 })
      .editTemplate('router', { replicas: 1 });

  it('is rolled out first, so that every replica set keeps a leader', () => {
    const world = shrunk().declare({ image: NEW });
    for (let round = 0; round < 100 && world.pods.size > 3; round++) {
      world.reconcile();
      assert.equal(world.condition('Ready')?.status, 'True');
    }
    assert.equal(world.podsWith(NEW).length, 3);
    assert.deepEqual(recover(world), []);
  });

  for (const image of [BROKEN_IMAGE, HANGING_IMAGE]) {
    it(`scales down once ${image} has failed`, () => {
      const world = shrunk().declare({ image }).run();
      world.nowMs += 600_000;
      assertContained(world, 3);
    });
  }

  it('tries a correction on the pod that an earlier update has broken', () => {
    const world = productionWorld().declare({ image: HANGING_IMAGE }).run();
    assertContained(
      world.editTemplate('storage', { replicas: 1 }).declare({ image: BROKEN_IMAGE }),
      4,
    );
  });

  it('scales down while the rollout is paused', () => {
    const world = shrunk().declare({ image: NEW, rollout: { paused: true } });
    assert.equal(world.run().pods.size, 3);
  });
});
