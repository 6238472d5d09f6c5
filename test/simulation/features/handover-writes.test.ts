/** Tests how a leader change affects clients. */
import { after, before, describe } from 'node:test';
import { findEtcd, startEtcd } from '../../support/etcd.ts';
import { LocalCluster } from '../../support/local-cluster.ts';
import { shareCluster } from '../../support/shared-cluster.ts';
import { employees, writeEmployees } from './fixtures/employees.ts';
import { describeCrudWrites } from './steps/crud-writes.ts';
import { describeHttpWrites } from './steps/http-writes.ts';
import { describeStatusWatchers } from './steps/status-watchers.ts';
import {
  type SimulatedCluster,
  type SimulatedSet,
  simulated,
  startCluster,
  startLocalCluster,
  startReplicaSet,
  stateboard,
} from './support/clusters.ts';
import { type SimulatedInstance } from './support/simulated-instance.ts';
import { describeSimulated, world } from './support/simulated-suite.ts';
import { runTonearm } from './support/tonearm-command.ts';

describeSimulated('a storage whose leader changes', () => {
  const cluster = shareCluster({ storages: [2], fencingTtlSeconds: 2 }, simulated(employees));
  describeStatusWatchers(cluster);
  describeHttpWrites(cluster);
  describeCrudWrites(cluster);
});
