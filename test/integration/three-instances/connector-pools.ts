/** Tests the pools of real connectors across a switchover. `soak/connectors-pool.test.ts` adds kills and freezes. */
import assert from 'node:assert/strict';
import { afterEach, describe, it } from 'node:test';
import { bodyOf } from '../../../runtime/src/testing/admin-request.ts';
import { call } from '../../support/clients/crud-calls.ts';
import { setUuid } from '../../support/clusters/first-config.ts';
import type { ReplicaSet } from '../../support/clusters/replica-set.ts';
import { findPool, poolNames } from '../connectors/install.ts';
import { assertNothingLost, isTold, Pool } from '../connectors/pool.ts';

export function describeConnectorPools(started: () => ReplicaSet): void {
  describe('the pools of connectors', () => {
    afterEach(async () => {
      const set = started();
      const client = await set.connect(await set.settled());
      await call(client, 'box.space.row:truncate').finally(() => client.close());
    });

    for (const name of poolNames) {
      it(`read from followers, and write to the new leader after a switchover, in ${name}`, async (test) => {
        const connector = findPool(name);
        if (connector === undefined) {
          test.skip(`what ${name} needs is not here`);
          return;
        }
        const set = started();
        const leader = await set.settled();
        const next = set.instances.find((instance) => instance !== leader) ?? assert.fail();
        const { uuid: to } = await next.status();
        const ports = set.instances.map(({ port }) => port);
        await using pool = new Pool(connector, ports);
        await pool.writesOn(leader);
        await set.wait('the pool reads from the follower', () => pool.of('reads').includes(to));
        bodyOf(await leader.request('POST', '/admin/promote', { replicaSetUuid: setUuid(0), to }));
        await pool.writesOn(next);
        if (name === 'go') await isTold(pool, set);
        await pool.end();
        await assertNothingLost(set, pool);
      });
    }
  });
}
