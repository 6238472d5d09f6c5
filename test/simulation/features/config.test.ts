/** Tests config changes on one cluster. The last suite adds a replica set and kills a leader. */
import { MEDIUM_LEASE_SECONDS } from '../../support/clusters/first-config.ts';
import { shareCluster } from '../../support/clusters/shared-cluster.ts';
import { employees } from './fixtures/employees.ts';
import { configCommand } from './steps/config-command.ts';
import { configRefusals } from './steps/config-refusals.ts';
import { simulated } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';

describeSimulated('a cluster whose config changes', () => {
  const cluster = shareCluster(
    {
      storages: [2],
      bucketCount: 30,
      fencingTtlSeconds: MEDIUM_LEASE_SECONDS,
    },
    simulated(employees),
  );
  configRefusals(cluster);
  configCommand(cluster);
});
