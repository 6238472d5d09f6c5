/** Tests moving and losing buckets on one cluster. The last suite expels a replica set. */

import { shareCluster } from '../../support/clusters/shared-cluster.ts';
import { employees } from './fixtures/employees.ts';
import { expelLostStorage } from './steps/expel-lost-storage.ts';
import { fullStorages } from './steps/full-storages.ts';
import { rebalanceCommand } from './steps/rebalance-command.ts';
import { rebalanceUnderLoad } from './steps/rebalance-under-load.ts';
import { simulated } from './support/clusters.ts';
import { describeSimulated } from './support/simulated-suite.ts';

describeSimulated('a cluster whose buckets move', () => {
  const cluster = shareCluster(
    {
      storages: [1, 1],
      bucketCount: 300,
      environment: { TONEARM_MEMTX_MEMORY: String(32 * 1024 ** 2) },
    },
    simulated(employees),
  );
  rebalanceCommand(cluster);
  fullStorages(cluster);
  rebalanceUnderLoad(cluster);
  expelLostStorage(cluster);
});
