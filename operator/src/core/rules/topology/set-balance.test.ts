import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { InstanceStatus, RebalancerView } from '@tonearm/runtime/internal/contract';
import { editStatus, settle, settledWorld, tell } from '../../../testing/snapshots.ts';
import { type ClusterSnapshot, statusOf } from '../../snapshot.ts';
import { readGroups } from '../../topology.ts';
import { awaitBalance } from './await-balance.ts';
import { setBalance } from './set-balance.ts';

function editAll(given: ClusterSnapshot, edit: (status: InstanceStatus) => InstanceStatus) {
  return given.instances
    .filter((instance) => statusOf(instance) !== undefined)
    .reduce((snapshot, { podName }) => editStatus(snapshot, podName, edit), given);
}

describe('spec.balanceBy', () => {
  it('reaches the config, and leaves it again', () => {
    const world = settledWorld();
    const before = readGroups(world.config);
    world.editSpec((spec) => ({ ...spec, balanceBy: 'load' }));
    settle(world);
    assert.equal(readGroups(world.config)['default']?.rebalancer_balance, 'load');
    world.editSpec(({ balanceBy: _, ...spec }) => spec);
    settle(world);
    assert.deepEqual(readGroups(world.config), before);
  });

  it('waits while an instance does not know the option', () => {
    const world = settledWorld();
    world.editSpec((spec) => ({ ...spec, balanceBy: 'load' }));
    const old = editAll(world.snapshot(), (status) => ({ ...status, capabilities: [] }));
    assert.deepEqual([setBalance(world.snapshot()).length, setBalance(old).length], [1, 0]);
  });

  it('leaves the cluster up to date while buckets follow the load, but not the size', () => {
    const verdictsFor = (cause: NonNullable<RebalancerView['cause']>): readonly string[] => {
      const moving = editAll(settledWorld().snapshot(), (status) => ({
        ...status,
        rebalancers: status.rebalancers.map((view) => ({
          ...view,
          state: 'moving',
          left: 9,
          cause,
        })),
      }));
      return tell(awaitBalance(moving));
    };
    assert.deepEqual(verdictsFor('load'), []);
    assert.match(verdictsFor('size').join(), /^wait Rebalancing/);
  });
});
