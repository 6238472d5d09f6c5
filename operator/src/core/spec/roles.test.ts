import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { buildCluster, EMPLOYEES } from '../../testing/cluster-objects.ts';
import { settle, settledWorld } from '../../testing/snapshots.ts';
import { readTopology } from '../topology.ts';
import { resolveRoles } from './roles.ts';

describe('Cartridge role names', () => {
  it('reach the topology as built-in names, and the cluster settles', () => {
    const router = ['cartridge.roles.vshard-router', 'cartridge.roles.coordinator'];
    const storage = ['cartridge.roles.vshard-storage', 'vshard-storage', 'metrics'];
    const replicaSets = [
      { ...EMPLOYEES[0], roles: router },
      { ...EMPLOYEES[1], count: 1, roles: storage },
    ];
    const world = settledWorld(buildCluster({ replicaSets }));
    const sets = Object.values(readTopology(world.snapshot().config).replicasets);
    assert.deepEqual(sets.map(({ roles, weight }) => `${roles.join()} ${weight}`).toSorted(), [
      'vshard-router,failover-coordinator 0',
      'vshard-storage 1',
    ]);
    assert.deepEqual(settle(world).trace, []);
  });

  it('leave a role that the application defines under such a name', () => {
    const name = 'cartridge.roles.vshard-router';
    assert.deepEqual(resolveRoles([name], [{ name, dependencies: [] }]), [name]);
  });
});
