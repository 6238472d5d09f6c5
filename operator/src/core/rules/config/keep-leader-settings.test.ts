import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ReplicaSetTemplate } from '../../../api/v1alpha1/cluster.ts';
import { buildCluster } from '../../../testing/cluster-objects.ts';
import type { ModelWorld } from '../../../testing/model-world.ts';
import { settle, settledWorld, tell } from '../../../testing/snapshots.ts';
import { serversOf } from '../../topology.ts';
import { keepLeaderSettings } from './keep-leader-settings.ts';

const SET = 'employees-storage-1';

function declare(
  world: ModelWorld,
  settings: Pick<ReplicaSetTemplate, 'instances' | 'failoverPriority'>,
): void {
  world.editSpec((spec) => ({
    ...spec,
    replicaSets: spec.replicaSets.map((template) => {
      const { instances: _, failoverPriority: __, ...rest } = template;
      return template.name === 'storage' ? { ...rest, ...settings } : template;
    }),
  }));
}

function server(world: ModelWorld, ordinal: number): ReturnType<typeof serversOf>[number] {
  return serversOf(world.topology()).find(({ alias }) => alias === `${SET}-${ordinal}`)!;
}

function priority(world: ModelWorld): readonly string[] | undefined {
  return world.topology().replicasets[server(world, 0).replicaset_uuid]?.failover_priority;
}

describe('keepLeaderSettings', () => {
  it('applies what is declared, and the defaults when it is removed', () => {
    const world = settledWorld();
    const before = server(world, 1);
    declare(world, { instances: [{ ordinal: 1, disabled: true, electable: false, zone: 'far' }] });
    settle(world);
    const { disabled, electable, zone } = server(world, 1);
    assert.deepEqual([disabled, electable, zone], [true, false, 'far']);
    declare(world, {});
    settle(world);
    assert.deepEqual(server(world, 1), before);
  });

  it('moves leadership away before the leader stops being electable', () => {
    const world = settledWorld();
    declare(world, { instances: [{ ordinal: 0, electable: false }] });
    while (server(world, 0).electable) {
      const leader = world.plan().replicaSetStatuses.get(SET)?.leader;
      world.reconcile();
      assert.ok(server(world, 0).electable || leader === `${SET}-1`);
    }
  });

  it('disables an instance that is down, but not a leader without a successor', () => {
    const world = settledWorld();
    world.silent.add(`${SET}-1`);
    declare(world, { instances: [{ ordinal: 0, disabled: true }] });
    for (let round = 0; round < 5; round++) world.reconcile();
    assert.equal(server(world, 0).disabled, false);
    declare(world, { instances: [{ ordinal: 1, disabled: true }] });
    for (let round = 0; round < 5; round++) world.reconcile();
    assert.equal(server(world, 1).disabled, true);
  });

  it('rejects settings that leave no instance that may lead', () => {
    const world = settledWorld();
    declare(world, { instances: [0, 1].map((ordinal) => ({ ordinal, electable: false })) });
    settle(world);
    assert.match(
      tell(keepLeaderSettings(world.snapshot()))[0] ?? '',
      /^refuse NoElectableInstance/,
    );
    assert.ok(server(world, 0).electable && server(world, 1).electable);
  });

  it('in mode Disabled puts an instance first only while it is in sync, and again after a rollout', () => {
    const world = settledWorld(buildCluster({ failover: { mode: 'disabled' } }));
    const [first, second] = [server(world, 0).uuid, server(world, 1).uuid];
    world.silent.add(`${SET}-1`);
    declare(world, { failoverPriority: [7, 1] });
    for (let round = 0; round < 5; round++) world.reconcile();
    assert.deepEqual(priority(world), [first, second]);
    world.silent.clear();
    settle(world);
    assert.deepEqual(priority(world), [second, first]);
    world.editSpec((spec) => ({ ...spec, image: 'employees:2' }));
    settle(world);
    assert.deepEqual(priority(world), [second, first]);
  });
});
