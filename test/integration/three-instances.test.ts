/** Runs the suites that need a replica set of three. */

import { after, before, describe } from 'node:test';
import { ROWS } from '../soak/crash-rounds.ts';
import { SHORT_LEASE_SECONDS } from '../support/clusters/first-config.ts';
import { ReplicaSet } from '../support/clusters/replica-set.ts';
import { describeConnectorPools } from './three-instances/connector-pools.ts';
import { describeGossip } from './three-instances/gossip.ts';
import { describeHungDisk } from './three-instances/hung-disk.ts';
import { describeNewIndex } from './three-instances/new-index.ts';

describe('a replica set of three', () => {
  let set: ReplicaSet;

  before(async () => {
    const options = { instances: 3, application: ROWS, role: 'soak.rows' };
    set = await ReplicaSet.start({ ...options, ttlSeconds: SHORT_LEASE_SECONDS });
  });
  after(() => set.stop());

  describeGossip(() => set);
  describeConnectorPools(() => set);
  describeHungDisk(() => set);
  describeNewIndex(() => set);
});
