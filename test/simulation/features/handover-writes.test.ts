/** Tests how a leader change affects clients. */
import { shareCluster } from '../../support/clusters/shared-cluster.ts';
import { employees } from './fixtures/employees.ts';
import { describeCrudWrites } from './steps/crud-writes.ts';
import { describeHttpWrites } from './steps/http-writes.ts';
import { describeStatusWatchers } from './steps/status-watchers.ts';
import { simulated } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';

describeSimulated('a storage whose leader changes', () => {
  const cluster = shareCluster({ storages: [2], fencingTtlSeconds: 2 }, simulated(employees));
  describeStatusWatchers(cluster);
  describeHttpWrites(cluster);
  describeCrudWrites(cluster);
});
