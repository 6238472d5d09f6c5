import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { hasCoordinatorRole } from '../../config/core/topology/coordinator-role.ts';
import { defineRole } from '../../roles/api/define-role.ts';
import type { RoleContext } from '../../roles/api/role-context.ts';
import { startInstance } from '../../testing/start-instance.ts';

describe('Cartridge role names', () => {
  it('work in dependencies, in the topology and in calls', async () => {
    const contexts: RoleContext[] = [];
    const app = defineRole({
      name: 'app',
      dependencies: ['cartridge.roles.crud-storage', 'cartridge.roles.ddl-manager'],
      init: (context) => void contexts.push(context),
    });
    const enabled = ['app', 'cartridge.roles.coordinator'];
    await using instance = await startInstance({ roles: [app], enabled });
    const { body } = await instance.request('GET', '/admin/status');
    assert.partialDeepStrictEqual(body, { roles: ['crud-storage', 'failover-coordinator', 'app'] });
    assert.ok(hasCoordinatorRole(enabled));
    await assert.rejects(contexts[0]!.rpc.call('cartridge.roles.crud-storage', 'none', []), {
      message: 'Role "crud-storage" has no function "none".',
    });
  });

  it('do not override a role that the application defines under such a name', async () => {
    const own = defineRole({ name: 'cartridge.roles.crud-router' });
    await using instance = await startInstance({ roles: [own] });
    const { body } = await instance.request('GET', '/admin/status');
    assert.deepEqual((body as { roles: unknown }).roles, [
      'ddl-manager',
      'vshard-storage',
      'metrics',
      own.name,
    ]);
  });
});
