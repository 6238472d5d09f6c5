/** Tests config changes on one cluster. The last suite adds a replica set and kills a leader. */
import { MEDIUM_LEASE_SECONDS } from '../support/first-config.ts';
import { configCommand } from './steps/config-command.ts';
import { configRefusals } from './steps/config-refusals.ts';
import { shareCluster } from './steps/shared-cluster.ts';

const cluster = shareCluster({
  storages: [2],
  bucketCount: 30,
  fencingTtlSeconds: MEDIUM_LEASE_SECONDS,
});
configRefusals(cluster);
configCommand(cluster);
