/** Runs the suites that need a replica set of three. */

import path from 'node:path';
import { after, before, describe } from 'node:test';
import { bodyOf } from '../../runtime/src/testing/admin-request.ts';
import { LONG_LEASE_SECONDS, SHORT_LEASE_SECONDS } from '../support/clusters/first-config.ts';
import { ReplicaSet } from '../support/clusters/replica-set.ts';
import { describeConnectorPools } from './three-instances/connector-pools.ts';
import { describeDifferingCopies } from './three-instances/differing-copies.ts';
import { describeGossip } from './three-instances/gossip.ts';
import { describeHungDisk } from './three-instances/hung-disk.ts';
import { describeInterruptedJoin } from './three-instances/interrupted-join.ts';
import { describeNewIndex } from './three-instances/new-index.ts';
import { describeWrongClock, SHIFTABLE_CLOCK } from './three-instances/wrong-clock.ts';

describe('a replica set of three', () => {
  let set: ReplicaSet;

  before(async () => {
    const application = path.join(import.meta.dirname, 'three-instances/fixtures/application.ts');
    const options = { instances: 3, application, role: 'spaces', environment: SHIFTABLE_CLOCK };
    set = await ReplicaSet.start({ ...options, ttlSeconds: SHORT_LEASE_SECONDS });
  });
  after(() => set.stop());

  describeGossip(() => set);
  describeConnectorPools(() => set);
  describeHungDisk(() => set);
  describeNewIndex(() => set);

  describe('with a long lease', () => {
    before(async () => {
      const failover = { fencing_ttl: LONG_LEASE_SECONDS };
      bodyOf(await (await set.settled()).request('PATCH', '/admin/failover', failover));
      // An empty change returns once the instance has applied the earlier one, which restarts its leadership.
      for (const instance of set.instances)
        bodyOf(await instance.request('PATCH', '/admin/config', { sections: {} }));
    });

    describeWrongClock(() => set);
    describeDifferingCopies(() => set);
    describeInterruptedJoin(() => set);
  });
});
