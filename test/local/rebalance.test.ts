/** Tests moving and losing buckets on one cluster. The last suite expels a replica set. */
import { expelLostStorage } from './steps/expel-lost-storage.ts';
import { rebalanceCommand } from './steps/rebalance-command.ts';
import { shareCluster } from './steps/shared-cluster.ts';

const cluster = shareCluster({ storages: [1, 1], bucketCount: 300 });
rebalanceCommand(cluster);
expelLostStorage(cluster);
