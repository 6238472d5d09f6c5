/** Tests moving and losing buckets on one cluster. The last suite expels a replica set. */
import { expelLostStorage } from './steps/expel-lost-storage.ts';
import { fullStorages } from './steps/full-storages.ts';
import { rebalanceCommand } from './steps/rebalance-command.ts';
import { rebalanceUnderLoad } from './steps/rebalance-under-load.ts';
import { shareCluster } from './steps/shared-cluster.ts';

const cluster = shareCluster({
  storages: [1, 1],
  bucketCount: 300,
  environment: { TONEARM_MEMTX_MEMORY: String(32 * 1024 ** 2) },
});
rebalanceCommand(cluster);
fullStorages(cluster);
rebalanceUnderLoad(cluster);
expelLostStorage(cluster);
